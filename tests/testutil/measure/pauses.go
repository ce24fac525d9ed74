package measure

// The control that tells the host's pauses from a server's stalls.

import (
	"slices"
	"time"
)

// A Pause is a time in which a CPU took no timer interrupt, as when a hypervisor does not run it.
type Pause struct{ Start, End time.Time }

// Pauses are in order, and do not overlap.
type Pauses []Pause

// merge joins the pauses of several CPUs.
func merge(all []Pause) (merged Pauses) {
	slices.SortFunc(all, func(a, b Pause) int { return a.Start.Compare(b.Start) })
	for _, p := range all {
		if last := len(merged) - 1; last < 0 || p.Start.After(merged[last].End) {
			merged = append(merged, p)
		} else if p.End.After(merged[last].End) {
			merged[last].End = p.End
		}
	}
	return merged
}

// Longest returns 0 if there was no pause.
func (ps Pauses) Longest() (longest time.Duration) {
	for _, p := range ps {
		longest = max(longest, p.End.Sub(p.Start))
	}
	return longest
}

// Explain returns how much of a call's latency the pauses account for. A pause leaves a backlog, which may take as long again to drain.
func (ps Pauses) Explain(due time.Time, latency time.Duration) (sum time.Duration) {
	for _, p := range ps {
		if length := p.End.Sub(p.Start); p.Start.Sub(due) < latency && due.Sub(p.End) < length {
			sum += min(length, latency-p.Start.Sub(due))
		}
	}
	return min(sum, latency)
}

package topo

// Which copies of a shard's store descend from which. Times are server time in unix us.

import (
	"math"
	"slices"
)

// A Run is the commits of one start of a shard, or of one Raft leader.
type Run struct {
	ID    uint64 // random
	From  int64  // time of the commit that it follows
	At    int64  // time of its first commit
	Epoch uint64 // of the shard then
}

// A Lineage is the newest runs of a store, the oldest first. Release 0.2 records none.
type Lineage []Run

const maxRuns = 32

// With returns a longer lineage.
func (l Lineage) With(r Run) Lineage {
	return append(slices.Clone(l[max(0, len(l)+1-maxRuns):]), r)
}

// A Branch is what a store has after the last run that it shares with another.
type Branch struct {
	End  int64 // of its part of the shared run
	Next *Run  // nil: it has no later run
}

// Branches compares two stores, whose last commits have the given times. If they share no run, each branches off before its oldest.
func Branches(a Lineage, aTime int64, b Lineage, bTime int64) (_, _ Branch, shared bool) {
	for i, r := range slices.Backward(a) {
		if j := slices.IndexFunc(b, func(q Run) bool { return q.ID == r.ID }); j >= 0 {
			return a[i+1:].branch(aTime), b[j+1:].branch(bTime), true
		}
	}
	return a.branch(aTime), b.branch(bTime), false
}

func (l Lineage) branch(time int64) Branch {
	if len(l) == 0 {
		return Branch{End: time}
	}
	return Branch{l[0].From, &l[0]}
}

// Since returns the earliest time of the commits that b has and other lacks, or math.MaxInt64 if there are none.
func (b Branch) Since(other Branch) int64 {
	switch {
	case b.End > other.End:
		return other.End
	case b.Next != nil:
		return b.Next.At
	}
	return math.MaxInt64
}

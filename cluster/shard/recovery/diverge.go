package recovery

// This file finds diverged copies, and decides how much of each counts. It runs on the caller of New.
//
// The planner takes each slot from the copy that was written last. That is wrong for an old directory or a restored backup that has been
// started: its next commit, even an expiry, makes it the last one written, although it lacks what the shard did meanwhile.
//
// There are two kinds of evidence for that:
//
//   - A fork: two copies of one shard each have commits that the other lacks. Their lineages show it.
//   - A missed handover: a copy owns a slot, and a copy of another shard has a handover of that slot from a time at which the first one
//     was stopped. So a different copy of the first shard was running then, whether or not that one has survived. A dropped
//     copy that owned the slot at such a time shows the same. Owners that are not dropped need no evidence: their epochs order them.
//
// The operator's preference decides which side is kept. Without one the divergence is open, and the plan is only a suggestion.
//
// The other side is dropped. A dropped copy is not discarded: it counts as if it had ended at its cutoff, which is the earliest time at
// which it left the kept history. So it still supplies the slots of which nothing newer is left, and its handovers are still evidence.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine"
)

// A Divergence is two copies that each have commits which the other lacks.
type Divergence struct {
	Kept, Dropped *Copy
	Time          int64 // of their last common state; 0 if they have none
	Open          bool  // the operator has not chosen, so Kept is only a suggestion
}

// Undecided reports whether the plan needs the operator's choice before it may be applied.
func (p *Plan) Undecided() bool {
	return slices.ContainsFunc(p.Divergences, func(d Divergence) bool { return d.Open })
}

// timeLimits holds an upper bound on a time for some copies.
type timeLimits map[*Copy]int64

// clamp returns time, or the limit of c if that is earlier.
func (l timeLimits) clamp(c *Copy, time int64) int64 {
	if limit, ok := l[c]; ok {
		return min(time, limit)
	}
	return time
}

// lower makes time the limit of c, unless it has an earlier one.
func (l timeLimits) lower(c *Copy, time int64) { l[c] = l.clamp(c, time) }

func (p *planner) isDropped(c *Copy) bool {
	_, ok := p.cutoff[c]
	return ok
}

// resolveDivergences fills p.Divergences, p.cutoff and p.completeUntil.
func (p *planner) resolveDivergences() {
	p.cutoff, p.completeUntil = timeLimits{}, timeLimits{}
	ranked := slices.Clone(p.copies)
	slices.SortStableFunc(ranked, func(a, b *Copy) int {
		return cmp.Or(compareBools(b.Running, a.Running), cmp.Compare(b.Preference, a.Preference))
	})
	for i, a := range ranked {
		for _, b := range ranked[i+1:] {
			p.resolveFork(a, b)
		}
	}

	// If several copies show the same missed handover, the plan names the first. That should be one that is kept.
	slices.SortStableFunc(ranked, func(a, b *Copy) int { return compareBools(p.isDropped(a), p.isDropped(b)) })
	for before := timeLimits(nil); before == nil || !maps.Equal(before, p.cutoff); { // a new cutoff is new evidence
		before = maps.Clone(p.cutoff)
		for _, c := range ranked {
			for _, witness := range ranked {
				p.resolveMissedHandover(c, witness)
			}
		}
	}

	for _, c := range ranked {
		for _, dropped := range ranked {
			if p.isDropped(dropped) {
				p.limitByFork(c, dropped)
			}
		}
	}
}

// A fork is where the histories of two copies a and b part.
type fork struct {
	common         int64 // time of their last common state
	aSince, bSince int64 // time of the first commit that only a has, and that only b has
}

// findFork returns false if the copies are of different shards, or if one has all acknowledged commits of the other.
func findFork(a, b *Copy) (fork, bool) {
	if a.Shard != b.Shard {
		return fork{}, false
	}
	x, y, shareRun := topo.Branches(a.Lineage, a.Time, b.Lineage, b.Time)
	f := fork{common: min(x.End, y.End), aSince: x.Since(y), bSince: y.Since(x)}

	// Without a shared run, a copy that ends before the other's oldest run is taken for its ancestor.
	isAncestor := func(c *Copy, own, other topo.Branch) bool {
		return c.Time <= other.End && (own.Next == nil || !shareRun)
	}
	// What only a deposed leader has was never acknowledged.
	isDeposed := func(c, other *Copy) bool {
		return c.Group != "" && c.Group == other.Group && c.Term < other.Term && c.Committed <= f.common
	}
	return f, !isAncestor(a, x, y) && !isAncestor(b, y, x) && !isDeposed(a, b) && !isDeposed(b, a)
}

// resolveFork drops one of two copies if they have forked. a ranks at least as high as b, so it is kept if it runs or is preferred.
// Otherwise the suggestion is the copy with the later slot move, or else the one that continued first.
func (p *planner) resolveFork(a, b *Copy) {
	if b.Running || p.isDropped(a) || p.isDropped(b) { // checkRunning refuses two running copies
		return
	}
	f, forked := findFork(a, b)
	if !forked {
		return
	}
	d := Divergence{Kept: a, Dropped: b, Time: f.common, Open: !a.Running && a.Preference == b.Preference}
	if d.Open && cmp.Or(cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(f.aSince, f.bSince)) > 0 {
		d.Kept, d.Dropped = b, a
	}
	p.cutoff.lower(d.Dropped, f.common)
	p.Divergences = append(p.Divergences, d)
}

// findMissedHandover returns the start of the earliest downtime of c during which witness saw a handover of a slot that c owns.
func (p *planner) findMissedHandover(c, witness *Copy) (stopped int64, found bool) {
	if c.Shard == witness.Shard {
		return 0, false
	}
	evidence := witness.handovers()
	if cutoff, dropped := p.cutoff[witness]; dropped && witness.Epoch > c.Epoch && witness.sameSlotsSince(cutoff) {
		evidence = append(evidence, &engine.Handover{Slots: witness.Slots, Time: cutoff})
	}
	for _, run := range c.Lineage {
		if run.Epoch != c.Epoch { // its slots have changed since, so it may not have owned them then
			continue
		}
		for _, h := range evidence {
			if run.From < h.Time && h.Time < run.At && c.Slots.Without(h.Slots) != c.Slots {
				return run.From, true
			}
		}
	}
	return 0, false
}

// sameSlotsSince reports whether the lineage shows that c has not gained or lost a slot after a time.
func (c *Copy) sameSlotsSince(time int64) bool {
	return slices.ContainsFunc(c.Lineage, func(run topo.Run) bool { return run.From <= time && run.Epoch == c.Epoch })
}

// resolveMissedHandover drops c if it has missed a handover that witness has, unless c runs or is preferred. The witness is never dropped
// for that: it is of another shard, whose history is not in question.
func (p *planner) resolveMissedHandover(c, witness *Copy) {
	stopped, missed := p.findMissedHandover(c, witness)
	if !missed || c.Running {
		return
	}
	alreadyDropped := p.isDropped(c)
	d := Divergence{Kept: witness, Dropped: c, Time: stopped, Open: c.Preference == witness.Preference}
	if c.Preference > witness.Preference {
		d.Kept, d.Dropped = c, witness
		p.completeUntil.lower(c, stopped)
	} else {
		p.cutoff.lower(c, stopped)
	}
	if !alreadyDropped && !slices.Contains(p.Divergences, d) { // otherwise the plan has reported c, and only its cutoff may be earlier
		p.Divergences = append(p.Divergences, d)
	}
}

// limitByFork records what a fork between c and a dropped copy means for both. resolveFork may not have compared them, because it skips
// copies that are dropped.
func (p *planner) limitByFork(c, dropped *Copy) {
	f, forked := findFork(c, dropped)
	if !forked {
		return
	}
	p.completeUntil.lower(c, f.bSince)
	if !p.isDropped(c) {
		p.cutoff.lower(dropped, f.common)
	}
}

// compare is compareCopies, except that a dropped copy counts only up to its cutoff, and loses a tie.
func (p *planner) compare(a, b *Copy) int {
	if !p.isDropped(a) && !p.isDropped(b) {
		return compareCopies(a, b)
	}
	return cmp.Or(compareBools(a.Running, b.Running), cmp.Compare(p.cutoff.clamp(a, a.Time), p.cutoff.clamp(b, b.Time)),
		compareBools(p.isDropped(b), p.isDropped(a)))
}

package recovery

// Copies of which neither contains the other. That happens when an old directory or a restored backup is started: its next commit,
// even an expiry, makes it the last one written, although it lacks what the shard did meanwhile.

import (
	"cmp"
	"slices"

	"github.com/evald/evald/internal/feature/shard/topo"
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

// diverge compares two copies of one shard. aSince and bSince are when the commits begin that only one has.
func diverge(a, b *Copy) (common, aSince, bSince int64, diverged bool) {
	x, y, shared := topo.Branches(a.Lineage, a.Time, b.Lineage, b.Time)
	common, aSince, bSince = min(x.End, y.End), x.Since(y), y.Since(x)
	// Without a shared run, a copy that ends before the other's oldest is taken for its ancestor. A deposed leader's tail was never
	// acknowledged.
	contained := func(c, other *Copy, own, others topo.Branch) bool {
		return c.Time <= others.End && (own.Next == nil || !shared) ||
			c.Group != "" && c.Group == other.Group && c.Term < other.Term && c.Committed <= common
	}
	return common, aSince, bSince, !contained(a, b, x, y) && !contained(b, a, y, x)
}

// resolve chooses among diverged copies: a running one, else one that the operator prefers. Otherwise it suggests the one with the
// later slot move, or the one that went on first.
func (p *planner) resolve() {
	p.dropped, p.lacks = map[*Copy]int64{}, map[*Copy]int64{}
	order := slices.Clone(p.copies)
	slices.SortStableFunc(order, func(a, b *Copy) int {
		return cmp.Or(compareBools(b.Running, a.Running), cmp.Compare(b.Preference, a.Preference))
	})
	for i, a := range order {
		for _, b := range order[i+1:] {
			if a.Shard != b.Shard || b.Running || p.isDropped(a) || p.isDropped(b) {
				continue
			}
			common, aSince, bSince, diverged := diverge(a, b)
			if !diverged {
				continue
			}
			d := Divergence{a, b, common, !a.Running && a.Preference == b.Preference}
			if d.Open && cmp.Or(cmp.Compare(b.Epoch, a.Epoch), cmp.Compare(aSince, bSince)) > 0 {
				d.Kept, d.Dropped = b, a
			}
			p.Divergences, p.dropped[d.Dropped] = append(p.Divergences, d), common
		}
	}
	for _, a := range order {
		for _, b := range order {
			if a.Shard != b.Shard && !a.Running && !p.isDropped(a) && !p.isDropped(b) {
				p.resolveHandover(a, b)
			}
		}
	}
	for _, a := range order {
		for b := range p.dropped {
			if _, _, since, diverged := diverge(a, b); a.Shard == b.Shard && diverged {
				p.noteLack(a, since)
			}
		}
	}
}

// resolveHandover notices that b has slots of a from a time at which a was not running. So another copy of a's shard was.
func (p *planner) resolveHandover(a, b *Copy) {
	for _, h := range b.handovers() {
		i := slices.IndexFunc(a.Lineage, func(r topo.Run) bool { return r.Epoch == a.Epoch && r.From < h.Time && h.Time < r.At })
		if i < 0 || a.Slots.Without(h.Slots) == a.Slots {
			continue
		}
		d := Divergence{b, a, a.Lineage[i].From, a.Preference == b.Preference}
		if a.Preference > b.Preference {
			d.Kept, d.Dropped = a, b
			p.noteLack(a, d.Time)
		} else {
			p.dropped[a] = d.Time
		}
		p.Divergences = append(p.Divergences, d)
		return
	}
}

func (p *planner) isDropped(c *Copy) bool {
	_, ok := p.dropped[c]
	return ok
}

func (p *planner) noteLack(c *Copy, since int64) { p.lacks[c] = until(p.lacks, c, since) }

// until lowers a time to a copy's limit, if it has one.
func until(limits map[*Copy]int64, c *Copy, time int64) int64 {
	if limit, ok := limits[c]; ok {
		return min(time, limit)
	}
	return time
}

// compare is compareCopies, except that a dropped copy counts only up to its divergence.
func (p *planner) compare(a, b *Copy) int {
	if !p.isDropped(a) && !p.isDropped(b) {
		return compareCopies(a, b)
	}
	return cmp.Or(compareBools(a.Running, b.Running), cmp.Compare(until(p.dropped, a, a.Time), until(p.dropped, b, b.Time)),
		compareBools(p.isDropped(b), p.isDropped(a)))
}

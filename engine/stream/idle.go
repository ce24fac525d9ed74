package stream

// This file orders a group's pending entries by their last delivery, for XREADGROUP CLAIM. The index is a cache that
// the first such call builds, so other groups do not pay for it. It is neither stored nor counted in Memory.

// idleIndex has the pending IDs of each millisecond. Its methods do nothing on nil.
type idleIndex struct{ times list[list[struct{}]] }

func timeKey(p Pending) ID { return ID{Ms: uint64(max(p.Time, 0))} }

func (x *idleIndex) add(p Pending) {
	if x == nil {
		return
	}
	if x.times.find(timeKey(p)) == nil {
		x.times.put(timeKey(p), list[struct{}]{})
	}
	x.times.find(timeKey(p)).v.put(p.ID, struct{}{})
}

func (x *idleIndex) remove(p Pending) {
	if x == nil {
		return
	}
	ids := &x.times.find(timeKey(p)).v
	ids.remove(p.ID)
	if ids.n == 0 {
		x.times.remove(timeKey(p))
	}
}

// ByIdleTime visits the pending entries by time of delivery and then by ID. yield must not change them.
func (g *Group) ByIdleTime(yield func(Pending) bool) {
	if g.idle == nil {
		g.idle = new(idleIndex)
		for x := range g.pending.all {
			g.idle.add(g.resolve(x))
		}
	}
	for ids := range g.idle.times.all {
		for x := range ids.v.all {
			if p, _ := g.Pending(x.id); !yield(p) {
				return
			}
		}
	}
}

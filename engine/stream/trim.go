package stream

// This file trims streams from the front (XTRIM, and XADD with MAXLEN or MINID).

// TrimSpec says what to trim. Approximate trimming removes whole nodes only, at most Limit entries of them
// (0: no limit).
type TrimSpec struct {
	ByID        bool // trim entries below MinID, otherwise down to MaxLen entries
	MaxLen      uint64
	MinID       ID
	Approximate bool
	Limit       int64

	keeps    bool // see Keep
	keepFrom ID
}

// Keep exempts the entries from an ID on from the trim.
func (spec *TrimSpec) Keep(from ID) {
	if !spec.keeps || from.Less(spec.keepFrom) {
		spec.keeps, spec.keepFrom = true, from
	}
}

// TrimLimit is the Limit of approximate trimming when none is given: a hundred nodes.
func (l Limits) TrimLimit() int64 {
	const fallback, most = 10000, 1000000
	if l.NodeEntries <= 0 {
		return fallback
	}
	return min(100*int64(l.NodeEntries), most)
}

// Trim removes entries from the front as spec says and returns how many. Before it removes an entry it
// calls visit (if any) with an Iterator at the entry. visit must not change the stream. As in Redis the
// meta data stays, so Trim touches only the entries. The inverse is Insert, newest first.
func (s *Stream) Trim(spec TrimSpec, visit func(*Iterator)) int {
	var deleted int64
	for len(s.nodes) > 0 {
		n := &s.nodes[0]
		if !spec.ByID && uint64(s.length) <= spec.MaxLen {
			break
		}
		live := n.live()
		if spec.Limit > 0 && deleted+int64(live) > spec.Limit {
			break
		}
		whole := spec.ByID || uint64(s.length-live) >= spec.MaxLen
		if whole && (spec.ByID || spec.keeps) { // only now is the last ID worth decoding
			whole = spec.covers(n.lastID(), s.length)
		}
		if !whole {
			if !spec.Approximate {
				deleted += int64(s.trimWithin(0, spec, visit))
				if n.live() == 0 { // only tombstones are left; Redis keeps such a node
					s.bytes -= cap(n.lp)
					s.cut(0, 1)
				}
			}
			break
		}
		if visit != nil {
			s.visitNode(0, visit) // visit may panic: the stream is consistent here
		}
		s.bytes -= cap(n.lp)
		s.length -= live
		deleted += int64(live)
		s.cut(0, 1)
	}
	if deleted > 0 {
		s.updateFirst(s.first)
	}
	return int(deleted)
}

// TrimFunc offers the entries that spec would trim to remove, which removes the entry or keeps it, and says which.
// As in Redis it ignores Approximate, and ends with the first node that spec does not cover as a whole.
func (s *Stream) TrimFunc(spec TrimSpec, remove func(ID) bool) (removed int) {
	var ids []ID
	for i, whole := 0, true; whole && i < len(s.nodes); {
		n, nodes := &s.nodes[i], len(s.nodes)
		if spec.Limit > 0 && int64(removed+n.live()) > spec.Limit {
			break
		}
		whole = spec.covers(n.lastID(), s.length-n.live()+1)
		ids = ids[:0]
		s.visitNode(i, func(it *Iterator) { ids = append(ids, it.ID()) })
		for _, id := range ids {
			if spec.covers(id, s.length) && remove(id) {
				removed++
			}
		}
		if len(s.nodes) == nodes {
			i++
		}
	}
	return removed
}

// covers reports whether the entry id is to be trimmed from a stream of that length.
func (spec *TrimSpec) covers(id ID, length int) bool {
	switch {
	case spec.keeps && !id.Less(spec.keepFrom):
		return false
	case spec.ByID:
		return id.Less(spec.MinID)
	}
	return uint64(length) > spec.MaxLen
}

// visitNode shows the live entries of the node i.
func (s *Stream) visitNode(i int, visit func(*Iterator)) {
	it := Iterator{s: s, end: MaxID, i: i}
	for it.enter(); it.Next() && it.i == i; {
		visit(&it)
	}
}

// trimWithin marks entries at the front of the node i as deleted.
func (s *Stream) trimWithin(i int, spec TrimSpec, visit func(*Iterator)) (deleted int) {
	n := &s.nodes[i]
	fields, _ := n.master()
	for p := n.start() + n.trimmed; p < n.end(); {
		e := n.entryAt(p, fields)
		if !spec.covers(e.id, s.length) {
			break
		}
		p = n.after(&e)
		if e.deleted() {
			n.trimmed += p - e.at
			continue
		}
		if visit != nil {
			it := Iterator{s: s, end: MaxID, i: i}
			it.enter()
			it.p = e.at
			it.Next()
			visit(&it)
		}
		size, capacity := len(n.lp), cap(n.lp)
		n.setDeleted(&e, true)
		p += len(n.lp) - size // the counts in front may have changed size
		n.trimmed = p - n.start()
		s.bytes += cap(n.lp) - capacity
		s.length--
		deleted++
	}
	return deleted
}

package paged

// Set is a set of byte strings.
type Set struct{ table }

// Has reports whether m is a member.
func (s *Set) Has(m []byte) bool {
	b, _, _, _ := s.find(m)
	return b != nil
}

// Add adds m unless it is a member.
func (s *Set) Add(m []byte) (added bool) {
	b, _, _, hash := s.find(m)
	if b == nil {
		r, _ := s.add(setKind, m, 0, false)
		s.insert(hash, r)
	}
	return b == nil
}

// Delete removes m, and reports whether it was a member.
func (s *Set) Delete(m []byte) bool {
	r, _, ok := s.unlink(m)
	if ok {
		s.compact(s.free(r), nil)
	}
	return ok
}

// All calls fn for every member, in no order, until fn returns false. fn may delete members; one that it adds may or may not be reported.
func (s *Set) All(fn func(m []byte) bool) {
	s.all(func(m, _ []byte) bool { return fn(m) })
}

// Scan calls fn for the members at the cursor and returns the next cursor, 0 at the end; start with 0. Every member that is present from
// the first call to the last is reported at least once. fn may delete members.
func (s *Set) Scan(cursor uint64, fn func(m []byte)) uint64 {
	return s.scan(cursor, func(m, _ []byte) bool { fn(m); return true })
}

// Random returns a member, each with the same probability, or nil if the set is empty.
func (s *Set) Random(rnd func() uint64) []byte {
	if s.used == 0 {
		return nil
	}
	m, _ := s.random(rnd)
	return m
}

// Stage adds m, which must be new, as part of a bulk load. Index must follow.
func (s *Set) Stage(m []byte) {
	r, _ := s.add(setKind, m, 0, true)
	s.stage(r)
}

// Clone returns a copy. It calls yield, unless that is nil, with the bytes of each step.
func (s *Set) Clone(yield func(bytes int)) Set { return Set{s.clone(yield)} }

// MemUsage returns the heap bytes of the set, including the struct.
func (s *Set) MemUsage() int { return sizeOf[Set]() + s.mem }

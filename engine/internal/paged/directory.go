package paged

// This file hands out page numbers. Unused ones form a min-heap, so that new pages take low numbers and the directory can shrink.

// newPage returns the number of an empty entry, which the caller must give memory.
func (s *store) newPage() uint32 {
	if s.holes == 0 {
		return s.pages.Push(&s.mem)
	}
	id := s.pages.At(0).hole
	s.takeHole(id)
	return id
}

// dropPage leaves a page other than the tail to the garbage collector.
func (s *store) dropPage(id uint32) {
	p := s.pages.At(id)
	if p.dead != ownPage {
		s.shared -= len(p.b)
		s.dead -= int(p.dead)
	}
	if s.victim == id+1 {
		s.victim = 0
	}
	s.mem -= cap(p.b)
	p.b = nil
	s.holes++
	s.siftHole(s.holes-1, id)
}

// trimDirectory removes a bounded number of holes from the end of the directory.
func (s *store) trimDirectory() {
	for i := 0; i < 64 && s.holes > 0; i++ {
		last := uint32(s.pages.Len() - 1)
		if s.pages.At(last).b != nil {
			return
		}
		s.takeHole(last)
		s.pages.Pop(&s.mem)
	}
}

func (s *store) takeHole(id uint32) {
	p := s.pages.At(id)
	s.holes--
	if p.dead < s.holes {
		s.siftHole(p.dead, s.hole(s.holes))
	}
	p.dead = 0
}

func (s *store) hole(i uint32) uint32 { return s.pages.At(i).hole }
func (s *store) setHole(i, id uint32) { s.pages.At(i).hole, s.pages.At(id).dead = id, i }

// siftHole puts id into the heap, whose position i is vacant.
func (s *store) siftHole(i, id uint32) {
	for ; i > 0 && s.hole((i-1)/2) > id; i = (i - 1) / 2 {
		s.setHole(i, s.hole((i-1)/2))
	}
	for i < s.holes/2 {
		child := 2*i + 1
		if child+1 < s.holes && s.hole(child+1) < s.hole(child) {
			child++
		}
		if s.hole(child) > id {
			break
		}
		s.setHole(i, s.hole(child))
		i = child
	}
	s.setHole(i, id)
}

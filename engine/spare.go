package engine

import "unsafe"

// spare is memory of removed entries that new ones take over. Without it, a server that writes much would make garbage all the
// time: Go's collector finds it late, and new memory costs more than used one.
type spare struct {
	pages []*page
	large map[int][]entry // by size
	bytes int             // of large
	used  bool            // since the last call of rest
}

const (
	maxSparePages = 64
	maxSpareLarge = 8 << 20 // bytes
	maxSpareAlike = 64      // of one size: a pipeline frees its blocks together
)

// takePage returns zeroed memory for a page, or nil.
func (s *spare) takePage() *page {
	last := len(s.pages) - 1
	if last < 0 {
		return nil
	}
	s.used = true
	p := s.pages[last]
	s.pages[last] = nil
	s.pages = s.pages[:last]
	clear(unsafe.Slice((*byte)(unsafe.Pointer(p)), pageBytes))
	return p
}

func (s *spare) putPages(pages []*page) {
	s.pages = append(s.pages, pages[:min(len(pages), maxSparePages-len(s.pages))]...)
}

// takeLarge returns zeroed memory of so many bytes for a large entry, or nil.
func (s *spare) takeLarge(size int) entry {
	e := popSpare(s.large, size)
	if e != nil {
		s.used = true
		s.bytes -= size
		clear(unsafe.Slice((*byte)(unsafe.Add(e, -largeBytes)), size))
	}
	return e
}

// popSpare removes and returns the newest of a size, or the zero value.
func popSpare[T any](bySize map[int][]T, size int) (v T) {
	if list := bySize[size]; len(list) > 0 {
		last := len(list) - 1
		v, list[last] = list[last], v
		bySize[size] = list[:last]
	}
	return v
}

func (s *spare) putLarge(e entry) {
	size := int(*largeSize(e)) * 8
	if len(s.large[size]) == maxSpareAlike || s.bytes+size > maxSpareLarge {
		return
	}
	if s.large == nil {
		s.large = make(map[int][]entry)
	}
	s.large[size] = append(s.large[size], e)
	s.bytes += size
}

// rest gives the memory back if nobody has needed any since the last call.
func (s *spare) rest() {
	if !s.used {
		*s = spare{}
	}
	s.used = false
}

// DropSpare gives back memory that was kept for writes, unless some of it has been used since the last call.
func (ks *Keyspace) DropSpare() {
	ks.objects.strings.rest()
	for _, db := range ks.stored {
		db.blocks.spare.rest()
	}
}

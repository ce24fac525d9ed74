// Package paged holds large hashes, sets and the members of sorted sets in pages without pointers, so that the garbage collector's work
// depends on the number of pages, not of elements.
//
// An element is a record in a byte page that its collection owns. The hash table, the expiry heap and a sorted set's tree refer to it by
// page number and offset. Pages are append-only and never reused, so a returned name stays intact for good, and a returned value until
// its field is set again. Arguments may alias the collection. Returned slices have no extra capacity, and must not be written to.
//
// Zero values are ready to use, and must not be copied except to move them. Nothing here is safe for parallel use, but readers may be
// suspended in a callback while other readers run.
package paged

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/evald/evald/internal/bigcopy"
)

// Ref locates a record: its page number and, in the low 16 bits, its offset. Compaction changes it.
type Ref uint64

func makeRef(page uint32, offset int) Ref { return Ref(page)<<16 | Ref(offset) }
func (r Ref) page() uint32                { return uint32(r >> 16) }
func (r Ref) offset() int                 { return int(uint16(r)) }

// kind says what a record's body is. A record is a uvarint (the name's length << 1 | deadFlag), the name, and the body.
type kind uint8

const (
	setKind   kind = iota // no body
	scoreKind             // a float64
	hashKind              // see Hash
)

const (
	deadFlag   = 1
	longRecord = 2048           // a longer record has a page of its own; this bounds the unused end of a shared page
	ownPage    = math.MaxUint32 // page.dead of such a page
)

// page is an entry of the page directory. It is a hole if b is nil.
type page struct {
	b    []byte
	dead uint32 // bytes of dead records, or ownPage; for a hole, its position in the heap of holes
	hole uint32 // entry i lends this to item i of the heap of holes
}

// store allocates records.
type store struct {
	pages  Array[page]
	mem    int    // heap bytes of the whole collection, without its struct
	shared int    // bytes of all records in shared pages
	dead   int    // bytes of the dead ones among them
	holes  uint32 // unused page numbers
	tail   uint32 // 1 + the number of the page that takes new records; 0: none
	victim uint32 // 1 + the number of the page that compaction is emptying; 0: none
	resume uint16 // the offset at which compaction continues
	kind   kind
}

func uvarintLen(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }

// from returns the bytes from the start of a record to the end of its page.
func (s *store) from(r Ref) []byte { return s.pages.At(r.page()).b[r.offset():] }

// uvarint is binary.Uvarint for trusted input, small enough to be inlined.
func uvarint(b []byte) (v, width int) {
	if b[0] < 0x80 {
		return int(b[0]), 1
	}
	for b[width] >= 0x80 {
		v |= int(b[width]&0x7f) << (7 * width & 63)
		width++
	}
	return v | int(b[width])<<(7*width&63), width + 1
}

// record returns a record's name, and the bytes from its body to the end of the page.
func (s *store) record(r Ref) (name, body []byte) {
	b := s.from(r)
	v, w := uvarint(b)
	end := w + v>>1
	return b[w:end:end], b[end:]
}

// size returns the length of the record with which b starts.
func (s *store) size(b []byte) int {
	v, w := uvarint(b)
	n := w + v>>1
	switch s.kind {
	case scoreKind:
		return n + scoreSize
	case hashKind:
		return n + hashBodySize(b[n:])
	}
	return n
}

// add appends a record, and returns its body for the caller to fill. With bulk, pages grow faster, and trim must follow.
func (s *store) add(k kind, name []byte, bodySize int, bulk bool) (r Ref, body []byte) {
	s.kind = k
	r, b := s.alloc(uvarintLen(len(name)<<1)+len(name)+bodySize, bulk)
	w := binary.PutUvarint(b, uint64(len(name))<<1)
	return r, b[w+copy(b[w:], name):]
}

func (s *store) alloc(n int, bulk bool) (Ref, []byte) {
	if n > longRecord {
		id := s.newPage()
		p := s.pages.At(id)
		s.realloc(p, n)
		p.b, p.dead = p.b[:n], ownPage
		return makeRef(id, 0), p.b
	}
	var p *page
	if s.tail != 0 {
		p = s.pages.At(s.tail - 1)
	}
	if p == nil || len(p.b)+n > cap(p.b) {
		p = s.tailFor(n)
		extra := s.headroom()
		if bulk {
			extra = max(2*s.shared, s.mem/2)
		}
		s.realloc(p, min(len(p.b)+n+extra, pageBytes))
	}
	offset := len(p.b)
	p.b = p.b[:offset+n]
	s.shared += n
	return makeRef(s.tail-1, offset), p.b[offset:]
}

// tailFor returns a tail page that can grow by n bytes.
func (s *store) tailFor(n int) *page {
	if s.tail != 0 {
		if p := s.pages.At(s.tail - 1); len(p.b)+n <= pageBytes {
			return p
		}
	}
	s.tail = s.newPage() + 1
	return s.pages.At(s.tail - 1)
}

// headroom is the unused capacity that the tail page gets when it grows.
func (s *store) headroom() int {
	if s.shared < 512 {
		return 0
	}
	return min(s.mem/8, s.shared/3)
}

// realloc moves a page to memory for n bytes. Offsets stay the same, and earlier views keep the old memory alive.
func (s *store) realloc(p *page, n int) {
	n = allocSize(n)
	s.mem += n - cap(p.b)
	p.b = bigcopy.Append(bigcopy.Uncleared(n)[:0], p.b)
}

// trim frees the capacity that a bulk load has left in the tail page.
func (s *store) trim() {
	if s.tail == 0 {
		return
	}
	if p := s.pages.At(s.tail - 1); allocSize(len(p.b)+s.headroom()/2) < cap(p.b) {
		s.realloc(p, len(p.b))
	}
}

// free marks a record dead, and returns the bytes of dead space that this makes.
func (s *store) free(r Ref) int {
	p := s.pages.At(r.page())
	if p.dead == ownPage {
		s.dropPage(r.page())
		return 0
	}
	b := p.b[r.offset():]
	n := s.size(b)
	b[0] |= deadFlag
	p.dead += uint32(n)
	s.dead += n
	if int(p.dead) == len(p.b) && r.page()+1 != s.tail {
		s.dropPage(r.page())
	}
	return n
}

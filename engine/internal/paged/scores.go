package paged

import (
	"encoding/binary"
	"math"
)

const scoreSize = 8

// Scores maps the members of a sorted set to their scores. Its owner keeps their Refs in an Order.
type Scores struct {
	table
	order Order // set during Compact
}

// Order holds the Refs of all members of a Scores, and follows compaction.
type Order interface {
	// Moved replaces one Ref. Both records are readable.
	Moved(from, to Ref)
	// PageMoved must pass all its Refs to Scores.Forward. Only small sets get this call.
	PageMoved(page uint32)
}

func readScore(body []byte) float64     { return math.Float64frombits(binary.LittleEndian.Uint64(body)) }
func writeScore(body []byte, s float64) { binary.LittleEndian.PutUint64(body, math.Float64bits(s)) }

// Member returns the member of a record.
func (s *Scores) Member(r Ref) []byte {
	b := s.from(r)
	v, w := uvarint(b)
	end := w + v>>1
	return b[w:end:end]
}

// Score returns the score of a record.
func (s *Scores) Score(r Ref) float64 {
	_, body := s.record(r)
	return readScore(body)
}

// Find returns a member's record and score.
func (s *Scores) Find(member []byte) (r Ref, score float64, ok bool) {
	b, slot, body, _ := s.find(member)
	if b == nil {
		return 0, 0, false
	}
	return b.ref(slot), readScore(body), true
}

// Set gives a member its score, and returns its record and its previous score. It changes no Ref.
func (s *Scores) Set(member []byte, score float64) (r Ref, old float64, existed bool) {
	b, slot, body, hash := s.find(member)
	if b != nil {
		r, old = b.ref(slot), readScore(body)
	} else {
		r, body = s.add(scoreKind, member, scoreSize, false)
		s.insert(hash, r)
	}
	writeScore(body, score)
	return r, old, b != nil
}

// Stage adds a member, which must be new, as part of a bulk load. Index must follow.
func (s *Scores) Stage(member []byte, score float64) Ref {
	r, body := s.add(scoreKind, member, scoreSize, true)
	writeScore(body, score)
	s.stage(r)
	return r
}

// Unlink removes a member. Its record stays readable until Free, which must precede the next Compact.
func (s *Scores) Unlink(member []byte) (r Ref, score float64, ok bool) {
	r, body, ok := s.unlink(member)
	if ok {
		score = readScore(body)
	}
	return r, score, ok
}

// Free releases an unlinked record, and returns the bytes to pass to Compact.
func (s *Scores) Free(r Ref) int { return s.free(r) }

// Compact takes a step of compaction, if one is due.
func (s *Scores) Compact(freed int, o Order) {
	if s.compactionDue() {
		s.order = o
		s.compact(freed, s)
		s.order = nil
	}
}

func (s *Scores) moved(from, to Ref, sweeping bool) {
	if !sweeping {
		s.order.Moved(from, to)
		return
	}
	_, body := s.record(from) // no view covers the old score, so it can hold the new place for Forward
	binary.LittleEndian.PutUint64(body, uint64(to))
}

func (s *Scores) swept(page uint32) { s.order.PageMoved(page) }

// Forward updates the Refs into a page, during Order.PageMoved.
func (s *Scores) Forward(page uint32, refs []Ref) {
	b := s.pages.At(page).b
	for i, r := range refs {
		if r.page() == page {
			v, w := uvarint(b[r.offset():])
			refs[i] = Ref(binary.LittleEndian.Uint64(b[r.offset()+w+v>>1:]))
		}
	}
}

// Prefetch loads records into the CPU cache, so that the misses overlap. The result has no meaning.
func (s *Scores) Prefetch(refs []Ref) int { return s.prefetch(refs) }

// Scan is like Set.Scan.
func (s *Scores) Scan(cursor uint64, fn func(member []byte, score float64)) uint64 {
	return s.scan(cursor, func(member, body []byte) bool { fn(member, readScore(body)); return true })
}

// Clone returns a copy with the same Refs and the same Mem.
func (s *Scores) Clone(yield func(bytes int)) Scores { return Scores{table: s.clone(yield)} }

// Mem returns the counter of heap bytes, without the struct. The owner counts its Arrays here too.
func (s *Scores) Mem() *int { return &s.mem }

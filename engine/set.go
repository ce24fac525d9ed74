package engine

import (
	"strconv"

	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/decimal"
	"github.com/evald/evald/engine/internal/paged"
	"github.com/evald/evald/engine/intset"
)

// Set is a set opened for one command. It is valid until another key of the database is changed.
type Set struct {
	value
}

// Set opens key for reading.
func (db *DB) Set(key []byte) (Set, error) {
	v, err := db.open(key, TypeSet, false)
	return Set{v}, err
}

// SetForUpdate opens key for changing it.
func (db *DB) SetForUpdate(key []byte) (Set, error) {
	v, err := db.open(key, TypeSet, true)
	return Set{v}, err
}

// Has reports whether m is a member.
func (s *Set) Has(m []byte) bool {
	if s.e == nil {
		return false
	}
	switch entryKind(s.e) {
	case KindSetInts:
		n, ok := decimal.ParseInt(m)
		if ok {
			_, ok = intset.Find(s.inline(), n)
		}
		return ok
	case KindSetCompact:
		b := s.inline()
		return compact.Find(b, compact.First(b), m, 0) >= 0
	}
	return s.big().Has(m)
}

func (s *Set) big() *bigSet {
	_, o := s.object()
	return o.(*bigSet)
}

// Add makes m a member and reports whether it is new. The key is made if absent.
func (s *Set) Add(m []byte) bool {
	if s.Has(m) {
		return false
	}
	if s.isInline() {
		if s.addInline(m) {
			return true
		}
		s.convert()
	}
	s.touch(m)
	o := s.big()
	before := o.memory()
	o.Add(m)
	s.grew(o, before)
	return true
}

// addInline adds a new member to an inline set, unless the set must become big first.
func (s *Set) addInline(m []byte) bool {
	ks, l, n := s.db.ks, &s.db.ks.Limits, s.Len()+1
	number, isInt := decimal.ParseInt(m)
	ints := s.e != nil && entryKind(s.e) == KindSetInts
	if isInt && (ints || s.e == nil && l.SetMaxIntsetEntries > 0) {
		b, _ := intset.Add(s.edit(), number)
		outgrown := s.outgrown() || n > l.SetMaxIntsetEntries
		if outgrown && !ks.fitsMedium(n, l.SetMaxIntsetEntries, len(b)) {
			return false
		}
		s.setMedium(KindSetInts, b, outgrown)
		return true
	}
	var b []byte
	size := s.size()
	if ints {
		b = ks.scratch[:0]
		for i := range n - 1 {
			b = compact.AppendInt(b, intset.At(s.inline(), i))
		}
		size = len(b)
	}
	outgrown := s.outgrown() || n > l.SetMaxListpackEntries || len(m) > l.SetMaxListpackValue
	if outgrown && !ks.fitsMedium(n, l.SetMaxListpackEntries, size+compact.SizeOf(m)) {
		return false
	}
	if !ints {
		b = s.editInPlace(m)
	}
	s.setMedium(KindSetCompact, compact.Append(b, m), outgrown)
	return true
}

// convert makes an inline or absent set big.
func (s *Set) convert() {
	big := s.db.ks.newBigSet()
	s.Each(func(m []byte) bool { big.Stage(m); return true })
	big.Index()
	s.promote(KindSetBig, big)
}

// Remove takes m out and reports whether it was a member. Finish then removes an empty key.
func (s *Set) Remove(m []byte) bool {
	if !s.Has(m) {
		return false
	}
	switch entryKind(s.e) {
	case KindSetInts:
		n, _ := decimal.ParseInt(m)
		b, _ := intset.Remove(s.edit(), n)
		s.setInline(KindSetInts, b)
	case KindSetCompact:
		off := compact.Find(s.inline(), compact.First(s.inline()), m, 0)
		s.setInline(KindSetCompact, compact.Delete(s.editInPlace(), off, 1))
	default:
		s.touch(m)
		o := s.big()
		before := o.memory()
		o.dropElement(m)
		s.grew(o, before)
	}
	return true
}

// Each calls f for every member until it returns false. The bytes are valid during the call; f must not
// change the keyspace.
func (s *Set) Each(f func(m []byte) bool) {
	if s.e == nil {
		return
	}
	ks := s.db.ks
	buf, _ := ks.enterWalk()
	defer ks.leaveWalk()
	switch b := s.inline(); entryKind(s.e) {
	case KindSetInts:
		for i := range intset.Len(b) {
			if !f(strconv.AppendInt(buf[:0], intset.At(b, i), 10)) {
				return
			}
		}
	case KindSetCompact:
		for off := compact.First(b); off >= 0; off = compact.Next(b, off) {
			if !f(elemBytes(compact.Get(b, off), buf)) {
				return
			}
		}
	default:
		s.big().All(func(m []byte) bool {
			ks.YieldPoint(len(m))
			return f(m)
		})
	}
}

// Filter is Each for the members that all the others have or, if in is false, that none of them has.
func (s *Set) Filter(others []Set, in bool, f func(m []byte) bool) {
	isInts := func(s *Set) bool { return s.e != nil && entryKind(s.e) == KindSetInts }
	ints := isInts(s)
	for i := range others {
		ints = ints && isInts(&others[i])
	}
	if !ints {
		s.Each(func(m []byte) bool {
			for i := range others {
				if others[i].Has(m) != in {
					return true
				}
				s.db.ks.YieldPoint(0)
			}
			return f(m)
		})
		return
	}
	buf, _ := s.db.ks.enterWalk()
	defer s.db.ks.leaveWalk()
members:
	for at := range intset.Len(s.inline()) {
		v := intset.At(s.inline(), at)
		for i := range others {
			if _, has := intset.Find(others[i].inline(), v); has != in {
				continue members
			}
		}
		if !f(strconv.AppendInt(buf[:0], v, 10)) {
			return
		}
	}
}

// Random calls f with a random member; the set must not be empty.
func (s *Set) Random(f func(m []byte)) {
	rnd := s.db.ks.random
	buf, _ := s.db.ks.enterWalk()
	defer s.db.ks.leaveWalk()
	switch b := s.inline(); entryKind(s.e) {
	case KindSetInts:
		f(strconv.AppendInt(buf[:0], intset.At(b, int(rnd()%uint64(intset.Len(b)))), 10))
	case KindSetCompact:
		f(elemBytes(compact.Get(b, compact.Index(b, int(rnd()%uint64(compact.Len(b))))), buf))
	default:
		f(s.big().Random(rnd))
	}
}

// Scan calls f for the members of one step of SSCAN and returns the next cursor; a small set is one step.
func (s *Set) Scan(cursor uint64, f func(m []byte)) uint64 { return s.ScanCount(cursor, scanCount, f) }

// ScanCount is Scan for a caller that wants about count members. It may get fewer.
func (s *Set) ScanCount(cursor uint64, count int, f func(m []byte)) uint64 {
	if !s.isInline() {
		s.db.ks.mustShareKey(s.big())
		return s.big().Scan(cursor, f)
	}
	step := s.scanStep(cursor, count)
	s.Each(func(m []byte) bool {
		if step.has(m) {
			f(m)
		}
		return true
	})
	return step.next()
}

// bigSet is a set in pages. Row value: empty.
type bigSet struct{ paged.Set }

func (ks *Keyspace) newBigSet() *bigSet {
	o := &bigSet{}
	o.SetHashKey(&ks.keys.tables)
	return o
}

func (s *bigSet) validRow([]byte) error { return nil }
func (s *bigSet) stage(m, _ []byte)     { s.Stage(m) }

func (s *bigSet) element(dst, m []byte) ([]byte, bool) { return dst, s.Has(m) }

func (s *bigSet) putElement(m, _ []byte) error {
	s.Add(m)
	return nil
}

func (s *bigSet) dropElement(m []byte) { s.Delete(m) }

func (s *bigSet) elements(f func(m, val []byte) bool) {
	s.All(func(m []byte) bool { return f(m, nil) })
}

func (s *bigSet) length() int          { return s.Len() }
func (s *bigSet) memory() int64        { return int64(s.MemUsage()) }
func (s *bigSet) mustNotBeEmpty() bool { return true }

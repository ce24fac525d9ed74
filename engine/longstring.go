package engine

// A long string is an object, so that its name and expiry are stored apart from its bytes. It is contiguous in memory.
// Its element rows, by sub-key, in the order in which a load applies them:
//
//	(empty)       base: the value that was last written as a whole, if there was one
//	'l'           length u32, if the string has grown since; bytes that no row covers are zero
//	'p' page u32  a page that has changed since, which overrides the base
//
// So SET writes one row and SETBIT patches one page, and the rows take at most about twice the value. The base is only
// rewritten while it is the only row: replacing a patched string makes a new object.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/evald/evald/internal/bigcopy"
)

const (
	maxInlineString = 4096
	stringShift     = 8
	stringPage      = 1 << stringShift // small, because a page within the base is written whole when it first changes

	subLength = 'l'
	subPage   = 'p'
	pageRow   = elementPrefix + 5 + stringPage // bytes of a page's row
)

type longString struct {
	b       []byte
	base    int      // length of the base row
	patched bool     // it may have other rows than the base
	paged   []uint64 // bit set of the pages within the base that have a row
	scope   uint64   // the undo scope in which it was made
	pool    *stringSlabs
	slab    *slab // in which b lies, or nil
}

// reallocate makes text, which may lie in s, the value of s, in memory of another size that has room for n bytes.
func (s *longString) reallocate(text []byte, n int) {
	old := s.slab
	if slabbed(n) {
		s.pool.place(s, n)
	} else {
		s.b, s.slab = bigcopy.Uncleared(sizeClass(n))[:0], nil
	}
	s.b = bigcopy.Append(s.b, text)
	old.release(s)
}

// discard gives up the memory of s.
func (s *longString) discard() {
	s.slab.release(s)
	s.b, s.slab = nil, nil
}

// resize sets the length to n. New bytes are zero.
func (s *longString) resize(n int) {
	kept, size := min(n, len(s.b)), stringCapacity(n)
	if n > cap(s.b) || cap(s.b) > size+size/4 {
		s.reallocate(s.b[:kept], n)
	}
	s.b = s.b[:n]
	bigcopy.Clear(s.b[kept:])
}

func (s *longString) setBase(val []byte) {
	if s.base, s.paged = len(val), nil; stringCapacity(len(val)) != cap(s.b) {
		s.reallocate(val, len(val))
	} else {
		s.b = bigcopy.Append(s.b[:0], val)
	}
}

func (s *longString) putElement(sub, val []byte) error {
	switch {
	case len(sub) == 0:
		s.setBase(val)
		return nil
	case len(sub) == 1 && sub[0] == subLength && len(val) == 4:
		s.resize(max(len(s.b), int(binary.BigEndian.Uint32(val))))
	case len(sub) == 5 && sub[0] == subPage && len(val) <= stringPage:
		at := int(binary.BigEndian.Uint32(sub[1:])) * stringPage
		if at+len(val) > len(s.b) {
			return errors.New("page beyond the end of a string")
		}
		s.storedPage(at/stringPage, copy(s.b[at:], val))
	default:
		return errors.New("bad row of a string")
	}
	s.patched = true
	return nil
}

// storedPage notes that a page has a row of n bytes.
func (s *longString) storedPage(page, n int) {
	if at := page * stringPage; at < s.base && n >= min(stringPage, s.base-at) {
		if s.paged == nil {
			s.paged = make([]uint64, s.base/stringPage/64+1)
		}
		s.paged[page/64] |= 1 << (page % 64)
	}
}

// takesPatches reports whether the row of a page has all its bytes. Beyond the base, a page without a row is zeros.
func (s *longString) takesPatches(page int) bool {
	return page*stringPage >= s.base || s.paged != nil && s.paged[page/64]&(1<<(page%64)) != 0
}

func (s *longString) pagedBytes(uint32) ([]byte, int)            { return s.b, stringShift }
func (s *longString) appendPagesSub(dst []byte, _ uint32) []byte { return append(dst, subPage) }

// element and elements present the whole value as a base row. Turns are encoded by encodeString.
func (s *longString) element(dst, sub []byte) ([]byte, bool) {
	return bigcopy.Append(dst, s.b), len(sub) == 0
}
func (s *longString) elements(f func(sub, val []byte) bool) { f(nil, s.b) }

func (s *longString) dropElement([]byte)   {} // rows only go together with the key
func (s *longString) length() int          { return len(s.b) }
func (s *longString) memory() int64        { return int64(stringCapacity(len(s.b))) + 64 }
func (s *longString) mustNotBeEmpty() bool { return true }

func (ks *Keyspace) longString(e entry) *longString {
	return ks.objects.at(entryObject(e)).v.(*longString)
}

// pages reports whether a string of n bytes is to be stored as a long string.
func (ks *Keyspace) pages(n int) bool {
	return n > maxInlineString && !ks.Following
}

// undoScope identifies the part of the running unit since its latest savepoint.
func (ks *Keyspace) undoScope() uint64 {
	if ks.unit.scope == 0 {
		ks.scopes++
		ks.unit.scope = ks.scopes
	}
	return ks.unit.scope
}

// needsUndo reports whether a rollback would need the present bytes of s.
func (ks *Keyspace) needsUndo(s *longString) bool { return ks.unit.undo && s.scope != ks.undoScope() }

func (ks *Keyspace) newLongString(base []byte) *longString {
	s := ks.objects.strings.take(stringCapacity(len(base)))
	s.pool = &ks.objects.slabs
	s.setBase(base)
	s.scope = ks.undoScope()
	return s
}

// attachString makes s the value of key, which must not hold a big collection.
func (db *DB) attachString(key []byte, s *longString, expire int64) entry {
	i := db.newObject(key, s)
	e := db.find(key)
	if e == nil {
		e = db.insertBig(key, kindLongString, i, expire)
	} else {
		e = db.reuse(e, kindLongString, 4, expire)
		binary.LittleEndian.PutUint32(entryValue(e), i)
		db.named(e)
	}
	if s.base > 0 {
		db.ks.touchBase(i, s.base, nil)
	}
	return e
}

// touchBase records that object i gets a base of n bytes. old is the *longString that undo puts back, or nil.
func (ks *Keyspace) touchBase(i uint32, n int, old any) {
	ks.record(touch{kind: touchBase, obj: i, id: ks.objects.at(i).id, undo: old})
	ks.unit.bytes += elementPrefix + n
}

// setLong makes key the long string val, whatever it held before.
func (db *DB) setLong(key, val []byte, expire int64) entry {
	ks := db.ks
	e, expire := db.findOverwritten(key, expire)
	if e == nil || entryKind(e) != kindLongString || ks.longString(e).patched {
		return db.attachString(key, ks.newLongString(val), expire)
	}
	e = db.change(e)
	*entryMeta(e) &^= flagGrown
	if expire != KeepTTL {
		e = db.setExpire(e, expire)
	}
	i, s := entryObject(e), ks.longString(e)
	before := s.memory()
	if ks.needsUndo(s) {
		ks.touchBase(i, len(val), s)
		ks.unit.held += int(before)
		s = ks.newLongString(val)
		ks.objects.at(i).v = s
	} else {
		ks.touchBase(i, len(val), nil)
		s.setBase(val)
	}
	ks.objects.used += s.memory() - before
	return e
}

// dropString drops the object of a long string whose key gets another value.
func (ks *Keyspace) dropString(i uint32) {
	ks.dropObject(i)
	if s := ks.objects.at(i).v.(*longString); !ks.needsUndo(s) {
		before := s.memory()
		s.discard()
		ks.objects.used += s.memory() - before
	}
}

// upgrade converts e if it is a long value that an older store format has kept inline. It writes the value once more.
func (db *DB) upgrade(key []byte, e entry) entry {
	if entryKind(e) != KindRaw || !db.ks.pages(len(entryValue(e))) {
		return e
	}
	grown := *entryMeta(e) & flagGrown
	e = db.attachString(key, db.ks.newLongString(entryValue(e)), KeepTTL)
	*entryMeta(e) |= grown
	return e
}

// growLong is GrowString for a value that is a long string or becomes one. e may be nil.
func (db *DB) growLong(key []byte, e entry, n, from, to int) []byte {
	ks := db.ks
	switch {
	case e == nil:
		e = db.attachString(key, ks.newLongString(nil), NoTTL)
	case entryKind(e) != kindLongString:
		old, _ := ks.stringValue(e, nil)
		e = db.attachString(key, ks.newLongString(old), KeepTTL)
	case entryHas(e, flagGrown):
		db.modified(key)
	default:
		e = db.change(e)
	}
	*entryMeta(e) |= flagGrown
	return ks.patch(entryObject(e), n, from, to)
}

// A patchRange is the name of a touchPatch: the bytes that change, and the string's length before.
type patchRange struct{ from, to, length int }

func (ks *Keyspace) patchRange(t *touch) patchRange {
	b, le := ks.span(t.name), binary.LittleEndian
	return patchRange{int(le.Uint32(b)), int(le.Uint32(b[4:])), int(le.Uint32(b[8:]))}
}

// pages returns the pages first <= p < end that the range overlaps.
func (r patchRange) pages() (first, end int) {
	if r.from >= r.to {
		return 0, 0
	}
	return r.from / stringPage, (r.to-1)/stringPage + 1
}

// patch grows object i to at least n bytes and returns them. The caller changes those from <= j < to.
func (ks *Keyspace) patch(i uint32, n, from, to int) []byte {
	o := ks.objects.at(i)
	s := o.v.(*longString)
	n = max(n, len(s.b))
	r := patchRange{from, min(to, n), len(s.b)}
	var name [12]byte
	for j, v := range [...]int{r.from, r.to, r.length} {
		binary.LittleEndian.PutUint32(name[4*j:], uint32(v))
	}
	t := touch{kind: touchPatch, obj: i, id: o.id, name: ks.save(name[:]), had: ks.needsUndo(s)}
	if t.had {
		t.prev = ks.saveUndo(s.b[min(from, r.length):min(to, r.length)])
	}
	ks.record(t)
	first, end := r.pages()
	ks.unit.bytes += (end - first) * pageRow
	s.patched = true
	if n > r.length {
		before := s.memory()
		s.resize(n)
		ks.objects.used += s.memory() - before
	}
	return s.b
}

// patchDifferences gives the long string e the value val, of the same length, and touches the pages that differ.
// It always touches the first: a follower of 0.7.0 caches the cardinality of a HyperLogLog there on its own.
func (db *DB) patchDifferences(key []byte, e entry, val []byte) {
	i := entryObject(e)
	b := db.GrowString(key, len(val), 0, stringPage)
	copy(b, val[:stringPage])
	for from := stringPage; from < len(b); from += stringPage {
		if to := min(from+stringPage, len(b)); !bytes.Equal(b[from:to], val[from:to]) {
			copy(db.ks.patch(i, 0, from, to)[from:to], val[from:to])
		}
	}
}

// undoString undoes a touchBase or a touchPatch.
func (ks *Keyspace) undoString(t *touch) {
	o := ks.objects.at(t.obj)
	before := o.v.memory()
	if old, ok := t.undo.(*longString); ok {
		if o.v != old {
			ks.objects.strings.put(o.v)
		}
		o.v = old
	} else if t.had {
		s, r := o.v.(*longString), ks.patchRange(t)
		s.resize(r.length)
		copy(s.b[min(r.from, r.length):], ks.undo[t.prev.from:t.prev.to])
	}
	ks.objects.used += o.v.memory() - before
}

// An objectRow names a row of a long string or of a module's buffer: a page by its number, baseRow or lengthRow.
type objectRow struct{ obj, buffer, row uint32 }

const (
	baseRow = math.MaxUint32 - iota
	lengthRow
)

// rowSet is the set of rows that one pass over the touches has written.
type rowSet map[objectRow]struct{}

// add reports whether the row is new.
func (m rowSet) add(obj, row uint32) bool { return m.insert(objectRow{obj: obj, row: row}) }

func (m rowSet) insert(r objectRow) bool {
	n := len(m)
	m[r] = struct{}{}
	return len(m) > n
}

func (m *rowSet) reset() {
	if *m == nil || len(*m) > 1<<12 { // clearing takes time in proportion to the largest size so far
		*m = rowSet{}
	}
	clear(*m)
}

// encodeString writes the base of a touchBase or the length of a touchPatch, unless an earlier touch has, and collects the changed range.
func (ks *Keyspace) encodeString(w RowWriter, t *touch) {
	b, o := &ks.rowBuf, ks.objects.at(t.obj)
	if o.v == nil || o.id != t.id || o.gone {
		return
	}
	s := o.v.(*longString)
	b.key = o.home.rowPrefix(b.key[:0], o.id)
	if t.kind == touchBase {
		if b.written.add(t.obj, baseRow) {
			w.Set(b.key, s.b[:s.base])
		}
		return
	}
	r := ks.patchRange(t)
	if r.length != len(s.b) && b.written.add(t.obj, lengthRow) {
		b.key, b.val = append(b.key, subLength), binary.BigEndian.AppendUint32(b.val[:0], uint32(len(s.b)))
		w.Set(b.key, b.val)
	}
	b.edits.of(t.obj, 0).add(r.from, r.to)
}

// stringPool keeps removed long strings, so that overwriting values leaves no garbage. Slabbed ones are kept without their cell.
type stringPool struct {
	bySize map[int][]*longString
	bytes  int
	used   bool // since the last call of rest
}

func (p *stringPool) take(size int) *longString {
	if slabbed(size) {
		size = 0
	}
	s := popSpare(p.bySize, size)
	if s == nil {
		return &longString{}
	}
	p.bytes, p.used = p.bytes-size, true
	*s = longString{b: s.b}
	return s
}

// put keeps v if it is a long string and there is room.
func (p *stringPool) put(v any) {
	s, ok := v.(*longString)
	if ok && s.slab != nil {
		s.discard()
	}
	if !ok || len(p.bySize[cap(s.b)]) == maxSpareAlike || p.bytes+cap(s.b) > maxSpareLarge {
		return
	}
	if p.bySize == nil {
		p.bySize = map[int][]*longString{}
	}
	p.bySize[cap(s.b)] = append(p.bySize[cap(s.b)], s)
	p.bytes += cap(s.b)
}

// rest empties the pool unless it was used since the last call.
func (p *stringPool) rest() {
	if !p.used {
		*p = stringPool{}
	}
	p.used = false
}

package engine

import (
	"github.com/evald/evald/engine/compact"
	"github.com/evald/evald/engine/dict"
)

// Hash is a hash opened for one command. It is valid until another key of the database is changed.
type Hash struct {
	value
}

// Hash opens key for reading.
func (db *DB) Hash(key []byte) (Hash, error) {
	v, err := db.open(key, TypeHash, false)
	return Hash{v}, err
}

// HashForUpdate opens key for changing it.
func (db *DB) HashForUpdate(key []byte) (Hash, error) {
	v, err := db.open(key, TypeHash, true)
	return Hash{v}, err
}

// Get returns the value of a field. The bytes lie in the keyspace, or in scratch for small integers.
func (h *Hash) Get(field, scratch []byte) ([]byte, bool) {
	if h.e == nil {
		return nil, false
	}
	if entryKind(h.e) == KindHashCompact {
		b := h.inline()
		off := compact.Find(b, compact.First(b), field, 1)
		if off < 0 {
			return nil, false
		}
		return elemBytes(compact.Get(b, compact.Next(b, off)), scratch), true
	}
	e := h.find(field)
	if e == nil {
		return nil, false
	}
	return hashValue(e), true
}

// find returns the entry of a field of a big hash, or nil.
func (h *Hash) find(field []byte) dict.Entry {
	_, o := h.object()
	e := o.(*bigHash).d.Find(field)
	if e != nil && h.db.ks.hides(e) {
		return nil
	}
	return e
}

// elemBytes returns the text of a compact element, in scratch if it is a number.
func elemBytes(e compact.Elem, scratch []byte) []byte {
	if e.IsInt() || e.IsFloat() {
		return e.AppendTo(scratch[:0])
	}
	return e.Bytes()
}

// Set gives field a value and reports whether the field is new. The key is made if absent.
func (h *Hash) Set(field, val []byte) bool {
	if h.e == nil || entryKind(h.e) == KindHashCompact {
		l := &h.db.ks.Limits
		if len(field) <= l.HashMaxListpackValue && len(val) <= l.HashMaxListpackValue {
			if created, ok := h.setCompact(field, val, l.HashMaxListpackEntries); ok {
				return created
			}
		}
		h.convert()
	}
	return h.put(field, val, 0)
}

// SetAll is Set for fields and values in turn. It returns how many fields are new.
func (h *Hash) SetAll(pairs [][]byte) (created int) {
	if created, ok := h.setAllCompact(pairs); ok {
		return created
	}
	for i := 0; i < len(pairs); i += 2 {
		if h.Set(pairs[i], pairs[i+1]) {
			created++
		}
	}
	return created
}

// setAllCompact is SetAll with one edit of the hash. It works only if the hash stays small even if every
// field is new. Otherwise ok is false and nothing has changed.
func (h *Hash) setAllCompact(pairs [][]byte) (created int, ok bool) {
	l := &h.db.ks.Limits
	if h.e != nil && entryKind(h.e) != KindHashCompact || len(pairs) == 0 ||
		h.Len()+len(pairs)/2 > l.HashMaxListpackEntries {
		return 0, false
	}
	for _, p := range pairs {
		if len(p) > l.HashMaxListpackValue {
			return 0, false
		}
	}
	if len(pairs) == 2 && h.e != nil && len(h.inline()) >= minPatched {
		return 0, false // Set describes its edit
	}
	b := h.editInPlace(pairs...)
	for i := 0; i < len(pairs); i += 2 {
		field, val := pairs[i], pairs[i+1]
		if off := compact.Find(b, compact.First(b), field, 1); off >= 0 {
			b = compact.Replace(b, compact.Next(b, off), val)
			continue
		}
		b = compact.Append(compact.Append(b, field), val)
		created++
	}
	h.setInline(KindHashCompact, b)
	return created, true
}

// Update is Set, but keeps the field's expiry.
func (h *Hash) Update(field, val []byte) bool {
	at, _ := h.Expire(field)
	if at == 0 {
		return h.Set(field, val)
	}
	return h.put(field, val, at)
}

// put is Set for a big hash. at is the field's expiry, 0 for none.
func (h *Hash) put(field, val []byte, at int64) (created bool) {
	h.touch(field)
	i, o := h.object()
	big, l := o.(*bigHash), &h.db.ks.Limits
	before := o.memory()
	h.db.ks.unit.bytes += len(val)
	created = big.set(field, val, at)
	if big.packed && (big.d.Len() > l.HashMaxListpackEntries || len(field) > l.HashMaxListpackValue ||
		len(val) > l.HashMaxListpackValue) {
		big.packed = false
		if h.db.ks.unit.undo {
			h.db.ks.record(touch{kind: touchShape, undo: func() { big.packed = true }})
		}
	}
	h.db.ks.retime(i)
	h.grew(o, before)
	return created
}

// setCompact is Set in the small encoding; ok is false if the hash must become big first.
func (h *Hash) setCompact(field, val []byte, maxEntries int) (created, ok bool) {
	if h.e == nil {
		if maxEntries < 1 {
			return false, false
		}
		b := compact.Append(compact.Append(h.edit(), field), val)
		h.setInline(KindHashCompact, b)
		return true, true
	}
	b, firstTouch := h.inline(), h.db.ks.turn.touches.Len()
	if len(b) >= minPatched {
		prefetchBytes(b)
	}
	off := compact.Find(b, compact.First(b), field, 1)
	if off < 0 {
		if compact.Len(b)/2 >= maxEntries {
			return false, false
		}
		h.setInline(KindHashCompact, compact.Append(compact.Append(h.editInPlace(field, val), field), val))
		return true, true
	}
	if compact.Len(b)/2 > maxEntries {
		return false, false // the limit was lowered
	}
	off = compact.Next(b, off)
	size := compact.SizeAt(b, off)
	h.setInline(KindHashCompact, compact.Replace(h.editWithin(compact.SizeOf(val)-size, val), off, val))
	h.db.ks.patches.edit = edit{touch: firstTouch, head: off, tail: len(b) - off - size}
	return false, true
}

// convert makes the hash big.
func (h *Hash) convert() {
	big := newBigHash()
	var f, v [32]byte
	if h.e != nil {
		b := h.inline()
		for off := compact.First(b); off >= 0; {
			at := compact.Next(b, off)
			big.set(elemBytes(compact.Get(b, off), f[:]), elemBytes(compact.Get(b, at), v[:]), 0)
			off = compact.Next(b, at)
		}
	}
	h.promote(KindHashBig, big)
}

// Delete removes a field and reports whether it was there. Finish then removes an empty key.
func (h *Hash) Delete(field []byte) bool {
	if h.e == nil {
		return false
	}
	if entryKind(h.e) == KindHashCompact {
		b := h.inline()
		off := compact.Find(b, compact.First(b), field, 1)
		if off < 0 {
			return false
		}
		h.setInline(KindHashCompact, compact.Delete(h.editInPlace(), off, 2))
		return true
	}
	i, o := h.object()
	big := o.(*bigHash)
	if big.d.Find(field) == nil {
		return false
	}
	h.touch(field)
	before := o.memory()
	big.dropElement(field)
	h.db.ks.retime(i)
	h.grew(o, before)
	return true
}

// Each calls f for every field until it returns false. The bytes are valid during the call; f must not
// change the keyspace.
func (h *Hash) Each(f func(field, val []byte) bool) {
	if h.e == nil {
		return
	}
	if entryKind(h.e) == KindHashCompact {
		fb, vb := h.db.ks.enterWalk()
		defer h.db.ks.leaveWalk()
		b := h.inline()
		for off := compact.First(b); off >= 0; {
			at := compact.Next(b, off)
			if !f(elemBytes(compact.Get(b, off), fb), elemBytes(compact.Get(b, at), vb)) {
				return
			}
			off = compact.Next(b, at)
		}
		return
	}
	_, o := h.object()
	o.(*bigHash).d.All(func(e dict.Entry) bool {
		field, val := hashField(e), hashValue(e)
		h.db.ks.YieldPoint(len(field) + len(val))
		return h.db.ks.hides(e) || f(field, val)
	})
}

// Scan calls f for the fields of one step of HSCAN and returns the next cursor; a small hash is one step.
func (h *Hash) Scan(cursor uint64, f func(field, val []byte)) uint64 {
	if h.e == nil {
		return 0
	}
	if entryKind(h.e) == KindHashCompact {
		h.Each(func(field, val []byte) bool { f(field, val); return true })
		return 0
	}
	_, o := h.object()
	return o.(*bigHash).d.Scan(cursor, func(e dict.Entry) {
		if !h.db.ks.hides(e) {
			f(hashField(e), hashValue(e))
		}
	})
}

// Random calls f with a random field; the hash must not be empty.
func (h *Hash) Random(f func(field, val []byte)) {
	rnd := h.db.ks.random
	if entryKind(h.e) == KindHashCompact {
		fb, vb := h.db.ks.enterWalk()
		defer h.db.ks.leaveWalk()
		b := h.inline()
		off := compact.Index(b, 2*int(rnd()%uint64(h.Len())))
		f(elemBytes(compact.Get(b, off), fb), elemBytes(compact.Get(b, compact.Next(b, off)), vb))
		return
	}
	_, o := h.object()
	d := o.(*bigHash).d
	e := d.Random(rnd)
	for tries := 100 * d.Len(); h.db.ks.hides(e) && tries > 0; tries-- { // enough to find a single live field
		h.db.ks.YieldPoint(0)
		e = d.Random(rnd)
	}
	f(hashField(e), hashValue(e))
}

package engine

import "github.com/evald/evald/engine/compact"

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
	val, at, ok := h.find(field, scratch)
	if h.db.ks.hides(at) {
		return nil, false
	}
	return val, ok
}

func (h *Hash) big() *bigHash {
	_, o := h.object()
	return o.(*bigHash)
}

// width returns how many elements a field takes in an inline hash.
func (h *Hash) width() int {
	if h.timed() {
		return 3
	}
	return 2
}

// find returns the value and the expiry of a field, even a hidden one. The hash must exist.
func (h *Hash) find(field, scratch []byte) (val []byte, at int64, ok bool) {
	if !h.isInline() {
		return h.big().Get(field)
	}
	b := h.inline()
	off := compact.Find(b, compact.First(b), field, h.width()-1)
	if off < 0 {
		return nil, 0, false
	}
	if h.timed() {
		at = compact.Get(b, expiryOffset(b, off)).Int()
	}
	return elemBytes(compact.Get(b, compact.Next(b, off)), scratch), at, true
}

// elemBytes returns the text of a compact element, in scratch if it is a number.
func elemBytes(e compact.Elem, scratch []byte) []byte {
	if e.IsInt() || e.IsFloat() {
		return e.AppendTo(scratch[:0])
	}
	return e.Bytes()
}

// Set gives field a value and reports whether the field is new. The key is made if absent.
func (h *Hash) Set(field, val []byte) bool { return h.put(field, val, 0) }

// outgrowsHash reports whether Redis needs a table for n fields, of which a name or a value has that length.
func (l *Limits) outgrowsHash(n, length int) bool {
	return n > l.HashMaxListpackEntries || length > l.HashMaxListpackValue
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

// setAllCompact is SetAll with one edit of the hash. It works only if the encoding does not depend on which
// fields are new. Otherwise ok is false and nothing has changed.
func (h *Hash) setAllCompact(pairs [][]byte) (created int, ok bool) {
	l := &h.db.ks.Limits
	n := h.Len() + len(pairs)/2
	if h.e != nil && entryKind(h.e) != KindHashCompact || len(pairs) == 0 || n > l.HashMaxListpackEntries {
		return 0, false
	}
	outgrown, size := h.outgrown(), h.size()
	for _, p := range pairs {
		outgrown = outgrown || len(p) > l.HashMaxListpackValue
		size += len(p) + compact.MaxOverhead
	}
	if outgrown && !h.db.ks.fitsMedium(n, l.HashMaxListpackEntries, size) {
		return 0, false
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
	h.setMedium(KindHashCompact, b, outgrown)
	return created, true
}

// Update is Set, but keeps the field's expiry.
func (h *Hash) Update(field, val []byte) bool {
	at := int64(0)
	if h.Expiring() {
		at, _ = h.Expire(field)
	}
	return h.put(field, val, at)
}

// put is Set with an expiry, 0 for none.
func (h *Hash) put(field, val []byte, at int64) (created bool) {
	if h.isInline() {
		ok, timed := false, at != 0 || h.timed()
		if timed {
			created, ok = h.putTimed(field, val, at)
		} else {
			created, ok = h.setCompact(field, val)
		}
		if ok {
			return created
		}
		h.convert(timed && !h.outgrown())
	}
	h.touch(field)
	i, o := h.object()
	big := o.(*bigHash)
	before := big.memory()
	h.db.ks.unit.bytes += len(val)
	created = big.Set(field, val, at)
	if big.packed && h.db.ks.Limits.outgrowsHash(big.Len(), max(len(field), len(val))) {
		big.packed = false
		if h.db.ks.unit.undo {
			h.db.ks.record(touch{kind: touchShape, undo: func() { big.packed = true }})
		}
	}
	h.db.ks.retime(i)
	h.grew(o, before)
	return created
}

// setCompact is Set for an inline hash without expiries; ok is false if the hash must become big first.
func (h *Hash) setCompact(field, val []byte) (created, ok bool) {
	var b []byte
	if h.e != nil {
		b = h.inline()
	}
	if len(b) >= 1<<10 { // the search and undo will read all of it
		prefetchBytes(b)
	}
	ks, n, growth := h.db.ks, compact.Len(b)/2, compact.SizeOf(val)
	off := compact.Find(b, compact.First(b), field, 1)
	if off < 0 {
		n, growth = n+1, growth+compact.SizeOf(field)
	} else {
		off = compact.Next(b, off)
		growth -= compact.SizeAt(b, off)
	}
	outgrown := h.outgrown() || ks.Limits.outgrowsHash(n, max(len(field), len(val)))
	if outgrown && !ks.fitsMedium(n, ks.Limits.HashMaxListpackEntries, len(b)+growth) {
		return false, false
	}
	if off < 0 {
		h.setMedium(KindHashCompact, compact.Append(compact.Append(h.editWithin(growth, field, val), field), val), outgrown)
		return true, true
	}
	h.setMedium(KindHashCompact, compact.Replace(h.editWithin(growth, val), off, val), outgrown)
	return false, true
}

// convert makes the hash big.
func (h *Hash) convert(packed bool) {
	big := h.db.ks.newBigHash()
	big.packed = packed
	if h.e != nil {
		h.all(func(field, val []byte, at int64) bool { big.Stage(field, val, at); return true })
		big.Index()
	}
	h.promote(KindHashBig, big)
}

// packed reports whether Redis would have the hash in a listpack with expiries.
func (h *Hash) packed() bool {
	if h.isInline() {
		return h.timed() && !h.outgrown()
	}
	return h.big().packed
}

// Delete removes a field and reports whether it was there. Finish then removes an empty key.
func (h *Hash) Delete(field []byte) bool {
	if h.e == nil {
		return false
	}
	if h.isInline() {
		b, kind, width := h.inline(), entryKind(h.e), h.width()
		off := compact.Find(b, compact.First(b), field, width-1)
		if off < 0 {
			return false
		}
		h.setInline(kind, compact.Delete(h.editInPlace(), off, width))
		return true
	}
	i, o := h.object()
	big := o.(*bigHash)
	if _, _, ok := big.Get(field); !ok {
		return false
	}
	h.touch(field)
	before := big.memory()
	big.Delete(field)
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
	ks, big := h.db.ks, !h.isInline()
	h.all(func(field, val []byte, at int64) bool {
		if big {
			ks.YieldPoint(len(field) + len(val))
		}
		return ks.hides(at) || f(field, val)
	})
}

// all is Each with the expiries and the hidden fields, and without yield points. The hash must exist.
func (h *Hash) all(f func(field, val []byte, at int64) bool) {
	if !h.isInline() {
		h.big().All(f)
		return
	}
	fb, vb := h.db.ks.enterWalk()
	defer h.db.ks.leaveWalk()
	b, timed := h.inline(), h.timed()
	for off := compact.First(b); off >= 0; {
		val := compact.Next(b, off)
		next, at := compact.Next(b, val), int64(0)
		if timed {
			next, at = compact.Next(b, next), compact.Get(b, next).Int()
		}
		if !f(elemBytes(compact.Get(b, off), fb), elemBytes(compact.Get(b, val), vb), at) {
			return
		}
		off = next
	}
}

// Scan calls f for the fields of one step of HSCAN and returns the next cursor; a small hash is one step.
func (h *Hash) Scan(cursor uint64, f func(field, val []byte)) uint64 {
	return h.ScanCount(cursor, scanCount, f)
}

// ScanCount is Scan for a caller that wants about count fields. It may get fewer.
func (h *Hash) ScanCount(cursor uint64, count int, f func(field, val []byte)) uint64 {
	if !h.isInline() {
		h.db.ks.mustShareKey(h.big())
		return h.big().Scan(cursor, func(field, val []byte, at int64) {
			if !h.db.ks.hides(at) {
				f(field, val)
			}
		})
	}
	step := h.scanStep(cursor, count)
	h.Each(func(field, val []byte) bool {
		if step.has(field) {
			f(field, val)
		}
		return true
	})
	return step.next()
}

// Random calls f with a random field; the hash must not be empty.
func (h *Hash) Random(f func(field, val []byte)) {
	ks := h.db.ks
	if h.timed() { // some may be hidden
		skip := int(ks.random() % uint64(h.Len()))
		h.Each(func(field, val []byte) bool {
			if skip--; skip < 0 {
				f(field, val)
			}
			return skip >= 0
		})
		return
	}
	if h.isInline() {
		fb, vb := ks.enterWalk()
		defer ks.leaveWalk()
		b := h.inline()
		off := compact.Index(b, 2*int(ks.random()%uint64(h.Len())))
		f(elemBytes(compact.Get(b, off), fb), elemBytes(compact.Get(b, compact.Next(b, off)), vb))
		return
	}
	big := h.big()
	field, val, at := big.Random(ks.random)
	for tries := 100 * big.Len(); ks.hides(at) && tries > 0; tries-- { // enough to find a single live field
		ks.YieldPoint(0)
		field, val, at = big.Random(ks.random)
	}
	f(field, val)
}

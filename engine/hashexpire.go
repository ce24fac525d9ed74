package engine

import "github.com/evald/evald/engine/compact"

// This file expires hash fields. A field whose time is over is never seen: every lookup of the hash removes
// it first. The loop removes the others when they are due, in the order of Keyspace.hashes and DB.timedHashes.
// Such a removal is an ordinary change, with durable rows and undo.

// Expire returns the expiry of a field in unix ms: 0 for none. ok is false if there is no such field.
func (h *Hash) Expire(field []byte) (at int64, ok bool) {
	if h.e == nil {
		return 0, false
	}
	var scratch [32]byte
	if _, at, ok = h.find(field, scratch[:]); h.db.ks.hides(at) {
		return 0, false
	}
	return at, ok
}

// hides reports whether a field with that expiry has expired, but is for another node to remove.
func (ks *Keyspace) hides(at int64) bool {
	return at != 0 && at < ks.now && ks.passive() && !ks.Replaying
}

// Len is the number of fields that Each visits: hidden ones do not count.
func (h *Hash) Len() int {
	n := h.value.Len()
	if !h.db.ks.passive() || h.db.ks.Replaying || !h.Expiring() {
		return n
	}
	if h.timed() {
		return n - triplesBefore(h.inline(), h.db.ks.now)
	}
	return n - h.big().CountBefore(h.db.ks.now)
}

// SetExpire sets the expiry of a field, which must exist, in unix ms. 0 removes it.
func (h *Hash) SetExpire(field []byte, at int64) {
	if at == 0 && entryKind(h.e) == KindHashCompact {
		return
	}
	ks := h.db.ks
	val, _, ok := h.find(field, ks.fieldCopy)
	if !ok {
		panic("engine: SetExpire of an absent field")
	}
	if h.isInline() { // put may overwrite the block
		ks.fieldCopy = append(ks.fieldCopy[:0], val...)
		val = ks.fieldCopy
	}
	h.put(field, val, at)
}

// Expiring reports whether any field expires.
func (h *Hash) Expiring() bool { return h.e != nil && h.nextExpiry() != 0 }

// nextExpiry returns the earliest expiry of a field, or 0. The hash must exist.
func (h *Hash) nextExpiry() int64 {
	switch entryKind(h.e) {
	case kindHashTimed:
		first, _ := firstExpiry(h.inline())
		return first
	case KindHashBig:
		return h.big().NextExpiry()
	}
	return 0
}

// expiries calls f with the expiries of the fields, the earliest first, until it returns false.
func (h *Hash) expiries(f func(at int64) bool) {
	if !h.isInline() {
		h.big().Expiries(f)
	} else if first := h.nextExpiry(); first != 0 && f(first) {
		h.all(func(_, _ []byte, at int64) bool { return at <= first || f(at) })
	}
}

// fieldsMayExpire returns false if e is certainly no hash with an expiring field.
func (db *DB) fieldsMayExpire(e entry) bool {
	k := entryKind(e)
	return k == kindHashTimed || k == KindHashBig && db.ks.hashes.items.Len() > 0
}

// retime updates the place of object i in Keyspace.hashes, which orders hashes by their next expiry. It
// ignores objects that are no hashes.
func (ks *Keyspace) retime(i uint32) {
	o := ks.objects.at(i)
	h, ok := o.v.(*bigHash)
	if !ok {
		return
	}
	when := h.NextExpiry()
	if o.gone {
		when = 0
	}
	h.obj = i
	switch t := (hashTimer{h}); {
	case when == 0 && h.timer > 0:
		ks.hashes.take(t.index())
		ks.hashCounts.remove(h)
		h.timer = 0
	case when != 0 && h.timer == 0:
		ks.hashes.put(t, when)
		ks.hashCounts.add(h, o.owner, o.name)
	case when != 0 && ks.hashes.items.At(t.index()).when != when:
		ks.hashes.change(t.index(), t, when)
	}
}

// expireFields removes up to max expired fields of e, the entry of key. It returns how many, and the entry
// that is left: nil if the hash is empty.
func (db *DB) expireFields(key []byte, e entry, max int) (int, entry) {
	ks := db.ks
	h := Hash{value{db: db, key: key, e: e}}
	due := func() bool {
		if h.timed() {
			return db.timedHashes.due(h.e, ks.now)
		}
		next := h.big().NextExpiry()
		return next != 0 && next < ks.now
	}
	if !due() {
		return 0, e
	}
	h.endVersion()
	n, first := 0, ks.turn.touches.Len()
	for ; (n < max || ks.Watched) && due(); n++ {
		field := h.nextField()
		h.Delete(field)
		h.NotifyField(field)
	}
	ks.stats.ExpiredFields += uint64(n)
	db.Notify(EventHash, "hexpired", key)
	h.RemoveIfEmpty()
	ks.blame(first, ByExpiry)
	h.endVersion()
	return n, h.e
}

// endVersion makes the next change of an inline hash record its block, so that a History finds the value before and after an expiry.
func (h *Hash) endVersion() {
	if h.timed() {
		*entryMeta(h.e) &^= flagOwned
	}
}

// nextField returns the field that expires first. It stays valid when the field is deleted.
func (h *Hash) nextField() []byte {
	if !h.timed() {
		return h.big().NextField()
	}
	ks, b := h.db.ks, h.inline()
	_, off := firstExpiry(b)
	ks.fieldCopy = compact.Get(b, off).AppendTo(ks.fieldCopy[:0])
	return ks.fieldCopy
}

// dueHash returns the hash with the oldest expired field, or nil.
func (ks *Keyspace) dueHash() (db *DB, e entry) {
	oldest := ks.now
	for _, d := range ks.dbs {
		if when := d.timedHashes.next(); when != 0 && when < oldest {
			oldest, db, e = when, d, d.timedHashes.items.At(0).t.entry()
		}
	}
	if when := ks.hashes.next(); when != 0 && when < oldest {
		o := ks.objects.at(ks.hashes.items.At(0).t.h.obj)
		db = ks.byID[o.owner]
		e = db.dict.Find(o.name)
	}
	return db, e
}

// expireDueFields removes up to max fields of all hashes, oldest first.
func (ks *Keyspace) expireDueFields(max int) (n int) {
	for n < max {
		db, e := ks.dueHash()
		if e == nil || len(ks.suspended) > 0 && db.usedBySuspended(e) {
			break
		}
		if db.idle(e) {
			db.park(e)
			n++
			continue
		}
		done, _ := db.expireFields(ks.span(ks.save(entryKey(e))), e, max-n)
		n += done
	}
	return n
}

// allFieldsOver reports whether every field of the big hash e has expired.
func (db *DB) allFieldsOver(e entry) bool {
	h := db.ks.objects.at(entryObject(e)).v.(*bigHash)
	over := h.Expiring() == h.Len()
	h.Expiries(func(at int64) bool {
		over = over && at < db.ks.now
		return over
	})
	return over
}

package engine

import "github.com/evald/evald/engine/dict"

// This file expires hash fields. A field whose time is over is never seen: every lookup of the hash removes
// it first. The loop removes the others when they are due, in the order of Keyspace.hashes. Such a removal
// is an ordinary change, with durable rows and undo.

// Expire returns the expiry of a field in unix ms: 0 for none. ok is false if there is no such field.
func (h *Hash) Expire(field []byte) (at int64, ok bool) {
	if h.e == nil {
		return 0, false
	}
	if entryKind(h.e) == KindHashCompact {
		var scratch [32]byte
		_, ok := h.Get(field, scratch[:])
		return 0, ok
	}
	e := h.find(field)
	if e == nil {
		return 0, false
	}
	return fieldExpire(e), true
}

// hides reports whether a field of a big hash has expired, but is for another node to remove.
func (ks *Keyspace) hides(field dict.Entry) bool {
	return ks.passive() && !ks.Replaying && fieldExpires(field) && fieldExpire(field) < ks.now
}

// Len is the number of fields that Each visits: hidden ones do not count.
func (h *Hash) Len() int {
	n := h.value.Len()
	if h.Expiring() && h.db.ks.passive() && !h.db.ks.Replaying {
		_, o := h.object()
		n -= o.(*bigHash).times.countBefore(h.db.ks.now, 0)
	}
	return n
}

// SetExpire sets the expiry of a field, which must exist, in unix ms. 0 removes it.
func (h *Hash) SetExpire(field []byte, at int64) {
	if entryKind(h.e) == KindHashCompact {
		if at == 0 {
			return
		}
		h.convert()
		_, o := h.object()
		o.(*bigHash).packed = true
	}
	_, o := h.object()
	val, ok := o.(*bigHash).get(field)
	if !ok {
		panic("engine: SetExpire of an absent field")
	}
	h.put(field, append([]byte(nil), val...), at)
}

// Expiring reports whether any field expires.
func (h *Hash) Expiring() bool {
	if h.e == nil || entryKind(h.e) == KindHashCompact {
		return false
	}
	_, o := h.object()
	return o.(*bigHash).times.items.Len() > 0
}

// retime updates the place of object i in Keyspace.hashes, which orders hashes by their next expiry. It
// ignores objects that are no hashes.
func (ks *Keyspace) retime(i uint32) {
	o := ks.objects.at(i)
	h, ok := o.v.(*bigHash)
	if !ok {
		return
	}
	when := h.times.next()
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
	_, o := h.object()
	big := o.(*bigHash)
	var field []byte
	n, first := 0, ks.turn.touches.Len()
	for next := big.times.next(); (n < max || ks.Watched) && next != 0 && next < ks.now; next = big.times.next() {
		field = append(field[:0], hashField(big.times.items.At(0).t.e)...)
		h.Delete(field)
		h.NotifyField(field)
		n++
	}
	if n > 0 {
		ks.stats.ExpiredFields += uint64(n)
		db.Notify(EventHash, "hexpired", key)
		h.RemoveIfEmpty()
		ks.blame(first, ByExpiry)
	}
	return n, h.e
}

// expireDueFields removes up to max fields of all hashes, oldest first.
func (ks *Keyspace) expireDueFields(max int) (n int) {
	for n < max {
		when := ks.hashes.next()
		if when == 0 || when >= ks.now {
			break
		}
		o := ks.objects.at(ks.hashes.items.At(0).t.h.obj)
		db := ks.byID[o.owner]
		key := ks.span(ks.save(o.name))
		e := db.dict.Find(key)
		if len(ks.suspended) > 0 && db.usedBySuspended(e) {
			break
		}
		if db.idle(e) {
			db.park(e)
			n++
			continue
		}
		done, _ := db.expireFields(key, e, max-n)
		n += done
	}
	return n
}

// allFieldsOver reports whether every field of the hash e has expired.
func (db *DB) allFieldsOver(e entry) bool {
	h := db.ks.objects.at(entryObject(e)).v.(*bigHash)
	if h.times.items.Len() < h.d.Len() {
		return false
	}
	for i := range h.times.items.Len() {
		if h.times.items.At(i).when >= db.ks.now {
			return false
		}
	}
	return true
}

package engine

import "math"

// Exists reports whether key exists. It counts a hit or a miss but no access.
func (db *DB) Exists(key []byte) bool {
	noTouch := db.ks.NoTouch
	db.ks.NoTouch = true
	e := db.findRead(key)
	db.ks.NoTouch = noTouch
	return e != nil
}

// Has reports whether key exists. It is for writers and counts nothing.
func (db *DB) Has(key []byte) bool { return db.find(key) != nil }

// Alive is Has, but does not remove an expired key.
func (db *DB) Alive(key []byte) bool {
	db.ks.read(db, key)
	e := db.dict.Find(key)
	return e != nil && !db.over(e)
}

// Type returns the type of key without noting an access.
func (db *DB) Type(key []byte) Type {
	if e := db.find(key); e != nil {
		return entryKind(e).Type()
	}
	return TypeNone
}

// Delete removes key and reports whether it was there. The caller sends the "del" event.
func (db *DB) Delete(key []byte) bool {
	if !db.Discard(key) {
		return false
	}
	db.ks.stats.Dirty++
	return true
}

// Discard is Delete for a command that is about to make the key anew: both together count as one change.
func (db *DB) Discard(key []byte) bool {
	e := db.find(key)
	if e == nil {
		return false
	}
	db.remove(key, e)
	return true
}

// lazyThreshold is the number of parts above which Redis frees a value in the background.
const lazyThreshold = 64

// Unlink is Delete that also counts values of many parts, as Redis does. Here all memory is freed in the
// background anyway.
func (db *DB) Unlink(key []byte) bool {
	if e := db.find(key); e != nil && reportedKind(e).big() && (&value{db: db, e: e}).parts() > lazyThreshold {
		db.ks.stats.LazyFreed++
	}
	return db.Delete(key)
}

// parts estimates, as Redis does, the work of freeing a big value. It counts elements, the nodes of a list,
// or the nodes and groups of a stream.
func (v *value) parts() int {
	if v.isInline() {
		return v.Len()
	}
	_, o := v.object()
	switch o := o.(type) {
	case *longString, *moduleObject:
		return 1
	case *bigList:
		return o.l.Chunks()
	case *bigStream:
		n, groups := o.s.RadixNodes(), o.s.Groups()
		if len(groups) > 0 {
			n += len(groups) * (1 + groups[0].PendingCount())
		}
		return n
	}
	return o.length()
}

// Expire returns the expiry of key in unix ms: 0 for none. ok is false if the key does not exist.
func (db *DB) Expire(key []byte) (at int64, ok bool) {
	e := db.find(key)
	if e == nil {
		return 0, false
	}
	return entryExpire(e), true
}

// SetExpire sets the expiry of key, which must exist, in unix ms. 0 removes it.
func (db *DB) SetExpire(key []byte, at int64) {
	e := db.find(key)
	if e == nil {
		panic("engine: SetExpire of an absent key")
	}
	first, kind := db.ks.turn.touches.Len(), entryKind(e)
	db.setExpire(db.change(db.upgrade(key, e)), at)
	if kind == kindModuleBig {
		db.ks.markExpiry(first)
	}
	db.ks.stats.Dirty++
}

// Rename gives the value of from, which must exist, the name to. The old value of to is removed. Big
// objects keep their rows.
func (db *DB) Rename(from, to []byte) {
	db.transfer(from, db, to)
}

// Move puts key, which must exist here, into dst, where it must not.
func (db *DB) Move(key []byte, dst *DB) {
	db.transfer(key, dst, key)
}

func (db *DB) transfer(from []byte, dst *DB, to []byte) {
	e := db.find(from)
	if e == nil {
		panic("engine: transfer of an absent key")
	}
	if entryKind(e).big() {
		db.ks.addsTerms(db.ks.objects.at(entryObject(e)).v)
		db.noteTransfer(from, e, dst, to)
	}
	if old := dst.find(to); old != nil {
		dst.remove(to, old)
	}
	e = db.upgrade(from, e)
	v := entryValue(e)
	c := dst.blocks.newEntry(entryKind(e), *entryMeta(e)&(flagTTL|flagGrown), to, len(v))
	copy(entryValue(c), v)
	access := entryAccess(e)
	if entryHas(e, flagTTL) {
		setEntryExpire(c, entryExpire(e))
	}
	db.touchEntry(from, e, true)
	if entryKind(e).big() {
		db.ks.objects.at(entryObject(e)).owner = uint8(dst.id)
	}
	db.detach(e)
	dst.insert(c)
	dst.Notify(EventNew, "new", to)
	if !db.ks.access.LRM {
		setEntryAccess(c, access)
	}
	db.ks.stats.Dirty++
}

// Copy copies from, which must exist, to the key to of dst. The old value of to is removed.
func (db *DB) Copy(from []byte, dst *DB, to []byte) {
	e := db.find(from)
	if e == nil {
		panic("engine: Copy of an absent key")
	}
	if old := dst.find(to); old != nil {
		dst.remove(to, old)
	}
	kind, grown := entryKind(e), *entryMeta(e)&flagGrown
	if kind == KindRaw || kind == kindLongString {
		v, _ := db.ks.stringValue(e, nil)
		*entryMeta(dst.setText(to, v, entryExpire(e))) |= grown
		return
	}
	if kind.big() {
		expire := entryExpire(e)
		dst.insertObject(to, kind, db.ks.cloneObject(db.ks.objects.at(entryObject(e)).v), expire)
	} else {
		dst.insertMedium(to, mediumForm{kind, grown, entryValue(e)}, entryExpire(e))
	}
	db.ks.stats.Dirty++
}

// Scan calls f for the live keys of one step of a SCAN and returns the next cursor. Cursor 0 begins and
// ends a scan; clients get theirs from ScanPage. Keys are valid only during f. Scan removes the expired keys that it meets.
func (db *DB) Scan(cursor uint64, f func(key []byte, t Type)) uint64 {
	ks := db.ks
	ks.ReadAll()
	ks.YieldPoint(0)
	var over []span
	cursor = db.dict.Scan(cursor, func(e entry) {
		switch {
		case db.foreign(e):
		case !db.over(e):
			f(entryKey(e), entryKind(e).Type())
		case !db.idle(e):
			over = append(over, ks.save(entryKey(e)))
		}
	})
	for _, s := range over {
		db.find(ks.span(s))
	}
	return cursor
}

// over reports whether e has expired. A hash has also expired when all its fields have. over removes nothing.
func (db *DB) over(e entry) bool {
	if db.ks.Replaying {
		return false
	}
	if entryHas(e, flagTTL) && db.ks.now > entryExpire(e) {
		return true
	}
	if entryKind(e) == kindHashTimed {
		return db.timedHashes.due(e, db.ks.now) && triplesBefore(entryValue(e), db.ks.now) == (&value{e: e}).Len()
	}
	next := db.ks.hashes.next()
	return next != 0 && (next < db.ks.now || db.slots.idle.keys > 0) && entryKind(e) == KindHashBig && db.allFieldsOver(e)
}

// Keys calls f for every live key until it returns false. f must not change the database.
func (db *DB) Keys(f func(key []byte) bool) {
	db.ks.ReadAll()
	db.dict.All(func(e entry) bool {
		db.ks.YieldPoint(entryKeyLen(e))
		return db.foreign(e) || db.over(e) || f(entryKey(e))
	})
}

// RandomKey appends a random live key to dst; false if there is none.
func (db *DB) RandomKey(dst []byte) ([]byte, bool) {
	db.ks.ReadAll()
	for tries := 0; db.Len() > 0; tries++ {
		e := db.randomOwned()
		if !db.over(e) {
			return append(dst, entryKey(e)...), true
		}
		if db.ks.ExpirePaused || db.ks.passive() || db.idle(e) {
			if tries > 100 {
				return append(dst, entryKey(e)...), true
			}
			continue
		}
		if entryHas(e, flagTTL) && db.ks.now > entryExpire(e) {
			db.dropExpired(e)
		} else {
			db.expireFields(db.ks.span(db.ks.save(entryKey(e))), e, math.MaxInt)
		}
	}
	return dst, false
}

// ExpireDue removes up to max expired keys and hash fields of all databases, oldest first, and returns how
// many. The caller surrounds it with a unit of its own. While active expiry is off or paused, or another node leads, it
// does nothing.
func (ks *Keyspace) ExpireDue(max int) int {
	if !ks.ActiveExpire || ks.ExpirePaused || ks.passive() {
		return 0
	}
	n := 0
	for _, db := range ks.dbs {
		for n < max {
			e, when := db.ttl.first()
			if e == nil || when >= ks.now || len(ks.suspended) > 0 && db.usedBySuspended(e) {
				break
			}
			if db.idle(e) {
				db.park(e)
			} else {
				db.dropExpired(e)
			}
			n++
		}
	}
	return n + ks.expireDueFields(max-n)
}

// NextExpire returns the earliest expiry of any key or field in unix ms, 0 if there is none.
func (ks *Keyspace) NextExpire() int64 {
	next := ks.hashes.next()
	for _, db := range ks.dbs {
		if db.ttl.items.Len()+db.timedHashes.items.Len() == 0 { // the loop asks twice in each iteration, and most databases are empty
			continue
		}
		if when := db.ttl.next(); when != 0 && (next == 0 || when < next) {
			next = when
		}
		if when := db.timedHashes.next(); when != 0 && (next == 0 || when < next) {
			next = when
		}
	}
	if next == Never {
		return 0
	}
	return next
}

// Info describes a key for OBJECT, DEBUG OBJECT and MEMORY USAGE.
type Info struct {
	Kind     Kind
	Encoding string // as OBJECT ENCODING
	Idle     int64  // seconds since the last access, under an LRU policy
	Freq     uint32 // access counter, under an LFU policy
	Size     int64  // bytes
	Len      int    // elements, or bytes of a string
	Nodes    int    // of a big list
}

// embedMax is the longest string that Redis embeds in its object.
const embedMax = 44

// Inspect describes key without noting an access.
func (db *DB) Inspect(key []byte) (Info, bool) {
	e := db.find(key)
	if e == nil {
		return Info{}, false
	}
	return db.describe(e), true
}

// InspectLeft is Inspect, but also finds an expired key that is not removed yet. It also returns the length
// of the key's DUMP.
func (db *DB) InspectLeft(key []byte) (in Info, dump int, ok bool) {
	db.ks.read(db, key)
	e := db.dict.Find(key)
	if e == nil {
		return Info{}, 0, false
	}
	in = db.describe(e)
	payload, _, _ := db.dumpEntry(key, e, nil, false)
	return in, len(payload), true
}

func (db *DB) describe(e entry) Info {
	in := Info{Kind: reportedKind(e), Size: int64(entrySize(e)) + 8, Idle: db.ks.idle(e),
		Freq: db.ks.access.decayed(db.ks, e)}
	in.Encoding = [...]string{"embstr", "int", "listpack", "hashtable", "intset", "listpack", "hashtable", "listpack", "skiplist",
		"listpack", "quicklist", "stream", "raw", "raw", "raw"}[in.Kind]
	if in.Kind == KindRaw && (entryHas(e, flagGrown) || len(entryValue(e)) > embedMax) {
		in.Encoding = "raw"
	}
	if in.Kind == KindHashBig && (&Hash{value{db: db, e: e}}).packed() {
		in.Encoding = "listpackex"
	}
	if in.Kind.Type() == TypeModule && db.TypeName(entryKey(e), TypeModule) == "array" {
		in.Encoding = "sliced-array" // a core type in Redis
	}
	if entryKind(e).big() {
		o := db.ks.objects.at(entryObject(e)).v
		in.Size, in.Len = in.Size+db.ks.objects.at(entryObject(e)).memory(), o.length()
		if m, ok := o.(*moduleObject); ok {
			in.Len = m.bytes
		}
		if l, ok := o.(*bigList); ok {
			in.Nodes = l.l.Chunks()
		}
	} else if in.Kind.big() {
		in.Len = (&value{db: db, e: e}).Len()
	} else {
		in.Len = len(entryValue(e))
	}
	if entryKind(e) == kindHashTimed {
		in.Size += 16 // in DB.timedHashes
	}
	if in.Kind == kindLongString {
		in.Kind = KindRaw
	}
	return in
}

// SetAccess sets the access clock of key to idle seconds or to freq, whichever the policy uses. A negative
// value changes nothing.
func (db *DB) SetAccess(key []byte, idle int64, freq int) {
	e := db.dict.Find(key)
	switch {
	case e == nil:
	case db.ks.access.LFU && freq >= 0:
		setEntryAccess(e, db.ks.minute()<<8|uint32(freq))
	case !db.ks.access.LFU && idle >= 0:
		setEntryAccess(e, uint32(db.ks.now/1000-idle)&lruBits)
	}
}

// Touch notes an access to key and reports whether it is there.
func (db *DB) Touch(key []byte) bool {
	e := db.findRead(key)
	return e != nil
}

package engine

import (
	"encoding/binary"
	"math"
	"unsafe"
)

// find returns the live entry of key or nil. It removes an expired entry, with its event, as Redis does. While
// another node leads, it only hides the entry.
func (db *DB) find(key []byte) entry {
	e := db.dict.Find(key)
	if db.ks.notesReads() {
		db.ks.noteRead(db, key, e != nil)
	}
	if e == nil || entryKind(e) != kindHashTimed && entryKind(e) != KindHashBig && (!entryHas(e, flagTTL) || db.ks.now <= entryExpire(e)) {
		return e // nothing of it has expired
	}
	if db.ks.passive() {
		if db.over(e) {
			return nil
		}
		return e
	}
	if entryHas(e, flagTTL) && db.expired(e) {
		return nil
	}
	if db.fieldsMayExpire(e) && db.ks.unit.active {
		_, e = db.expireFields(key, e, math.MaxInt)
	}
	return e
}

// expired reports whether e's time is over, and then removes e. While expiry is paused, e stays in the
// table but hidden, until insert replaces it.
func (db *DB) expired(e entry) bool {
	ks := db.ks
	if ks.now <= entryExpire(e) {
		return false
	}
	if !ks.ExpirePaused && ks.unit.active {
		db.dropExpired(e)
	}
	return true
}

// dropExpired removes an entry whose time is over.
func (db *DB) dropExpired(e entry) {
	key := db.ks.span(db.ks.save(entryKey(e)))
	first := db.ks.turn.touches.Len()
	db.remove(key, e)
	db.ks.blame(first, ByExpiry)
	db.ks.stats.Expired++
	db.Notify(EventExpired, "expired", key)
}

// findRead is find for reading commands: it counts a hit or a miss and notes the access.
func (db *DB) findRead(key []byte) entry {
	e := db.find(key)
	if e == nil {
		db.ks.stats.Misses++
		db.Notify(EventKeyMiss, "keymiss", key)
		return nil
	}
	db.ks.stats.Hits++
	db.ks.access.touch(db.ks, e)
	return e
}

// findWrite is find for a command that may change the value.
func (db *DB) findWrite(key []byte) entry {
	e := db.find(key)
	if e != nil {
		db.ks.access.touch(db.ks, e)
	}
	return e
}

// touchEntry records that key's entry is about to change from old (nil: absent), or to be removed.
func (db *DB) touchEntry(key []byte, old entry, removed bool) {
	t := touch{kind: touchEntry, db: uint8(db.id), had: removed, made: old == nil, name: db.ks.save(key)}
	if db.ks.unit.undo && old != nil {
		t.old = old
		keepForUndo(old)
	}
	db.ks.record(t)
	if removed && len(db.pins.names) > 0 {
		db.changePin(key, false)
	}
}

// insert adds a new entry and records it. Its key must be absent, or hidden while expiry is paused.
func (db *DB) insert(e entry) {
	ks := db.ks
	if ks.ExpirePaused {
		if hidden := db.dict.Find(entryKey(e)); hidden != nil && db.over(hidden) {
			db.dropExpired(hidden)
		}
	}
	db.touchEntry(entryKey(e), nil, false)
	*entryMeta(e) |= flagDirty
	ks.unit.bytes += headerBytes + entryKeyLen(e) + len(entryValue(e))
	ks.unit.held += entrySize(e)
	if ks.unit.undo {
		ks.own(e)
	}
	ks.access.created(ks, e)
	db.attach(e)
}

// attach puts an entry into the table and the expiry heap.
func (db *DB) attach(e entry) {
	db.dict.Insert(e)
	revive(e)
	db.account(e, 1)
	if entryHas(e, flagTTL) {
		db.heap(e).add(e)
	}
	db.timedHashes.update(e)
	db.named(e)
}

// named tells the object of e its key. The expiry of hash fields and the Applier find the entry by it.
func (db *DB) named(e entry) {
	if !entryKind(e).big() {
		return
	}
	o := db.ks.objects.at(entryObject(e))
	before := cap(o.name)
	o.name = append(o.name[:0], entryKey(e)...)
	db.ks.objects.used += int64(cap(o.name) - before)
	db.classifyObject(e)
	if h, ok := o.v.(*bigHash); ok && h.timer > 0 {
		db.ks.hashCounts.remove(h)
		db.ks.hashCounts.add(h, uint8(db.id), o.name)
	}
	if ix := db.ks.shard; ix != nil {
		ix.placeObject(o)
	}
}

// detach takes an entry out of the table and the expiry heap.
func (db *DB) detach(e entry) {
	db.dict.Delete(entryKey(e))
	db.blocks.retire(e)
	db.account(e, -1)
	if entryHas(e, flagTTL) {
		db.heap(e).remove(e)
	}
	if entryKind(e) == kindHashTimed {
		db.timedHashes.schedule(e, 0)
	}
}

// remove deletes e, the entry of key, and drops its object. key must not lie in e's block, which may be
// gone afterwards.
func (db *DB) remove(key []byte, e entry) {
	db.touchEntry(key, e, true)
	if db.ks.unit.undo && !entryHas(e, flagOwned) {
		db.ks.exemptRemoval(key)
	}
	if entryKind(e).big() {
		db.ks.dropObject(entryObject(e))
	}
	db.detach(e)
}

// Undo copies the previous bytes of a small block into the unit's arena. This needs no allocation and no
// second look into the table. Of a larger block undo keeps the block itself, and a copy is changed.
const (
	maxSavedBlock = 32 << 10
	maxSavedArena = 1 << 28 // beyond it undo keeps small blocks, too
)

// change prepares e for a change within its block. It records the touch and, under undo, the block's
// previous bytes. The caller must change the returned entry, which may be another block.
func (db *DB) change(e entry) entry { return db.changeBlock(e, true) }

// changeBlock is change. If most of the value will stay, as edited says, its row may be stored as a patch.
func (db *DB) changeBlock(e entry, edited bool) entry {
	m, ks := entryMeta(e), db.ks
	edited = edited && len(entryValue(e)) >= minPatched
	if *m&flagOwned != 0 {
		*m |= flagDirty // the entry's first touch in this unit restores it
		db.modified(entryKey(e))
		return e
	}
	if *m&flagDirty == 0 {
		ks.unit.bytes += headerBytes + entryKeyLen(e) + len(entryValue(e))
	}
	if !ks.unit.undo {
		if db.touchEntry(entryKey(e), e, false); edited {
			db.keepHeaderBase(e)
		}
		*m |= flagDirty
		return e
	}
	if block := entryBlock(e); len(block) <= maxSavedBlock && len(ks.undo) < maxSavedArena {
		ks.record(touch{kind: touchEntry, db: uint8(db.id), name: ks.save(entryKey(e)), prev: ks.saveUndo(block)})
		if edited {
			db.keepHeaderBase(e)
		}
		*m |= flagDirty
		ks.own(e)
		return e
	}
	db.touchEntry(entryKey(e), e, false)
	c := db.blocks.entryOf(entryBlock(e))
	*entryMeta(c) |= flagDirty | flagOwned
	db.swapBlock(e, c)
	return c
}

// partHeader is the length of the header before the bytes that changePart saves: the entry's meta word, the
// value's length and the offset of the bytes.
const partHeader = 12

// changePart is change for a string of which only the bytes from <= i < to will change; it may also grow.
// Of a large block, undo saves only these bytes.
func (db *DB) changePart(e entry, from, to int) entry {
	ks, v := db.ks, entryValue(e)
	if !ks.unit.undo || entryHas(e, flagOwned) || len(v) <= maxSavedBlock {
		return db.change(e)
	}
	from, to = min(from, len(v)), min(to, len(v))
	at := len(ks.undo)
	ks.undo = binary.LittleEndian.AppendUint32(ks.undo, *entryMeta(e))
	ks.undo = binary.LittleEndian.AppendUint32(ks.undo, uint32(len(v)))
	ks.undo = binary.LittleEndian.AppendUint32(ks.undo, uint32(from))
	ks.undo = append(ks.undo, v[from:to]...)
	if !entryHas(e, flagDirty) {
		ks.unit.bytes += headerBytes + entryKeyLen(e) + len(v)
	}
	ks.record(touch{kind: touchEntry, part: true, db: uint8(db.id), name: ks.save(entryKey(e)), prev: ks.undoFrom(at)})
	*entryMeta(e) |= flagDirty
	return e
}

// restorePart undoes the changes that followed a changePart.
func (db *DB) restorePart(key, saved []byte) {
	meta, n := binary.LittleEndian.Uint32(saved), int(binary.LittleEndian.Uint32(saved[4:]))
	e := db.resize(db.dict.Find(key), KindRaw, n, n)
	copy(entryValue(e)[binary.LittleEndian.Uint32(saved[8:]):], saved[partHeader:])
	*entryMeta(e) = *entryMeta(e)&^(flagDirty|flagGrown) | meta&(flagDirty|flagGrown)
}

// swapBlock replaces the block e by c, which has the same key. The mark, the expiry heap and the memory count follow.
func (db *DB) swapBlock(e, c entry) {
	if old := db.dict.Replace(entryKey(c), c); old != e {
		panic("engine: swapBlock of an entry that is not in its table")
	}
	db.blocks.retire(e)
	revive(c)
	*entryBlockWord(c) |= *entryBlockWord(e) & blockMarked
	db.account(e, -1)
	db.account(c, 1)
	db.ks.unit.held += db.ks.replaced(e, c)
	if entryKind(e) == kindHashTimed {
		db.timedHashes.replaced(e, c)
	}
	switch had, has := entryHas(e, flagTTL), entryHas(c, flagTTL); {
	case had && has:
		setEntryHeapIndex(c, entryHeapIndex(e))
		db.heap(c).moved(c)
	case had:
		db.heap(e).remove(e)
	case has:
		db.heap(c).add(c)
	}
}

// resize gives e's value the given kind and vlen bytes, and keeps the first keep bytes. e must come from
// change. The returned entry may be another block.
func (db *DB) resize(e entry, kind Kind, vlen, keep int) entry {
	off, grown := entryValueOffset(e), vlen-len(entryValue(e))
	db.ks.unit.bytes += max(0, grown)
	size := off + vlen + kind.trailer()
	if entryKind(e).trailer() == kind.trailer() && (grown == 0 || blockSize(size-grown) == blockSize(size)) {
		setEntryKind(e, kind)
		*word(e, 8) = uint32(vlen)
		return e
	}
	c := db.blocks.copied(unsafe.Slice((*byte)(e), off+keep), size)
	setEntryKind(c, kind)
	*word(c, 8) = uint32(vlen)
	db.swapBlock(e, c)
	return c
}

// setExpire sets e's expiry in unix ms, or removes it if at is 0. e must come from change. The returned
// entry may be another block.
func (db *DB) setExpire(e entry, at int64) entry {
	if entryHas(e, flagTTL) && at != 0 {
		setEntryExpire(e, at)
		db.heap(e).moved(e)
		return e
	}
	if at == 0 && !entryHas(e, flagTTL) {
		return e
	}
	flags := *entryMeta(e) & flagMask &^ flagTTL
	if at != 0 {
		flags |= flagTTL
	}
	v := entryValue(e)
	c := db.blocks.newEntry(entryKind(e), flags, entryKey(e), len(v))
	setEntryAccess(c, entryAccess(e))
	if at != 0 {
		setEntryExpire(c, at)
	}
	copy(entryValue(c), v)
	db.swapBlock(e, c)
	return c
}

// restore undoes one touchEntry: old becomes the entry of key again. If old is nil, the key is removed.
func (db *DB) restore(key []byte, old entry) {
	if e := db.dict.Find(key); e != nil {
		db.detach(e)
	}
	if old != nil {
		db.attach(old)
		if entryKind(old).big() {
			db.ks.objects.at(entryObject(old)).owner = uint8(db.id)
		}
	}
}

// bigEntry makes an entry of a big kind that refers to object obj.
func (b *blocks) bigEntry(kind Kind, flags uint32, key []byte, obj uint32) entry {
	e := b.newEntry(kind, flags, key, 4)
	binary.LittleEndian.PutUint32(entryValue(e), obj)
	return e
}

// modified records that the object of key was changed, for WATCH, blocked clients and tracking.
func (db *DB) modified(key []byte) {
	db.ks.record(touch{kind: touchModified, db: uint8(db.id), name: db.ks.save(key)})
}

// aside records a change of key's object that WATCH, blocked clients and tracking do not see. Readers still
// wait for its commit.
func (db *DB) aside(key []byte) {
	db.ks.record(touch{kind: touchAside, db: uint8(db.id), name: db.ks.save(key)})
}

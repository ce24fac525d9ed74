package engine

import (
	"encoding/binary"
	"strconv"

	"github.com/evald/evald/engine/decimal"
	"github.com/evald/evald/internal/digits"
)

// WrongType is the error of an operation on a key that holds another type.
type WrongType struct{}

func (WrongType) Error() string {
	return "WRONGTYPE Operation against a key holding the wrong kind of value"
}

// ErrWrongType is returned by every typed lookup.
var ErrWrongType error = WrongType{}

// intBytes is the size of an integer-encoded value.
const intBytes = 8

// String returns the value of a string key for reading. The bytes lie in the keyspace or, for integers, in
// scratch. They are valid until the next mutation. ok is false if the key does not exist.
func (db *DB) String(key, scratch []byte) (v []byte, ok bool, err error) {
	e := db.findRead(key)
	if e == nil {
		return nil, false, nil
	}
	v, err = db.ks.stringValue(e, scratch)
	return v, err == nil, err
}

// StringForUpdate is String for a command that is about to change the key. It counts neither a hit nor a miss.
func (db *DB) StringForUpdate(key, scratch []byte) (v []byte, ok bool, err error) {
	e := db.findWrite(key)
	if e == nil {
		return nil, false, nil
	}
	v, err = db.ks.stringValue(e, scratch)
	return v, err == nil, err
}

func (ks *Keyspace) stringValue(e entry, scratch []byte) ([]byte, error) {
	switch entryKind(e) {
	case kindLongString:
		return ks.longString(e).b, nil
	case KindRaw:
		return entryValue(e), nil
	case KindInt:
		return digits.AppendInt(scratch[:0], int64(binary.LittleEndian.Uint64(entryValue(e)))), nil
	}
	return nil, ErrWrongType
}

// TTL modes of SetString.
const (
	NoTTL   int64 = 0
	KeepTTL int64 = -1
)

// SetString makes key the string val, whatever key held before. expire is unix ms, NoTTL or KeepTTL. val
// may lie in the keyspace only if it belongs to another key. The caller sends the events.
func (db *DB) SetString(key, val []byte, expire int64) {
	if n, ok := decimal.ParseInt(val); ok {
		db.setInt(key, n, expire)
		return
	}
	db.setText(key, val, expire)
}

// SetRaw replaces the bytes of a string and keeps the expiry. It stores val as text even if it is an
// integer. Bitmaps and HyperLogLogs use it. The key is made if absent.
func (db *DB) SetRaw(key, val []byte) {
	if len(val) > maxInlineString {
		if e := db.find(key); e != nil && entryKind(e) == kindLongString && db.ks.longString(e).length() == len(val) {
			db.patchDifferences(key, e, val)
			return
		}
	}
	*entryMeta(db.setText(key, val, KeepTTL)) |= flagGrown
}

// ReplaceRaw is SetRaw for a new value: the key may hold any type, and loses its expiry.
func (db *DB) ReplaceRaw(key, val []byte) { *entryMeta(db.setText(key, val, NoTTL)) |= flagGrown }

// SetText is SetString that keeps val as text even if it is an integer, as INCRBYFLOAT does.
func (db *DB) SetText(key, val []byte, expire int64) { db.setText(key, val, expire) }

func (db *DB) setText(key, val []byte, expire int64) entry {
	if db.ks.pages(len(val)) {
		return db.setLong(key, val, expire)
	}
	e := db.overwrite(key, KindRaw, len(val), expire)
	copy(entryValue(e), val)
	return e
}

// SetInt makes key the integer n.
func (db *DB) SetInt(key []byte, n, expire int64) { db.setInt(key, n, expire) }

func (db *DB) setInt(key []byte, n, expire int64) {
	e := db.overwrite(key, KindInt, intBytes, expire)
	binary.LittleEndian.PutUint64(entryValue(e), uint64(n))
}

// overwrite gives key a value of vlen bytes, which the caller fills. It reuses the entry's block if it can.
func (db *DB) overwrite(key []byte, kind Kind, vlen int, expire int64) entry {
	e, expire := db.findOverwritten(key, expire)
	if e == nil {
		return db.create(key, kind, vlen, max(expire, 0))
	}
	return db.reuse(e, kind, vlen, expire)
}

// findOverwritten returns the entry of a key that is about to become a string, and the expiry to give it. It removes a
// big collection, and then returns nil as for an absent key.
func (db *DB) findOverwritten(key []byte, expire int64) (entry, int64) {
	db.ks.stats.Dirty++
	e := db.find(key)
	if e == nil {
		return nil, expire
	}
	if k := entryKind(e); k.big() && k != kindLongString {
		if expire == KeepTTL {
			expire = entryExpire(e)
		}
		db.remove(key, e)
		return nil, expire
	}
	db.ks.access.touch(db.ks, e)
	return e, expire
}

// reuse is overwrite for an existing entry. For a big kind the caller sets the object.
func (db *DB) reuse(e entry, kind Kind, vlen int, expire int64) entry {
	if db.ks.unit.undo && !entryHas(e, flagOwned) && len(entryValue(e)) > maxSavedBlock {
		return db.replace(e, kind, vlen, expire)
	}
	e = db.changeBlock(e, entryKind(e) == KindRaw && entryHas(e, flagGrown)) // such as a HyperLogLog; other values are replaced whole
	if entryKind(e) == kindLongString {
		db.ks.dropString(entryObject(e))
	} else if entryKind(e) == kindHashTimed { // the place of its trailer depends on its length
		e = db.resize(e, kind, 0, 0)
	}
	*entryMeta(e) &^= flagGrown
	if expire != KeepTTL && expire != entryExpire(e) {
		if entryHas(e, flagTTL) != (expire != NoTTL) { // another block: drop the old value, so that it is not copied
			before := entrySize(e)
			db.account(e, -1)
			*word(e, 8) = 0
			db.account(e, 1)
			db.ks.unit.held += entrySize(e) - before
		}
		e = db.setExpire(e, expire)
	}
	return db.resize(e, kind, vlen, 0)
}

// replace is overwrite for a large block. Undo keeps the old block, and a new one takes its place.
func (db *DB) replace(e entry, kind Kind, vlen int, expire int64) entry {
	if expire == KeepTTL {
		expire = entryExpire(e)
	}
	flags := uint32(flagDirty | flagOwned)
	if expire != NoTTL {
		flags |= flagTTL
	}
	key := entryKey(e)
	db.touchEntry(key, e, false)
	db.ks.unit.bytes += headerBytes + len(key) + vlen
	c := db.blocks.newEntry(kind, flags, key, vlen)
	setEntryAccess(c, entryAccess(e))
	if expire != NoTTL {
		setEntryExpire(c, expire)
	}
	db.swapBlock(e, c)
	return c
}

// create inserts a new entry for key, which is absent.
func (db *DB) create(key []byte, kind Kind, vlen int, expire int64) entry {
	flags := uint32(0)
	if expire != 0 {
		flags = flagTTL
	}
	e := db.blocks.newEntry(kind, flags, key, vlen)
	if expire != 0 {
		setEntryExpire(e, expire)
	}
	db.insert(e)
	db.Notify(EventNew, "new", key)
	return e
}

// GrowString makes the string of key at least n bytes long and returns its bytes. It keeps expiry and
// content, and adds zeros. The caller may change the bytes from <= i < to in place during this command. The
// key is made if absent. It must not hold another type.
func (db *DB) GrowString(key []byte, n, from, to int) []byte {
	db.ks.stats.Dirty++
	e := db.find(key)
	if e != nil {
		db.ks.access.touch(db.ks, e)
	}
	if db.ks.pages(n) || e != nil && entryKind(e) == kindLongString {
		return db.growLong(key, e, n, from, to)
	}
	if e == nil {
		e = db.create(key, KindRaw, n, NoTTL)
		*entryMeta(e) |= flagGrown
		return entryValue(e)
	}
	e = db.changePart(e, from, to)
	if entryKind(e) == KindInt {
		e = db.intToText(e, n)
	} else if old := len(entryValue(e)); old < n {
		e = db.resize(e, KindRaw, n, old)
		clear(entryValue(e)[old:])
	}
	*entryMeta(e) |= flagGrown
	return entryValue(e)
}

// Unshare makes a string raw if the key exists, as Redis does before it looks whether a bit changes. The
// value stays the same, so WATCH, blocked clients and tracking do not see the change.
func (db *DB) Unshare(key []byte) {
	e := db.find(key)
	if e == nil || entryHas(e, flagGrown) {
		return
	}
	if !entryHas(e, flagOwned) {
		e = db.changePart(e, 0, 0)
		db.ks.turn.touches.At(db.ks.turn.touches.Len() - 1).mute = true
	}
	if entryKind(e) == KindInt {
		e = db.intToText(e, 0)
	}
	*entryMeta(e) |= flagDirty | flagGrown
}

// intToText turns the integer of e into text and adds zeros up to n bytes. e must come from change.
func (db *DB) intToText(e entry, n int) entry {
	var buf [20]byte
	text := strconv.AppendInt(buf[:0], int64(binary.LittleEndian.Uint64(entryValue(e))), 10)
	e = db.resize(e, KindRaw, max(n, len(text)), 0)
	v := entryValue(e)
	clear(v[copy(v, text):])
	return e
}

// StringInt returns the integer that a string key holds, or 0 if the key is absent. ok is false if the text
// is not an integer in range.
func (db *DB) StringInt(key []byte) (n int64, ok bool, err error) {
	e := db.findWrite(key)
	if e == nil {
		return 0, true, nil
	}
	switch entryKind(e) {
	case KindInt:
		return int64(binary.LittleEndian.Uint64(entryValue(e))), true, nil
	case KindRaw:
		n, ok = decimal.ParseInt(entryValue(e))
		return n, ok, nil
	case kindLongString:
		return 0, false, nil
	}
	return 0, false, ErrWrongType
}

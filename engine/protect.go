package engine

// This file decides which keys eviction must leave alone, and counts them. A key is protected by the prefix of its name, or by a mark. That
// is a flag of its entry and its header row, so it costs no memory and lasts until the key is removed.

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine/storeformat"
)

// prefixSet matches names against a few prefixes.
type prefixSet struct {
	list    []string
	byFirst [256][]string // the list, by first byte
}

func (p *prefixSet) matches(key []byte) bool {
	if len(key) == 0 {
		return false
	}
	for _, prefix := range p.byFirst[key[0]] {
		if len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}

// tally counts entries.
type tally struct {
	keys, volatile int
	bytes          int64 // without their objects
}

func (t *tally) add(e entry, sign int) {
	t.keys += sign
	t.bytes += int64(sign * entrySize(e))
	if entryHas(e, flagTTL) {
		t.volatile += sign
	}
}

func entryMarked(e entry) bool { return *entryBlockWord(e)&blockMarked != 0 }

// marked reports whether e is protected whatever its name.
func (db *DB) marked(e entry) bool { return entryMarked(e) || db.pins.has(entryKey(e)) }

func (db *DB) protects(e entry) bool {
	return db.marked(e) || db.ks.prefixes.matches(entryKey(e)) && db.id != hiddenID
}

// mayProtect returns false if there is nothing that could protect e. It is inlined.
func (db *DB) mayProtect(e entry) bool {
	return entryMarked(e) || len(db.pins.names) > 0 || len(db.ks.prefixes.list) > 0
}

// account adds e to the database's memory counts (sign 1) or takes it out of them (sign -1).
func (db *DB) account(e entry, sign int) {
	size := int64(sign * entrySize(e))
	db.used += size
	if db.id == hiddenID {
		db.ks.queueOf(entryKey(e)).account(e, sign)
	}
	if db.mayProtect(e) && db.protects(e) {
		db.protected.add(e, sign)
	}
	if db.ks.shard != nil {
		db.countSlot(e, sign)
	}
}

// classifyObject records whether the object of e, if it has one, belongs to a protected key.
func (db *DB) classifyObject(e entry) {
	switch {
	case !entryKind(e).big():
	case db.protects(e):
		db.ks.objects.protected[entryObject(e)] = struct{}{}
	default:
		delete(db.ks.objects.protected, entryObject(e))
	}
}

// recountProtected visits every key. It also renews the counts by slot, which depend on protection.
func (db *DB) recountProtected() {
	db.protected, db.slots = tally{}, slotCounts{}
	db.dict.All(func(e entry) bool {
		if db.protects(e) {
			db.protected.add(e, 1)
		}
		if db.ks.shard != nil {
			db.countSlot(e, 1)
		}
		db.classifyObject(e)
		return true
	})
}

// ProtectPrefixes protects the keys that begin with one of the prefixes, none of which may be empty, from eviction.
// It replaces the previous list. A change takes time in proportion to the number of keys.
func (ks *Keyspace) ProtectPrefixes(prefixes []string) {
	if slices.Equal(prefixes, ks.prefixes.list) {
		return
	}
	ks.prefixes = prefixSet{list: slices.Clone(prefixes)}
	for _, prefix := range prefixes {
		ks.prefixes.byFirst[prefix[0]] = append(ks.prefixes.byFirst[prefix[0]], prefix)
	}
	for _, db := range ks.dbs {
		db.recountProtected()
	}
}

// Protected returns the number of keys that eviction leaves alone, and their part of UsedMemory.
func (ks *Keyspace) Protected() (keys int, size int64) {
	for _, db := range ks.dbs {
		keys += db.protected.keys
		size += db.protected.bytes + db.pins.bytes
	}
	for i := range ks.objects.protected {
		if o := ks.objects.at(i); !o.gone {
			size += o.memory()
		}
	}
	return keys, size
}

// Protect keeps key from being evicted until it is removed. The key must exist and the running unit must have changed it, so that the
// permission checks of that write cover the mark too. Otherwise ok says whether a prefix protects the key. searched is the number of
// touches that Protect looked at.
func (db *DB) Protect(key []byte) (ok bool, searched int) {
	ks := db.ks
	for i := ks.turn.touches.Len() - 1; i >= ks.unit.first && !ok; i-- {
		t := ks.turn.touches.At(i)
		ok = (t.kind == touchEntry || t.kind == touchModified) && t.db == uint8(db.id) && bytes.Equal(ks.span(t.name), key)
		searched++
	}
	e := db.dict.Find(key)
	if !ok || e == nil {
		return ks.prefixes.matches(key), searched
	}
	if ks.storesMarks() || !ks.prefixes.matches(key) { // a pin costs a row
		db.changeMark(e, true)
	}
	return true, searched
}

func (ks *Keyspace) storesMarks() bool { return ks.localFormat() >= storeformat.V14 }

// changeMark marks or unmarks e as part of the running unit. The value stays, so WATCH, triggers, views and the change feed see nothing.
func (db *DB) changeMark(e entry, marked bool) {
	ks, key := db.ks, entryKey(e)
	if !ks.storesMarks() {
		db.changePin(key, marked)
		return
	}
	db.changePin(key, false)
	if entryMarked(e) == marked {
		return
	}
	clean := !entryHas(e, flagDirty)
	ks.record(touch{kind: touchMark, db: uint8(db.id), had: !marked, made: clean, name: ks.save(key)})
	if clean {
		ks.unit.bytes += headerBytes + len(key) + len(entryValue(e))
	}
	*entryMeta(e) |= flagDirty
	ks.wantFormat = max(ks.wantFormat, storeformat.V14)
	db.setMark(e, marked)
}

func (db *DB) undoMark(t *touch) {
	e := db.dict.Find(db.ks.span(t.name))
	if t.made {
		*entryMeta(e) &^= flagDirty
	}
	db.setMark(e, t.had)
}

// setMark changes the mark of an entry that is in the table.
func (db *DB) setMark(e entry, marked bool) {
	if entryMarked(e) != marked {
		db.account(e, -1)
		*entryBlockWord(e) ^= blockMarked
		db.account(e, 1)
		db.classifyObject(e)
	}
}

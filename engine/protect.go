package engine

// This file decides which keys eviction must leave alone, and counts them. A key is protected by the prefix of its
// name, or by a pin, which lasts until the key is removed.
//
// A pin is a state row rather than a flag in the key's header: releases that do not know pins store, copy and replicate
// such rows without reading them. If one of them removes a pinned key, the pin stays until the name is removed again.

import (
	"bytes"
	"errors"
	"slices"
)

// pinRow begins the row of a pin. The database id and the key follow; the value is empty.
const pinRow = "!pin"

// pinOverhead is about what a pin takes in its map, without the name.
const pinOverhead = 40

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

// pinSet holds the pinned names of one database.
type pinSet struct {
	names map[string]struct{}
	bytes int64
}

func (p *pinSet) has(key []byte) bool {
	if len(p.names) == 0 {
		return false
	}
	_, ok := p.names[string(key)]
	return ok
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

func (db *DB) protects(key []byte) bool {
	return db.ks.prefixes.matches(key) && db.id != hiddenID || db.pins.has(key)
}

// account adds e to the database's memory counts (sign 1) or takes it out of them (sign -1).
func (db *DB) account(e entry, sign int) {
	size := int64(sign * entrySize(e))
	db.used += size
	if db.id == hiddenID {
		db.ks.queueOf(entryKey(e)).account(e, sign)
	}
	if db.protects(entryKey(e)) {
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
	case db.protects(entryKey(e)):
		db.ks.objects.protected[entryObject(e)] = struct{}{}
	default:
		delete(db.ks.objects.protected, entryObject(e))
	}
}

// recountProtected visits every key. It also renews the counts by slot, which depend on protection.
func (db *DB) recountProtected() {
	db.protected, db.slots = tally{}, slotCounts{}
	db.dict.All(func(e entry) bool {
		if db.protects(entryKey(e)) {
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

// Protect keeps key from being evicted until it is removed. Unless a prefix protects it anyway, the key must exist and
// the running unit must have changed it: so the checks of that write, and its conflicts with other units, cover the
// pin too. searched is the number of touches that Protect looked at.
func (db *DB) Protect(key []byte) (ok bool, searched int) {
	ks := db.ks
	if ks.prefixes.matches(key) {
		return true, 0
	}
	for i := ks.turn.touches.Len() - 1; i >= ks.unit.first && !ok; i-- {
		t := ks.turn.touches.At(i)
		ok = (t.kind == touchEntry || t.kind == touchModified) && t.db == uint8(db.id) && bytes.Equal(ks.span(t.name), key)
		searched++
	}
	e := db.dict.Find(key)
	if !ok || e == nil {
		return false, searched
	}
	// A pin costs a row, and Evict pins what Keep claims. But those late pins exceed maxmemory, so an evicting server pins now.
	if !db.pins.has(key) && (ks.Evicting || !ks.keeps(db, e)) {
		db.changePin(key, true)
	}
	return true, searched
}

func (ks *Keyspace) keeps(db *DB, e entry) bool { return ks.Keep != nil && ks.Keep(Victim{db, e}) }

// changePin is setPin with a touch.
func (db *DB) changePin(key []byte, pinned bool) {
	if db.pins.has(key) == pinned {
		return
	}
	db.ks.record(touch{kind: touchPin, db: uint8(db.id), had: !pinned, name: db.ks.save(key)})
	db.ks.unit.bytes += len(pinRow) + 1 + len(key)
	db.setPin(key, pinned)
}

// setPin pins or unpins a name, whether or not the key exists: rows arrive in either order.
func (db *DB) setPin(key []byte, pinned bool) {
	p := &db.pins
	if p.has(key) == pinned {
		return
	}
	e := db.dict.Find(key)
	if e != nil {
		db.account(e, -1)
	}
	if pinned {
		if p.names == nil {
			p.names = map[string]struct{}{}
		}
		p.names[string(key)] = struct{}{}
		p.bytes += int64(len(key)) + pinOverhead
	} else {
		delete(p.names, string(key))
		p.bytes -= int64(len(key)) + pinOverhead
	}
	if e != nil {
		db.account(e, 1)
	}
	if e != nil && entryKind(e).big() && db.hasObject(e) {
		db.classifyObject(e)
	}
}

// unpinAll removes the pins one by one, because followers of older releases refuse a range delete of state rows.
func (db *DB) unpinAll() {
	for name := range db.pins.names {
		db.changePin([]byte(name), false)
	}
	db.pins.names = nil // a map does not shrink
}

func pinKey(dst []byte, db int, key []byte) []byte {
	return append(append(append(dst, pinRow...), byte(db)), key...)
}

// applyPin takes a state row that was set or deleted. It ignores those that are not pins, which belong to the store.
func (ks *Keyspace) applyPin(row []byte, pinned bool) error {
	name, ok := bytes.CutPrefix(row, []byte(pinRow))
	if !ok {
		return nil
	}
	if len(name) == 0 || int(name[0]) >= len(ks.dbs) {
		return errors.New("bad database id: was the store made with more databases?")
	}
	ks.byID[name[0]].setPin(name[1:], pinned)
	return nil
}

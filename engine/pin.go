package engine

// A pin protects a key from eviction in a store before format 14, whose header rows have no mark. It is a state row, and lasts until the
// key is removed. Only a Raft group with an older member still writes pins. RecognizeStored replaces them by marks.

import (
	"bytes"
	"errors"
)

// pinRow begins the row of a pin. The database id and the key follow; the value is empty.
const pinRow = "!pin"

// pinOverhead is about what a pin takes in its map, without the name.
const pinOverhead = 40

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

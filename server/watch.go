package server

import (
	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
)

// This file implements WATCH. A unit that changes a watched key marks the watchers' transactions as failed.

// watch is one key that one connection watches.
type watch struct {
	c       *conn
	key     string // database and key, see dbKey
	db      int
	existed bool
	unit    uint64 // the unit that began the watch; its own changes do not count
}

// watchTable finds the watches of a key.
type watchTable struct {
	ks      *engine.Keyspace
	running *running

	byKey map[string][]*watch
	buf   []byte
}

// dbKey appends the name that a key has in tables of all databases: the database's number, then the key.
func dbKey(dst []byte, db int, key []byte) []byte { return append(append(dst, byte(db)), key...) }

func (t *watchTable) watchCmd(x *command.Ctx) error {
	c := x.Client.(*conn)
	if c.flags&inMulti != 0 {
		return command.Error("ERR WATCH inside MULTI is not allowed")
	}
	for _, key := range x.Args[1:] {
		if c.flags&dirtyCAS == 0 {
			t.add(c, key)
		}
	}
	x.Reply.Status("OK")
	return nil
}

func (t *watchTable) add(c *conn, key []byte) {
	t.buf = dbKey(t.buf[:0], c.db.Index(), key)
	list := t.byKey[string(t.buf)]
	if len(c.watched) < len(list) { // an existing watch is in both: search the shorter
		list = c.watched
	}
	for _, w := range list {
		if w.c == c && w.key == string(t.buf) {
			return
		}
	}
	w := &watch{c: c, key: string(t.buf), db: c.db.Index(), unit: t.running.units}
	// Has deletes the key if it has expired. Otherwise the deletion would look like a change later.
	w.existed = c.db.Has(key)
	t.byKey[w.key] = append(t.byKey[w.key], w)
	c.watched = append(c.watched, w)
	c.names += nameSize(len(w.key))
}

func (t *watchTable) unwatchCmd(x *command.Ctx) error {
	c := x.Client.(*conn)
	t.unwatch(c)
	c.flags &^= dirtyCAS
	x.Reply.Status("OK")
	return nil
}

func (t *watchTable) unwatch(c *conn) {
	for _, w := range c.watched {
		list := t.byKey[w.key]
		for i, o := range list {
			if o == w {
				list = append(list[:i], list[i+1:]...)
				break
			}
		}
		if len(list) == 0 {
			delete(t.byKey, w.key)
		} else {
			t.byKey[w.key] = list
		}
		c.names -= nameSize(len(w.key))
	}
	c.watched = nil
}

// changed makes EXEC fail for the clients that watch key.
func (t *watchTable) changed(db int, key []byte) {
	if len(t.byKey) == 0 {
		return
	}
	t.buf = dbKey(t.buf[:0], db, key)
	for _, w := range t.byKey[string(t.buf)] {
		if w.unit != t.running.units {
			w.c.flags |= dirtyCAS
		}
	}
}

// flushed makes EXEC fail for the clients that watch a key of a database that was changed as a whole, if
// the key existed before or exists now.
func (t *watchTable) flushed(db int) {
	for _, list := range t.byKey {
		for _, w := range list {
			if w.db == db && (w.existed || t.ks.DB(db).Alive([]byte(w.key[1:]))) {
				w.c.flags |= dirtyCAS
			}
		}
	}
}

// expired reports whether a key has expired since the client began to watch it.
func (t *watchTable) expired(c *conn) bool {
	for _, w := range c.watched {
		alive := t.ks.DB(w.db).Has([]byte(w.key[1:])) // also of a key that did not exist: EXEC depends on it
		if w.existed && !alive {
			return true
		}
	}
	return false
}

package server

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/session"
)

// This file implements WATCH. A unit that changes a watched key marks the watchers' transactions as failed.

// watchTable finds the watches of a key.
type watchTable struct {
	ks      *engine.Keyspace
	running *running

	byKey map[string][]*session.Watch
	buf   []byte
}

// dbKey appends the name that a key has in tables of all databases: the database's number, then the key.
func dbKey(dst []byte, db int, key []byte) []byte { return append(append(dst, byte(db)), key...) }

func (t *watchTable) watchCmd(x *command.Ctx) error {
	c := x.Client.(*conn)
	if c.Tx.Open {
		return command.Error("ERR WATCH inside MULTI is not allowed")
	}
	for _, key := range x.Args[1:] {
		if !c.Tx.Conflict {
			t.add(c, key)
		}
	}
	x.Reply.Status("OK")
	return nil
}

func (t *watchTable) add(c *conn, key []byte) {
	t.buf = dbKey(t.buf[:0], c.DB.Index(), key)
	list := t.byKey[string(t.buf)]
	if len(c.Watched) < len(list) { // an existing watch is in both: search the shorter
		list = c.Watched
	}
	for _, w := range list {
		if w.Session == &c.Session && w.Key == string(t.buf) {
			return
		}
	}
	w := &session.Watch{Session: &c.Session, Key: string(t.buf), DB: c.DB.Index(), Unit: t.running.units}
	// Has deletes the key if it has expired. Otherwise the deletion would look like a change later.
	w.Existed = c.DB.Has(key)
	t.byKey[w.Key] = append(t.byKey[w.Key], w)
	c.Watched = append(c.Watched, w)
	c.usage.names += nameSize(len(w.Key))
}

func (t *watchTable) unwatchCmd(x *command.Ctx) error {
	c := x.Client.(*conn)
	t.unwatch(c)
	c.Tx.Conflict = false
	x.Reply.Status("OK")
	return nil
}

func (t *watchTable) unwatch(c *conn) {
	for _, w := range c.Watched {
		list := t.byKey[w.Key]
		for i, o := range list {
			if o == w {
				list = append(list[:i], list[i+1:]...)
				break
			}
		}
		if len(list) == 0 {
			delete(t.byKey, w.Key)
		} else {
			t.byKey[w.Key] = list
		}
		c.usage.names -= nameSize(len(w.Key))
	}
	c.Watched = nil
}

// changed makes EXEC fail for the clients that watch key.
func (t *watchTable) changed(db int, key []byte) {
	if len(t.byKey) == 0 {
		return
	}
	t.buf = dbKey(t.buf[:0], db, key)
	for _, w := range t.byKey[string(t.buf)] {
		if w.Unit != t.running.units {
			w.Session.Tx.Conflict = true
		}
	}
}

// flushed makes EXEC fail for the clients that watch a key of a database that was changed as a whole, if
// the key existed before or exists now.
func (t *watchTable) flushed(db int) {
	for _, list := range t.byKey {
		for _, w := range list {
			if w.DB == db && (w.Existed || t.ks.DB(db).Alive([]byte(w.Key[1:]))) {
				w.Session.Tx.Conflict = true
			}
		}
	}
}

// expired reports whether a key has expired since the client began to watch it.
func (t *watchTable) expired(c *conn) bool {
	for _, w := range c.Watched {
		alive := t.ks.DB(w.DB).Has([]byte(w.Key[1:])) // also of a key that did not exist: EXEC depends on it
		if w.Existed && !alive {
			return true
		}
	}
	return false
}

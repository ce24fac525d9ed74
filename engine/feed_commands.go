package engine

// Commands that stand for the changes of several keys.

import (
	"bytes"
	"slices"
)

// NoteEffects tells feeds that running the commands in db repeats the unit's touches from first on: all, or those of the keys that only
// accepts. It keeps commands. Without any, a replica needs none of these changes.
func (db *DB) NoteEffects(commands [][][]byte, first int, only func(db *DB, key []byte) bool) {
	ks, n := db.ks, &notedCommand{commands: commands}
	for i := ks.unit.first + first; i < ks.turn.touches.Len(); i++ {
		switch t := ks.turn.touches.At(i); {
		case t.kind != touchEntry && t.kind != touchModified || t.db == hiddenID || t.expiry:
		case only != nil && !only(ks.byID[t.db], ks.span(t.name)):
		case t.db != uint8(db.id):
			return
		default:
			n.touched = append(n.touched, bytes.Clone(ks.span(t.name)))
			ks.Hold(len(ks.span(t.name)))
		}
	}
	if len(n.touched) == 0 {
		return
	}
	if !slices.ContainsFunc(n.touched, func(key []byte) bool { return !bytes.Equal(key, n.touched[0]) }) {
		n.key, n.touches, n.touched = n.touched[0], len(n.touched), nil
	}
	db.note(n)
}

// joinNotes handles a unit in which a noted command has changed several keys. Their commands depend on each other's order, so
// either all of them stand for the changes, or none that involves such a key.
func (f *Feed) joinNotes(notes []*touch) {
	if len(f.Swaps)+len(f.Flushed) > 0 {
		return
	}
	db, explained := f.ks.byID[notes[0].db], map[string]int{}
	var commands [][][]byte
	for _, t := range notes {
		n := t.undo.(*notedCommand)
		if t.db != notes[0].db {
			return
		}
		if commands = append(commands, n.commands...); n.touched == nil {
			explained[string(n.key)] += 0 // Read has counted them
		}
		for _, key := range n.touched {
			explained[string(key)]++
		}
	}
	big := false
	for key, touches := range explained {
		c, e := f.change(db, []byte(key), true), db.dict.Find([]byte(key))
		if c.unexplained != touches || c.made || e == nil {
			return
		}
		big = big || entryKind(e).big()
	}
	for i := range f.Keys {
		c := &f.Keys[i]
		if _, noted := explained[string(c.Key)]; noted && big && c.db == db {
			c.Covered, c.Commands, commands = true, commands, nil
		}
	}
}

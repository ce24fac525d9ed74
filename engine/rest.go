package engine

// Loops over many elements call Rest between two of them: the walks and mutators of the engine, and the longer loops of
// commands. No change is half done at these places. So whoever runs the unit can set it aside there (beside.go), and
// others run meanwhile.

// restAfter is how much effort passes between two calls of OnRest: some 10 to 50 us.
const (
	restAfter     = 1 << 14
	elementEffort = 64 // of an element without its bytes
)

// Rest says that the unit has dealt with one more element, of n bytes.
func (ks *Keyspace) Rest(n int) {
	if ks.effort += n + elementEffort; ks.effort >= restAfter {
		ks.rest()
	}
}

func (ks *Keyspace) rest() {
	ks.effort = 0
	hook := ks.OnRest
	if ks.unit.opened {
		hook = ks.OnRestInTriggers
	}
	if hook != nil && ks.unit.active {
		hook()
	}
}

// NotesReads reports whether the running unit remembers the keys that it reads.
func (ks *Keyspace) NotesReads() bool { return ks.unit.notes }

// NoteRead adds a key to those that the unit has read: one that it may have read before NoteReads was called.
func (db *DB) NoteRead(key []byte) { db.ks.heed(uint8(db.id), key) }

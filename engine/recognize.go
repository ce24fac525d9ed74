package engine

// Keys that lack the mark against eviction although a function has protected them: those of a store before format 14, and those that
// arrive in a format of Redis. Keyspace.Recognizer sees each of them once. It never sees a key that only plain commands have written
// since, so the name and shape of such a key do not matter.

// recognizedRow says that RecognizeStored is complete. Its value is empty.
const recognizedRow = "!recognized"

// recognizeWork bounds a step of RecognizeStored to about a millisecond. Each key counts 1, and more if its row is written again.
const recognizeWork = 4096

// recognition is the progress of RecognizeStored.
type recognition struct {
	done, stored bool // stored: the store has recognizedRow
	db           int  // id of the database
	cursor       uint64
	protected    uint64 // keys, since the start of the process
	found        bool   // scratch of looksBundled
}

func (r *recognition) restart(done bool) { r.done, r.db, r.cursor = done, 0, 0 }

// A Probe shows a key to Keyspace.Recognizer. Its methods note neither a read nor an access.
type Probe struct {
	db    *DB
	e     entry
	found *bool // if set, Protect only sets it
}

// Other returns another key of the same database. It may be absent, and then has TypeNone.
func (p Probe) Other(key []byte) Probe {
	e := p.db.dict.Find(key)
	if e != nil && p.db.idle(e) {
		e = nil
	}
	return Probe{p.db, e, p.found}
}

// Type returns the type of the value.
func (p Probe) Type() Type {
	if p.e == nil {
		return TypeNone
	}
	return entryKind(p.e).Type()
}

// Key returns the name of a key that exists.
func (p Probe) Key() []byte { return entryKey(p.e) }

// IsInteger reports whether a key that exists holds a 64-bit integer.
func (p Probe) IsInteger() bool { return entryKind(p.e) == KindInt }

// Expires reports whether a key that exists has a TTL.
func (p Probe) Expires() bool { return entryExpire(p.e) != 0 }

// Hash opens the value for reading. The result is empty unless that is a hash.
func (p Probe) Hash() Hash {
	if p.Type() != TypeHash {
		return Hash{}
	}
	return Hash{value{db: p.db, key: entryKey(p.e), e: p.e}}
}

// Protect marks the key if it exists. It can raise Conflict.
func (p Probe) Protect() {
	if p.e == nil || p.db.marked(p.e) {
		return
	}
	if p.found != nil {
		*p.found = true
		return
	}
	p.db.changeMark(p.e, true)
	r := &p.db.ks.recognition
	r.protected++
	if p.db.ks.unit.undo {
		p.db.ks.OnUndo(func() { r.protected-- })
	}
}

// Recognize shows the Recognizer a key that the running unit has taken from another server. It can raise Conflict.
func (db *DB) Recognize(key []byte) {
	if e := db.dict.Find(key); e != nil && !db.marked(e) {
		db.recognize(e)
	}
}

// recognize reports whether e is marked after the Recognizer has seen it.
func (db *DB) recognize(e entry) bool {
	if db.ks.Recognizer != nil {
		db.ks.Recognizer(Probe{db: db, e: e})
	}
	return db.marked(e)
}

// looksBundled reports whether the Recognizer would protect a key that has no mark, if it saw e.
func (db *DB) looksBundled(e entry) bool {
	r := &db.ks.recognition
	if r.found = false; db.ks.Recognizer != nil {
		db.ks.Recognizer(Probe{db, e, &r.found})
	}
	return r.found
}

// SkipRecognition ends the pass over a keyspace whose keys have all come with their attributes.
func (ks *Keyspace) SkipRecognition() { ks.recognition.restart(true) }

// Recognized returns how many keys the Recognizer has protected.
func (ks *Keyspace) Recognized() uint64 { return ks.recognition.protected }

// Recognizing reports whether RecognizeStored has work. That waits until no member of the cluster can write keys without their marks.
func (ks *Keyspace) Recognizing() bool {
	return !ks.recognition.done && ks.storesMarks() && !ks.Following && len(ks.suspended) == 0
}

// RecognizeStored shows the Recognizer some more keys, and replaces their pins by marks. The caller surrounds it with a unit of its own.
// The end of the pass causes no commit. It is stored with the next one, and so no later than the first new key.
func (ks *Keyspace) RecognizeStored() {
	r := &ks.recognition
	var step []entry
	for keys := 0; r.db < len(ks.dbs) && keys+ks.unit.bytes/64 < recognizeWork; keys += 1 + len(step) {
		db := ks.byID[r.db]
		step = step[:0]
		r.cursor = db.dict.Scan(r.cursor, func(e entry) { step = append(step, e) })
		for _, e := range step {
			if db.marked(e) || db.recognize(e) {
				db.changeMark(e, true)
			}
		}
		if r.cursor == 0 {
			db.unpinAll() // their keys are gone
			r.db++
		}
	}
	r.done = r.db == len(ks.dbs)
}

// RestartRecognition forgets the progress that the store does not have. A leader that steps down may lose the marks of that progress.
func (ks *Keyspace) RestartRecognition() { ks.recognition.restart(ks.recognition.stored) }

func (ks *Keyspace) encodeRecognized(w RowWriter) {
	r := &ks.recognition
	if r.done && !r.stored {
		w.Set([]byte(recognizedRow), []byte{})
	} else if !r.done && r.stored {
		w.Delete([]byte(recognizedRow))
	}
	r.stored = r.done
}

func (ks *Keyspace) applyRecognized(done bool) {
	ks.recognition.stored = done
	ks.recognition.restart(done)
}

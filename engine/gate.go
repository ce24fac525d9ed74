package engine

// gate reports whether a read saw a write that is not yet durable. For a hash of every key it keeps the last
// turn that wrote the key. Two keys that share one of the 65,536 places make a reply wait for at most one
// commit too many, never too few.
type gate struct {
	places    *[gatePlaces]uint64
	all       uint64 // last turn that wrote a whole database
	rows      pendingRows
	outside   uint64 // last turn on which state outside the keyspace depends: see UseOutsideState
	last      uint64 // last turn that wrote anything
	committed uint64 // all turns up to this one are durable
	off       bool   // there is no store: nothing becomes durable, and nothing waits
}

const gatePlaces = 1 << 16

// place returns the place of the key with that keyHash.
func (g *gate) place(hash uint64) *uint64 {
	if g.places == nil {
		g.places = new([gatePlaces]uint64)
	}
	return &g.places[hash%gatePlaces]
}

// wrote notes that this turn has changed key.
func (ks *Keyspace) wrote(db uint8, key []byte) {
	if g := &ks.gate; !g.off {
		*g.place(ks.keyHash(db, key)), g.last = ks.turn.seq, ks.turn.seq
	}
}

func (g *gate) wroteAll(turn uint64) {
	if !g.off {
		g.all, g.last = turn, turn
	}
}

// read notes that the unit looked at key.
func (ks *Keyspace) read(db *DB, key []byte) {
	if ks.notesReads() {
		ks.noteRead(db, key, false)
	}
}

func (ks *Keyspace) notesReads() bool { return ks.checksReads || ks.gate.last > ks.gate.committed }

// noteRead is the work of read. found says that the last lookup in the table has found key, whose hash the table then keeps.
func (ks *Keyspace) noteRead(db *DB, key []byte, found bool) {
	note := db.dict.Note()
	hash := *note
	if !found || hash == 0 {
		hash = ks.nameHash(key)
		if found {
			*note = hash
		}
	}
	g := &ks.gate
	hash = inDB(uint8(db.id), hash)
	if ks.checksReads {
		ks.checkRead(uint8(db.id), key, hash)
	}
	if g.last <= g.committed {
		return
	}
	if t := max(*g.place(hash), g.all); t > g.committed && t > ks.unit.saw {
		ks.unit.saw = t
	}
}

// ReadAll notes that the unit read something that depends on all keys.
func (ks *Keyspace) ReadAll() {
	ks.unit.readAll = true
	if ks.checksReads {
		ks.checkReadAll()
	}
	ks.SawAll()
}

// SawAll notes that the reply tells something of all units that have ended. It says nothing of those that are suspended, and
// so does not wait for them.
func (ks *Keyspace) SawAll() {
	ks.readClock() // no key tells when such a reply changes
	ks.awaitAll()
}

func (ks *Keyspace) awaitAll() {
	if g := &ks.gate; g.last > g.committed {
		ks.unit.saw = max(ks.unit.saw, g.last)
	}
}

// UseOutsideState notes that the unit reads and may change state that is not in the keyspace, such as the Lua variables of a library.
// That state may hold whatever an earlier such unit has written or read, so the reply waits for the same turn as that one's.
func (ks *Keyspace) UseOutsideState() {
	u, g := &ks.unit, &ks.gate
	if u.outside = true; g.outside > g.committed {
		u.saw = max(u.saw, g.outside)
	}
}

// SuspendedUsesOutsideState reports whether a suspended unit has called UseOutsideState, and so may have left that state half changed.
func (ks *Keyspace) SuspendedUsesOutsideState() bool {
	for _, a := range ks.suspended {
		if a.unit.outside {
			return true
		}
	}
	return false
}

func (ks *Keyspace) changedOutsideState(o Outcome) {
	g := &ks.gate
	if g.outside = max(g.outside, o.Saw); o.Touched && !g.off {
		g.outside = ks.turn.seq
	}
}

// OpenGate switches the gate off. Without a store no reply has to wait.
func (ks *Keyspace) OpenGate() { ks.gate.off = true }

// Committed notes that every turn up to seq is durable.
func (ks *Keyspace) Committed(seq uint64) {
	g := &ks.gate
	if g.committed = max(g.committed, seq); g.rows.turns != nil {
		g.rows.forget(g.committed)
	}
}

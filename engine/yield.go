package engine

// Yield points. Every loop over many elements, in the engine and in commands, calls YieldPoint between two elements.
//
// Invariant: all data structures are consistent at a yield point. The scheduler can therefore suspend the unit there
// (conflict.go), or abandon the command with a panic and roll it back.

// yieldAfter is how much effort passes between two calls of OnRest: some 10 to 50 us.
const (
	yieldAfter    = 1 << 14
	elementEffort = 64 // of an element without its bytes
)

// YieldPoint reports that the unit has processed one more element, of n bytes. Other units may run before it returns, and it
// can raise Conflict or a Lua error.
func (ks *Keyspace) YieldPoint(n int) {
	if ks.effort += n + elementEffort; ks.effort >= yieldAfter {
		ks.yield()
	}
}

func (ks *Keyspace) yield() {
	ks.effort = 0
	hook := ks.OnRest
	if ks.unit.opened {
		hook = ks.OnRestInTriggers
	}
	if hook != nil && ks.unit.active {
		hook()
	}
}

// TracksReads reports whether the running unit has a read set.
func (ks *Keyspace) TracksReads() bool { return ks.unit.tracksReads }

// TrackRead adds a key that the unit may have read before TrackReads to its read set. It can raise Conflict.
func (db *DB) TrackRead(key []byte) {
	db.ks.checkRead(uint8(db.id), key, db.ks.keyHash(uint8(db.id), key))
}

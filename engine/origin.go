package engine

// A keyspace remembers where its data came from, so that a server which has lost its store does not empty its replicas. The text is
// that of server/internal/replication. Releases that do not know the row keep it and ignore it, so it needs no store format.

const originRow = "!origin"

// Origin returns the text, or "" if the store has none.
func (ks *Keyspace) Origin() string { return ks.origin }

// InitOrigin sets the text outside a unit. It causes no commit, but is stored with the next one, and so with the first key.
func (ks *Keyspace) InitOrigin(text string) { ks.origin = text }

// SetOrigin changes the text as part of the running unit.
func (ks *Keyspace) SetOrigin(text string) {
	if old := ks.origin; text != old {
		ks.record(touch{kind: touchShape, undo: func() { ks.origin = old }})
		ks.origin = text
	}
}

func (ks *Keyspace) encodeOrigin(w RowWriter) {
	if ks.origin != ks.storedOrigin {
		ks.storedOrigin = ks.origin
		w.Set([]byte(originRow), []byte(ks.origin))
	}
}

func (ks *Keyspace) applyOrigin(v []byte) {
	ks.origin = string(v)
	ks.storedOrigin = ks.origin
}

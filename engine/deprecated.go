package engine

// Names of earlier releases.

// IncrBy stores n, the sum that the caller has computed, and keeps the expiry.
//
// Deprecated: use SetInt with KeepTTL.
func (db *DB) IncrBy(key []byte, n int64) { db.SetInt(key, n, KeepTTL) }

// Undoable reports whether the running unit can be rolled back.
//
// Deprecated: evald no longer uses it.
func (ks *Keyspace) Undoable() bool { return ks.unit.active && ks.unit.undo }

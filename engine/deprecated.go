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

// Aside is a suspended unit.
//
// Deprecated: use Suspended.
type Aside = Suspended

// SetAside suspends the running unit.
//
// Deprecated: use Suspend.
func (ks *Keyspace) SetAside(inside bool) (a *Aside, early bool) { return ks.Suspend(inside) }

// TakeUp continues the unit that was suspended last.
//
// Deprecated: use Resume.
func (ks *Keyspace) TakeUp(a *Aside) { ks.Resume(a) }

// Apart reports whether any unit is suspended.
//
// Deprecated: use HasSuspended.
func (ks *Keyspace) Apart() bool { return ks.HasSuspended() }

// UnitApart reports whether the running unit has been suspended.
//
// Deprecated: use UnitWasSuspended.
func (ks *Keyspace) UnitApart() bool { return ks.UnitWasSuspended() }

// Rest is a yield point.
//
// Deprecated: use YieldPoint.
func (ks *Keyspace) Rest(n int) { ks.YieldPoint(n) }

// NoteReads starts the read set of the running unit.
//
// Deprecated: use TrackReads.
func (ks *Keyspace) NoteReads() { ks.TrackReads() }

// NotesReads reports whether the running unit has a read set.
//
// Deprecated: use TracksReads.
func (ks *Keyspace) NotesReads() bool { return ks.TracksReads() }

// NoteRead adds a key to the read set.
//
// Deprecated: use TrackRead.
func (db *DB) NoteRead(key []byte) { db.TrackRead(key) }

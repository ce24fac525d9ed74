// Package enginetest makes random work for a keyspace and compares keyspaces. Tests of the engine, of
// persistence and of replication share it.
package enginetest

import (
	"bytes"
	"math"
	"math/rand/v2"
	"strconv"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

// Databases is the number of databases in the keyspaces of New.
const Databases = 4

// New returns an empty keyspace with LowLimits.
func New(seed uint64) *engine.Keyspace {
	ks := engine.New(engine.Options{Databases: Databases, Random: rand.New(rand.NewPCG(seed, 1)).Uint64})
	LowLimits(&ks.Limits)
	ks.MinChunked, ks.MinBulk = 3, 3
	ks.ProtectPrefixes([]string{"key:1"})
	return ks
}

// LowLimits makes values change often between the small, medium and big layouts.
func LowLimits(l *engine.Limits) {
	l.HashMaxListpackEntries, l.HashMaxListpackValue = 2, 16
	l.SetMaxIntsetEntries, l.SetMaxListpackEntries, l.SetMaxListpackValue = 2, 3, 16
	l.ZSetMaxListpackEntries, l.ZSetMaxListpackValue = 2, 16
	l.ListMaxListpackSize = 4
	l.StreamNodeMaxEntries = 4
}

// A Workload runs random units on a keyspace. The same seed gives the same units.
type Workload struct {
	KS *engine.Keyspace
	// Now is the time of the latest turn, in unix us. It grows by random steps.
	Now int64
	// MaxUnits bounds the units of one turn, MaxOps the operations of one unit.
	MaxUnits, MaxOps int
	// KeepOthers spares databases above the first ones that the workload uses: there is no FLUSHALL.
	KeepOthers bool
	// NoFlush leaves out what changes whole databases.
	NoFlush bool
	// Prepares lets the last unit of every other turn prepare its rows. EncodeTurn must then follow each Turn at once.
	Prepares bool
	// Fault is called if something is wrong after a unit was rolled back.
	Fault func(what string)

	rng *rand.Rand
	buf []byte
}

// NewWorkload returns the workload of a seed for ks.
func NewWorkload(ks *engine.Keyspace, seed uint64) *Workload {
	return &Workload{KS: ks, Now: 1_700_000_000_000_000, MaxUnits: 3, MaxOps: 5, rng: rand.New(rand.NewPCG(seed, 2)),
		Fault: func(what string) { panic(what) }}
}

// Turn begins a turn and runs its units. The caller ends the turn with EncodeTurn.
func (w *Workload) Turn() {
	w.Now += w.rng.Int64N(200_000)
	w.KS.BeginTurn(w.Now)
	for left := 1 + w.rng.IntN(w.MaxUnits); left > 0; left-- {
		w.unit(left == 1 && w.Prepares && w.Now%2 == 0)
	}
}

func (w *Workload) unit(prepare bool) {
	undo := w.rng.IntN(3) == 0
	rollback := undo && w.rng.IntN(2) == 0
	var before [32]byte
	if rollback {
		before = w.KS.Digest()
	}
	w.KS.Begin(undo)
	for range 1 + w.rng.IntN(w.MaxOps) {
		if w.rng.IntN(8) == 0 {
			w.savepoint()
		}
		w.op()
	}
	if prepare {
		w.KS.Prepare(math.MaxInt64)
	}
	if !rollback {
		w.KS.End()
		return
	}
	w.KS.Rollback()
	if w.KS.Digest() != before {
		w.Fault("a rolled-back unit has left something behind")
	}
}

// savepoint runs some operations and then keeps them or takes them back, as a script does with a part of
// its work.
func (w *Workload) savepoint() {
	sp, before := w.KS.Savepoint(), w.KS.Digest()
	for range 1 + w.rng.IntN(3) {
		w.op()
	}
	if w.rng.IntN(2) == 0 {
		w.KS.Release(sp)
		return
	}
	w.KS.RollbackTo(sp)
	if w.KS.Digest() != before {
		w.Fault("a savepoint has not taken everything back")
	}
}

func (w *Workload) db() *engine.DB { return w.KS.DB(w.rng.IntN(Databases)) }

func (w *Workload) key() []byte { return strconv.AppendInt([]byte("key:"), w.rng.Int64N(12), 10) }

// text returns a field, member or value: small numbers, short words, now and then a long one.
func (w *Workload) text() []byte {
	switch w.rng.IntN(8) {
	case 0:
		return strconv.AppendInt(nil, int64(w.rng.Uint64())>>w.rng.UintN(64), 10)
	case 1:
		b := make([]byte, w.rng.IntN(120))
		for i := range b {
			b[i] = byte(w.rng.Uint32())
		}
		return b
	}
	return strconv.AppendInt([]byte("t"), w.rng.Int64N(20), 10)
}

func (w *Workload) op() {
	ops := [...]func(*engine.DB, []byte){
		w.setString, w.setString, w.incr, w.grow, w.hash, w.hash, w.hash, w.set, w.set, w.set, w.zset, w.zset, w.zset,
		w.list, w.list, w.list, w.stream, w.stream, w.rewrite, w.module, w.module, w.module,
		w.edit, w.edit, w.edit, w.edit,
		w.remove, w.remove, w.expire, w.expire, w.transfer, w.transfer, w.transfer, w.whole,
	}
	i, db, key := w.rng.IntN(len(ops)), w.db(), w.key()
	if w.NoFlush && i == len(ops)-1 {
		return
	}
	ops[i](db, key)
	if i%4 == 0 {
		db.Protect(key)
	}
}

func (w *Workload) when() int64 {
	switch w.rng.IntN(6) {
	case 0:
		return engine.KeepTTL
	case 1:
		return w.KS.Now() + 1 + w.rng.Int64N(2000)
	}
	return engine.NoTTL
}

func (w *Workload) setString(db *engine.DB, key []byte) {
	v := w.text()
	if w.rng.IntN(4) == 0 { // around the length at which strings get pages
		v = append(bytes.Repeat([]byte{byte(w.rng.Uint32())}, 4050+w.rng.IntN(3)*400), v...)
	}
	db.SetString(key, v, w.when())
}

// rewrite changes one string several times: random keys seldom meet the same one twice in a turn.
func (w *Workload) rewrite(db *engine.DB, key []byte) {
	ops := [...]func(*engine.DB, []byte){w.setString, w.setString, w.grow, w.grow, w.setRaw, w.expire, w.transfer}
	for range 4 {
		ops[w.rng.IntN(len(ops))](db, key)
	}
}

func (w *Workload) setRaw(db *engine.DB, key []byte) {
	if v, _, _ := db.StringForUpdate(key, w.buf); len(v) > 0 {
		v = bytes.Clone(v)
		v[w.rng.IntN(len(v))]++
		db.SetRaw(key, v)
	}
}

func (w *Workload) incr(db *engine.DB, key []byte) {
	if n, ok, err := db.StringInt(key); err == nil && ok {
		db.SetInt(key, n^int64(w.rng.IntN(100)), engine.KeepTTL)
	}
}

func (w *Workload) grow(db *engine.DB, key []byte) {
	v, _, err := db.StringForUpdate(key, w.buf)
	if err != nil {
		return
	}
	n := len(v) + w.rng.IntN(40)
	if n == 0 {
		return
	}
	if w.rng.IntN(4) == 0 {
		n += w.rng.IntN(6000)
	}
	i, part := w.rng.IntN(n), w.text()
	copy(db.GrowString(key, n, i, i+len(part))[i:], part)
}

func (w *Workload) remove(db *engine.DB, key []byte) { db.Delete(key) }

func (w *Workload) expire(db *engine.DB, key []byte) {
	switch {
	case w.rng.IntN(3) == 0:
		w.KS.ExpireDue(1 + w.rng.IntN(5))
	case db.Has(key):
		at := int64(0)
		if w.rng.IntN(4) > 0 {
			at = w.KS.Now() + 1 + w.rng.Int64N(3000)
		}
		db.SetExpire(key, at)
	}
}

func (w *Workload) transfer(db *engine.DB, key []byte) {
	if !db.Has(key) {
		return
	}
	to, dst := w.key(), w.db()
	switch w.rng.IntN(4) {
	case 3:
		payload, _ := db.Dump(key)
		v, err := w.KS.Codecs.Decode(bytes.Clone(payload))
		if err != nil {
			w.Fault("a DUMP payload does not decode: " + err.Error())
		}
		if v.Kind != rdb.Hash && v.Kind != rdb.Set { // their order differs between two runs of a seed
			dst.Delete(to)
			dst.Restore(to, v)
		}
	case 0:
		if string(key) != string(to) {
			db.Rename(key, to)
		}
	case 1:
		if dst != db && !dst.Has(key) {
			db.Move(key, dst)
		}
	case 2:
		if dst != db || string(key) != string(to) {
			db.Copy(key, dst, to)
			var original, copied engine.ValueSum
			if !db.ValueDigest(key, &original) || !dst.ValueDigest(to, &copied) || original != copied {
				w.Fault("a copy differs from its original")
			}
		}
	}
}

func (w *Workload) whole(db *engine.DB, _ []byte) {
	switch w.rng.IntN(8) {
	case 0:
		if !w.KeepOthers {
			w.KS.FlushAll()
		}
	case 1, 2:
		db.Flush()
	case 3, 4, 5:
		w.KS.Swap(db.Index(), w.rng.IntN(Databases))
	}
}

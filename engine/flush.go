package engine

import "github.com/evald/evald/engine/dict"

// flushed is the former content of an emptied database. Undo puts it back. Otherwise the end of the unit
// frees its objects.
type flushed struct {
	dict    *dict.Dict
	blocks  *blocks
	ttl     expiryHeap
	hashes  timedHashes
	used    int64
	objects []uint32
}

func (f *flushed) freeObjects(ks *Keyspace) {
	for _, i := range f.objects {
		ks.objects.remove(i)
	}
}

// Flush removes every key of the database and returns how many there were. Two range deletes remove all
// rows, unless big keys were moved between databases. Each big key that was moved here needs a range delete
// of its own; once one was moved away, every big key does.
func (db *DB) Flush() int {
	ks := db.ks
	if db.observed() {
		ks.observer.Flushing()
	}
	old := &flushed{dict: db.dict, blocks: db.blocks, ttl: db.ttl, hashes: db.timedHashes, used: db.used}
	movedOut := false
	for i := range ks.objects.slots.Len() {
		switch o := ks.objects.slots.At(i); {
		case o.v == nil || o.gone:
		case o.owner == uint8(db.id):
			old.objects = append(old.objects, uint32(i))
		case o.home.db == uint8(db.id):
			movedOut = true
		}
	}
	for _, i := range old.objects {
		if o := ks.objects.at(i); movedOut || o.home.db != uint8(db.id) {
			ks.record(touch{kind: touchRows, name: ks.save(o.home.rowPrefix(nil, o.id))})
			ks.dropChunks(o)
		}
	}
	ks.record(touch{kind: touchFlush, db: uint8(db.id), had: movedOut, undo: old})
	for _, i := range old.objects {
		ks.objects.at(i).gone = true
		ks.retime(i)
	}
	n := db.Len()
	db.empty()
	db.unpinAll()
	db.flushQueues()
	ks.stats.Dirty += uint64(n)
	return n
}

// empty forgets every entry.
func (db *DB) empty() {
	db.dict, db.blocks, db.ttl, db.used = db.ks.newDict(), &blocks{}, expiryHeap{}, 0
	db.protected, db.slots, db.timedHashes = tally{}, slotCounts{}, timedHashes{}
}

func (db *DB) restoreFlushed(f *flushed) {
	db.dict, db.blocks, db.ttl, db.timedHashes, db.used = f.dict, f.blocks, f.ttl, f.hashes, f.used
	db.recountProtected()
	if db.ks.shard != nil { // its slots may have thawed while the unit was preempted
		db.dict.All(func(e entry) bool {
			if entryHas(e, flagTTL) {
				db.ttl.moved(e)
			}
			db.timedHashes.update(e)
			return true
		})
	}
	for _, i := range f.objects {
		db.ks.objects.at(i).gone = false
		db.ks.retime(i)
	}
}

// FlushAll removes every key of every database and returns how many there were.
func (ks *Keyspace) FlushAll() int {
	ks.ReadAll() // a database may be empty only through a write that a crash or a preempted script's rollback can undo
	n := 0
	for _, db := range ks.dbs {
		if db.dict.Len() > 0 || db.observed() {
			n += db.Flush()
		} else {
			db.flushQueues()
		}
	}
	return n
}

// Swap exchanges the contents of databases a and b. No key's row changes: rows carry the database's id,
// which is exchanged too.
func (ks *Keyspace) Swap(a, b int) {
	if a == b {
		return
	}
	x, y := ks.dbs[a], ks.dbs[b]
	ks.record(touch{kind: touchSwap, db: uint8(x.id), id: uint64(y.id)})
	ks.swap(x, y)
	ks.stats.Dirty++
}

func (ks *Keyspace) swap(x, y *DB) {
	x.id, y.id = y.id, x.id
	x.dict, y.dict = y.dict, x.dict
	x.blocks, y.blocks = y.blocks, x.blocks
	x.ttl, y.ttl = y.ttl, x.ttl
	x.timedHashes, y.timedHashes = y.timedHashes, x.timedHashes
	x.used, y.used = y.used, x.used
	x.slots, y.slots = y.slots, x.slots
	x.pins, y.pins = y.pins, x.pins
	x.protected, y.protected = y.protected, x.protected
	ks.byID[x.id], ks.byID[y.id] = x, y
}

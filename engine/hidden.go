package engine

// The hidden database holds records that no command can name, such as timers. They are entries like keys, so undo,
// conflicts, rows, followers and backups serve them too. They count as used memory, but never expire, are never evicted,
// and are left out of events. hidden_copy.go passes them to files and replicas.
//
// Every record belongs to a queue, which orders its records by a time. An entry's key is the queue's prefix (class,
// database, length of the name, name) and then the record's key. Its expiry field holds the time.

import (
	"encoding/binary"

	"github.com/evald/evald/internal/fair"
)

const (
	// flagPlaced marks a record whose value is followed by its Place, u16.
	flagPlaced = flagGrown
	placeBytes = 2

	hiddenID    = RecordsDB
	queueHeader = 3

	// NoDatabase is the DB of a queue that survives FLUSHDB and FLUSHALL.
	NoDatabase = 255
)

// A Queue is a set of hidden records. Slices that its methods return are valid until the next change of any queue.
type Queue struct {
	Class byte   // chosen by the subsystem that owns the queue
	DB    int    // flushing this database empties the queue
	Name  string // at most 255 bytes

	db     *DB
	prefix string
	heap   expiryHeap
	users  *fair.Shares[*Queue] // with ClassByUser: these have the heaps
	count  int
	used   int64 // see Memory
}

// A Record is an item of a Queue.
type Record struct {
	Key, Value []byte
	Time       int64 // positive
	Place      Place
}

// A Place says with which slot a record moves between shards. The zero value means the slot of the record's own key.
type Place uint16

// Stays is the Place of a record that never moves.
const Stays Place = Slots + 1

// With returns the Place of a record that moves with key.
func With(key []byte) Place { return Place(Slot(key) + 1) }

func splitPlace(value []byte, placed bool) ([]byte, Place) {
	if n := len(value) - placeBytes; placed && n >= 0 {
		return value[:n], Place(binary.BigEndian.Uint16(value[n:]))
	}
	return value, 0
}

func recordSlot(name, value []byte, placed bool) int {
	switch _, place := splitPlace(value, placed); {
	case place == 0:
		return int(Slot(name[queuePrefixLen(name):]))
	case place < Stays:
		return int(place) - 1
	}
	return noSlot
}

type queueTable struct {
	byPrefix map[string]*Queue
	all      []*Queue
	last     *Queue
	key      []byte // scratch
}

// makeDatabases gives an empty keyspace n databases and the hidden one.
func (ks *Keyspace) makeDatabases(n int) {
	hidden := ks.byID[hiddenID]
	if hidden == nil {
		hidden = newDB(ks, hiddenID)
		ks.queues.byPrefix = map[string]*Queue{}
	}
	ks.stored, ks.byID = nil, [256]*DB{hiddenID: hidden}
	for i := range n {
		ks.byID[i] = newDB(ks, i)
		ks.stored = append(ks.stored, ks.byID[i])
	}
	ks.stored = append(ks.stored, hidden)
	ks.dbs = ks.stored[:n:n]
}

// Queue returns a queue, which is empty at first. The pointer stays valid.
func (ks *Keyspace) Queue(class byte, db int, name string) *Queue {
	t := &ks.queues
	t.key = append(append(t.key[:0], class, byte(db), byte(len(name))), name...)
	return ks.queueOf(t.key)
}

// Queues returns every queue that was loaded or asked for. The list only grows.
func (ks *Keyspace) Queues() []*Queue { return ks.queues.all }

func queuePrefixLen(key []byte) int { return queueHeader + int(key[2]) }

func validRecord(r *headerRow) bool {
	return r.kind == KindRaw && r.expire > 0 && len(r.key) >= queueHeader && len(r.key) >= queuePrefixLen(r.key)
}

func (ks *Keyspace) queueOf(key []byte) *Queue {
	t, prefix := &ks.queues, key[:queuePrefixLen(key)]
	if t.last != nil && t.last.prefix == string(prefix) {
		return t.last
	}
	q := t.byPrefix[string(prefix)]
	if q == nil {
		q = &Queue{Class: key[0], DB: int(key[1]), db: ks.byID[hiddenID], prefix: string(prefix)}
		q.Name = q.prefix[queueHeader:]
		if q.Class == ClassByUser {
			q.users = new(fair.Shares[*Queue])
		}
		t.byPrefix[q.prefix], t.all = q, append(t.all, q)
	}
	t.last = q
	return q
}

// heap returns the heap that orders e by its expiry field.
func (db *DB) heap(e entry) *expiryHeap {
	if db.id == hiddenID {
		return db.ks.queueOf(entryKey(e)).heapOf(entryKey(e))
	}
	return &db.ttl
}

// timed returns the number of entries in the database's heaps.
func (db *DB) timed() int {
	if db.id == hiddenID {
		return db.dict.Len()
	}
	return db.ttl.items.Len()
}

func (q *Queue) find(key []byte) (name []byte, e entry) {
	t := &q.db.ks.queues
	t.key = append(append(t.key[:0], q.prefix...), key...)
	q.db.ks.read(q.db, t.key)
	return t.key, q.db.dict.Find(t.key)
}

func (q *Queue) record(e entry) Record {
	value, place := splitPlace(entryValue(e), entryHas(e, flagPlaced))
	return Record{entryKey(e)[len(q.prefix):], value, entryExpire(e), place}
}

// Get looks up a record that is not foreign. Like Put and Delete, it can raise Conflict.
func (q *Queue) Get(key []byte) (Record, bool) {
	if _, e := q.find(key); e != nil && !q.db.foreign(e) {
		return q.record(e), true
	}
	return Record{}, false
}

// Put adds or replaces a record, whose value must not lie in a queue.
func (q *Queue) Put(r Record) {
	db := q.db
	name, e := q.find(r.Key)
	if e != nil && (r.Place != 0 || entryHas(e, flagPlaced)) { // an entry's slot does not change while it is counted
		db.remove(name, e)
		e = nil
	}
	switch {
	case r.Place != 0:
		e = db.blocks.newEntry(KindRaw, flagTTL|flagPlaced, name, len(r.Value)+placeBytes)
		setEntryExpire(e, r.Time)
		binary.BigEndian.PutUint16(entryValue(e)[len(r.Value):], uint16(r.Place))
		db.insert(e)
	case e == nil:
		e = db.create(name, KindRaw, len(r.Value), r.Time)
	default:
		e = db.resize(db.setExpire(db.change(e), r.Time), KindRaw, len(r.Value), 0)
	}
	copy(entryValue(e), r.Value)
	db.Reclaim()
}

// Delete removes a record and reports whether it was there.
func (q *Queue) Delete(key []byte) bool {
	name, e := q.find(key)
	if e != nil {
		q.db.remove(name, e)
	}
	return e != nil
}

// Park reports whether a record's slot is foreign or frozen. If so, the record is due at Never until that ends.
func (q *Queue) Park(key []byte) bool {
	if q.db.slots.idle.keys == 0 {
		return false
	}
	_, e := q.find(key)
	if e == nil || !q.db.idle(e) {
		return false
	}
	q.db.park(e)
	return true
}

// Foreign reports whether record i < Len is in a slot that the shard does not own.
func (q *Queue) Foreign(i int) bool { return q.db.foreign(q.entryAt(i)) }

// Len returns the number of records. Like Next and At, it sees foreign ones, and the changes of preempted units.
func (q *Queue) Len() int { return q.count }

// Memory returns the bytes of the records, with an estimate for their places in the table and the heap.
func (q *Queue) Memory() int64 { return q.used }

// Next returns the earliest time, 0 if the queue is empty.
func (q *Queue) Next() int64 { return q.heap.next() }

// At returns record i < Len. The first is the earliest (of one user, with ClassByUser), and the others have no order.
func (q *Queue) At(i int) Record { return q.record(q.entryAt(i)) }

// Earliest copies the keys of records with the earliest time into keys, whose buffers it reuses, and returns how many.
// It prefetches these records, and the keys of the same names. They come deepest first, which is cheapest to delete.
func (q *Queue) Earliest(keys *[PrefetchBatch][]byte) (n int) {
	var names [PrefetchBatch][]byte
	var visit func(i int)
	items := &q.heap.items
	visit = func(i int) {
		for child := min(4*i+4, items.Len()-1); child > 4*i && n < len(names); child-- {
			if items.At(child).when == items.At(0).when {
				visit(child)
			}
		}
		if n < len(names) && i < items.Len() {
			names[n] = entryKey(items.At(i).t.entry())
			n++
		}
	}
	visit(0)
	for i, name := range names[:n] {
		if cap(keys[i]) > maxSpareKey {
			keys[i] = nil
		}
		keys[i] = append(keys[i][:0], name[len(q.prefix):]...)
	}
	if n > 1 {
		q.db.Prefetch(names[:n])
		if dbs := q.db.ks.dbs; q.DB < len(dbs) && dbs[q.DB].OutgrowsCache() {
			dbs[q.DB].Prefetch(keys[:n])
		}
	}
	return n
}

// ScanQueues is DB.Scan for the records of all queues. f must change nothing.
func (ks *Keyspace) ScanQueues(cursor uint64, f func(*Queue, Record)) uint64 {
	ks.ReadAll()
	return ks.byID[hiddenID].dict.Scan(cursor, func(e entry) {
		if q := ks.queueOf(entryKey(e)); !q.db.foreign(e) {
			f(q, q.record(e))
		}
	})
}

// flushQueues empties the queues that belong to db.
func (db *DB) flushQueues() {
	for _, q := range db.ks.queues.all {
		if q.DB == db.index {
			q.Clear()
		}
	}
}

package engine

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/evald/evald/engine/dict"
)

// A Loader rebuilds a keyspace from the rows of a store, which it takes in the order of their keys. The
// keyspace must be empty, outside any turn, and used by nobody else.
//
// Load takes the rows one by one. Loading by Sections is faster. In a Parallel section several goroutines,
// each with a Decoder, decode ranges of rows side by side, and the owner of the keyspace gives their
// batches to Attach.
type Loader struct {
	ks      *Keyspace
	objects map[uint64]uint32 // id to index
	decoder *Decoder          // Load's own
	access  uint32            // access bits of all keys; fixed, because the owner's clock goes on while decoders work
	Keys    int               // keys loaded
	Rows    int               // all rows loaded

	// AnyDatabases gives the keyspace as many databases as the store has, for tools that read no configuration.
	AnyDatabases bool
}

// NewLoader returns a loader for ks.
func (ks *Keyspace) NewLoader() *Loader {
	for _, db := range ks.dbs {
		if db.dict.Len() > 0 {
			panic("engine: load into a keyspace that is not empty")
		}
	}
	l := &Loader{ks: ks, objects: map[uint64]uint32{}, access: ks.access.initial(ks)}
	l.decoder = l.NewDecoder()
	return l
}

// maxReserve limits, in keys, the tables that are made in their final size: a damaged count must not take
// the machine's memory. Tables for more keys grow while they fill.
const maxReserve = 1 << 24

var errShortRow = errors.New("row is too short")

// Load takes one row. An error names the row. It means that the store holds something that this program
// never wrote.
func (l *Loader) Load(key, value []byte) error {
	err := l.load(key, value)
	if err != nil {
		err = rowError(key, err)
	}
	return errors.Join(err, l.Attach(&l.decoder.Batch))
}

func rowError(key []byte, err error) error { return fmt.Errorf("row %.80q: %w", key, err) }

func (l *Loader) load(key, value []byte) error {
	if len(key) > 0 && (key[0] == rowHeader || ofObject(key)) {
		return l.decoder.decode(key, value)
	}
	l.Rows++
	if len(key) == 0 {
		return errShortRow
	}
	switch c := key[0]; {
	case c == rowState:
		return l.state(key, value)
	case c >= 'A' && c <= 'Z':
		src := l.ks.named[c]
		if src == nil {
			return errors.New("no reader for rows with this prefix")
		}
		return src.LoadRow(key, value)
	}
	return errors.New("unknown row prefix")
}

func (l *Loader) state(key, value []byte) error {
	ks := l.ks
	switch string(key) {
	case string(stateRow):
		if err := ks.applyState(value); err != nil {
			return err
		}
		l.access = ks.access.initial(ks)
		if l.AnyDatabases {
			l.fitDatabases(value[16:])
		}
		reserve := uint64(maxReserve)
		for rest, i := value[16:], 0; len(rest) > 0; i++ {
			n, w := binary.Uvarint(rest)
			if w <= 0 || i >= len(ks.dbs) {
				return errors.New("bad key counts: was the store made with more databases?")
			}
			n = min(n, reserve)
			ks.byID[i].dict.Reserve(int(n))
			reserve -= n
			rest = rest[w:]
		}
	case ownershipRow:
		return ks.applyOwnership(value)
	case linkRow:
		return ks.applyLink(value)
	case originRow:
		ks.applyOrigin(value)
	case recognizedRow:
		ks.applyRecognized(true)
	case formatRow:
		ks.applyFormat(value)
	case string(swapRow):
		return ks.applySwap(value)
	}
	return ks.applyPin(key, true)
}

// fitDatabases makes one database for each varint in counts. No key has been loaded yet.
func (l *Loader) fitDatabases(counts []byte) {
	n := 0
	for _, b := range counts {
		if b < 0x80 { // the last byte of a varint
			n++
		}
	}
	l.ks.makeDatabases(min(n, hiddenID))
	l.decoder = l.NewDecoder()
}

// applyState takes the clock and the next object id from the value of stateRow. Neither ever runs back.
func (ks *Keyspace) applyState(value []byte) error {
	if len(value) < 16 {
		return errShortRow
	}
	next := binary.BigEndian.Uint64(value[8:])
	if next > maxObject+1 {
		return errors.New("bad object id")
	}
	ks.objects.next = max(ks.objects.next, next)
	ks.stamps.add(int64(binary.BigEndian.Uint64(value)), 0)
	ks.BeginTurn(ks.stamps.newest)
	return nil
}

// applySwap exchanges databases until they have the ids in the value of swapRow.
func (ks *Keyspace) applySwap(value []byte) error {
	if len(value) != len(ks.dbs) {
		return errors.New("the store was created with a different number of databases")
	}
	seen := make([]bool, len(ks.dbs))
	for _, id := range value {
		if int(id) >= len(ks.dbs) || seen[id] {
			return errors.New("bad database ids")
		}
		seen[id] = true
	}
	for i, id := range value {
		if x, y := ks.dbs[i], ks.byID[id]; x != y {
			if ks.unit.active {
				ks.record(touch{kind: touchSwap, db: uint8(x.id), id: uint64(y.id)})
			}
			ks.swap(x, y)
		}
	}
	return nil
}

// A Batch holds keys that a Decoder has decoded and that are not yet in the keyspace.
type Batch struct {
	Rows    int // rows decoded
	headers []header
}

// header is a decoded header row. The entry of a big kind does not refer to its object yet.
type header struct {
	e    entry
	db   *DB
	home home
	id   uint64 // of the object, 0 for a small kind
}

// Attach puts a batch's keys into the keyspace and empties the batch.
func (l *Loader) Attach(b *Batch) error {
	l.Rows += b.Rows
	b.Rows = 0
	if len(b.headers) == 0 {
		return nil
	}
	var err error
	for first, i := 0, 0; i < len(b.headers); i++ {
		h := &b.headers[i]
		if h.db.id != hiddenID {
			l.Keys++
		}
		if h.id != 0 {
			if _, twice := l.objects[h.id]; twice {
				err = errors.Join(err, rowError(entryKey(h.e), fmt.Errorf("object %d belongs to two keys", h.id)))
			}
			l.addObject(h)
		}
		if i+1 == len(b.headers) || b.headers[i+1].db != h.db {
			h.db.attachAll(b.headers[first : i+1])
			first = i + 1
		}
	}
	clear(b.headers)
	b.headers = b.headers[:0]
	return err
}

// addObject makes the object of a key, without elements.
func (l *Loader) addObject(h *header) {
	i := l.ks.objects.add(h.id, h.home, uint8(h.db.id), l.ks.newBig(entryKind(h.e)))
	l.objects[h.id] = i
	l.ks.objects.attach(l.ks.objects.at(i).v, i, false) // decoders run side by side, so Finish indexes the terms
	l.ks.objects.next = max(l.ks.objects.next, h.id+1)
	binary.LittleEndian.PutUint32(entryValue(h.e), i)
}

// attachAll is attach for many entries. It looks up their places in the table side by side.
func (db *DB) attachAll(list []header) {
	var group [256]dict.Entry
	for len(list) > 0 {
		n := min(len(list), len(group))
		for i := range n {
			group[i] = list[i].e
		}
		db.dict.InsertAll(group[:n])
		for _, e := range group[:n] {
			db.blocks.load(e)
			db.account(e, 1)
			if entryHas(e, flagTTL) {
				db.heap(e).add(e)
			}
			db.timedHashes.update(e)
			db.named(e)
		}
		list = list[n:]
	}
}

// Finish completes the load and sums up the sizes. Expired keys stay hidden until the first turn removes them.
func (l *Loader) Finish() error {
	l.decoder.Close()
	for _, db := range l.ks.stored {
		db.blocks.loaded()
	}
	l.ks.objects.used = 0
	for i := range l.ks.objects.slots.Len() {
		if o := l.ks.objects.slots.At(i); o.v != nil {
			if o.v.length() == 0 && o.v.mustNotBeEmpty() {
				return fmt.Errorf("object %d has no elements", o.id)
			}
			l.ks.objects.used += o.memory()
			l.ks.objects.measure(uint32(i))
			l.ks.objects.attach(o.v, uint32(i), true)
			l.ks.retime(uint32(i))
			if s, ok := o.v.(*longString); ok {
				l.ks.objects.slabs.adopt(s)
			}
			if h, ok := o.v.(*bigHash); ok && h.timer > 0 {
				h.packed = h.fits(&l.ks.Limits)
			}
		}
	}
	l.objects = nil
	return nil
}

package persistence

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/internal/base/bigcopy"
)

// Large values gather beside the other rows, and longer. One that is written again and again then costs Pebble one row, and not
// one each time. Two of 4 MB fill a memtable, so many tables would come of them. In Pebble they lie in pieces (pieces.go).

// largeRows is where the applier begins if there are large values: when all rows take so many bytes. It also begins when the small ones
// have filled their batch.
const largeRows = 8 << 20

// large are the newest values of some keys. They follow the rows of the batch beside which they are kept.
type large struct {
	values map[string][]byte
	bytes  int
	old    map[string][]byte // values that Pebble has: the next ones of these keys take their memory
}

func (l *large) empty() bool { return len(l.values) == 0 }

// set keeps a copy of a value, in the place of the last one if that has room.
func (l *large) set(key, value []byte) {
	if l.values == nil {
		l.values = map[string][]byte{}
	}
	old := l.values[string(key)]
	l.bytes += len(value) - len(old)
	if old == nil {
		old = l.old[string(key)]
		delete(l.old, string(key))
	}
	l.values[string(key)] = bigcopy.Append(old[:0], value)
}

func (l *large) remove(key string) {
	l.bytes -= len(l.values[key])
	delete(l.values, key)
}

// removeRange removes the keys from from up to, and without, to.
func (l *large) removeRange(from, to []byte) {
	for key := range l.values {
		if k := []byte(key); bytes.Compare(k, from) >= 0 && bytes.Compare(k, to) < 0 {
			l.remove(key)
		}
	}
}

// add adds the rows of b to those that gather.
func (t *Tables) add(b *pebble.Batch) {
	a := &t.applier
	if a.large.empty() && b.Len() < t.opts.LargeBytes {
		// Apply grows a batch by a quarter at a time, and past the capacity that recycled keeps.
		if size := a.pending.Len() + b.Len(); size > cap(a.pending.Repr()) && size <= a.capacity() {
			t.growPending(min(2*size, a.capacity()), 2*maxGather)
		}
		t.must("gather", a.pending.Apply(b, nil))
		return
	}
	if b.Len() >= largeBatch {
		t.reserve(b)
	}
	t.eachRow(b, func(r orderedRow) {
		switch {
		case r.kind == pebble.InternalKeyKindRangeDelete:
			a.large.removeRange(r.key, r.value)
		case t.isLarge(r):
			a.large.set(r.key, r.value)
			return
		case !a.large.empty():
			a.large.remove(string(r.key))
		}
		t.write(a.pending, r)
	})
}

// reserve makes room in pending for the small rows of b. Pebble would grow it by copies that cannot be preempted.
func (t *Tables) reserve(b *pebble.Batch) {
	a := &t.applier
	size := a.pending.Len() + b.Len() + firstBatch
	t.eachRow(b, func(r orderedRow) {
		if t.isLarge(r) {
			size -= len(r.value)
		}
	})
	t.growPending(size, t.sizes.retained)
}

// growPending moves the pending rows to a batch with a capacity of size bytes, which keeps up to retained bytes when emptied.
func (t *Tables) growPending(size, retained int) {
	a := &t.applier
	grown := t.db.NewBatchWithSize(size, pebble.WithInitialSizeBytes(firstBatch), pebble.WithMaxRetainedSizeBytes(retained))
	t.must("gather", grown.Apply(a.pending, nil))
	a.pending = grown
}

// hasLarge reports whether b has a value that is kept apart.
func (t *Tables) hasLarge(b *pebble.Batch) (has bool) {
	t.eachRow(b, func(r orderedRow) { has = has || t.isLarge(r) })
	return has
}

func (t *Tables) isLarge(r orderedRow) bool {
	return r.kind == pebble.InternalKeyKindSet && len(r.value) >= t.opts.LargeBytes
}

// eachRow calls f with every row of b.
func (t *Tables) eachRow(b *pebble.Batch, f func(orderedRow)) {
	for rows := b.Reader(); ; {
		kind, key, value, ok, err := rows.Next()
		t.must("read rows", err)
		if !ok {
			return
		}
		f(orderedRow{kind, key, value})
	}
}

// write adds a row to b.
func (t *Tables) write(b *pebble.Batch, r orderedRow) {
	var err error
	switch r.kind {
	case pebble.InternalKeyKindSet:
		err = b.Set(r.key, r.value, nil)
	case pebble.InternalKeyKindDelete:
		err = b.Delete(r.key, nil)
	case pebble.InternalKeyKindRangeDelete:
		err = b.DeleteRange(r.key, r.value, nil)
	default:
		panic("persistence: a batch has rows of an unknown kind")
	}
	t.must("write rows", err)
}

package engine

import (
	"math/bits"
	"unsafe"

	"github.com/evald/evald/engine/chunked"
)

// timed is an item of a timeHeap. It keeps its own index in the heap, so that changing or removing a time
// costs O(log n) and leaves nothing stale behind.
type timed interface {
	index() int
	setIndex(i int)
}

// timeHeap is a 4-ary heap that orders items by time.
type timeHeap[T timed] struct {
	items chunked.List[timeItem[T]]
}

type timeItem[T timed] struct {
	when int64 // unix ms
	t    T
}

func (h *timeHeap[T]) place(i int, it timeItem[T]) {
	*h.items.At(i) = it
	it.t.setIndex(i)
}

func (h *timeHeap[T]) up(i int) {
	it := *h.items.At(i)
	for i > 0 {
		p := (i - 1) / 4
		parent := h.items.At(p)
		if parent.when <= it.when {
			break
		}
		h.place(i, *parent)
		i = p
	}
	h.place(i, it)
}

func (h *timeHeap[T]) down(i int) {
	it, n := *h.items.At(i), h.items.Len()
	for {
		c := 4*i + 1
		if c >= n {
			break
		}
		least, first := c, h.items.At(c)
		for j, end := c+1, min(c+4, n); j < end; j++ {
			if child := h.items.At(j); child.when < first.when {
				least, first = j, child
			}
		}
		if first.when >= it.when {
			break
		}
		h.place(i, *first)
		i = least
	}
	h.place(i, it)
}

// put inserts t.
func (h *timeHeap[T]) put(t T, when int64) {
	h.items.Append(timeItem[T]{when, t})
	h.up(h.items.Len() - 1)
}

// take removes the item at index i.
func (h *timeHeap[T]) take(i int) {
	if moved := h.items.Pop(); i < h.items.Len() {
		h.change(i, moved.t, moved.when)
	}
}

// change replaces the item at index i by t with the given time.
func (h *timeHeap[T]) change(i int, t T, when int64) {
	*h.items.At(i) = timeItem[T]{when, t}
	if i > 0 && h.items.At((i-1)/4).when > when {
		h.up(i)
	} else {
		h.down(i)
	}
}

// next returns the earliest time, 0 if there is none.
func (h *timeHeap[T]) next() int64 {
	if h.items.Len() == 0 {
		return 0
	}
	return h.items.At(0).when
}

// expiryHeap orders a database's entries by expiry.
type expiryHeap struct {
	timeHeap[keyTimer]
}

// keyTimer is an entry with an expiry. It keeps its index in its block. Go's collector does not look for the entry here: blocks
// keeps it alive.
type keyTimer struct{ address uintptr }

func timerOf(e entry) keyTimer    { return keyTimer{uintptr(e)} }
func (t keyTimer) entry() entry   { return *(*entry)(unsafe.Pointer(&t.address)) }
func (t keyTimer) index() int     { return entryHeapIndex(t.entry()) }
func (t keyTimer) setIndex(i int) { setEntryHeapIndex(t.entry(), i) }

// add inserts e, which carries its expiry.
func (h *expiryHeap) add(e entry) { h.put(timerOf(e), entryExpire(e)) }

// remove takes e out.
func (h *expiryHeap) remove(e entry) { h.take(entryHeapIndex(e)) }

// moved updates the heap when an entry's block or expiry has changed. e has the heap index of the old entry.
func (h *expiryHeap) moved(e entry) { h.change(entryHeapIndex(e), timerOf(e), entryExpire(e)) }

// first returns the entry that expires first, or nil, with its expiry.
func (h *expiryHeap) first() (entry, int64) {
	if h.items.Len() == 0 {
		return nil, 0
	}
	return h.items.At(0).t.entry(), h.items.At(0).when
}

// ttlSamples is the most keys that AvgTTL reads.
const ttlSamples = 256

// AvgTTL returns the mean time to live in ms of the keys that have one. For over 256 keys it is an estimate.
func (db *DB) AvgTTL() int64 {
	// The heap begins with the shortest TTLs, so each of its equal parts gives one key. A fixed offset within the parts could follow a
	// cycle in the application's writes, so it advances by the golden ratio.
	const golden = 0x9e3779b97f4a7c15
	var n, high, low, carry uint64 // the sum of distant expiries needs over 64 bits
	size := db.ttl.items.Len()
	parts := min(ttlSamples, size)
	for part := range parts {
		from, to := part*size/parts, (part+1)*size/parts
		offset, _ := bits.Mul64(uint64(part)*golden, uint64(to-from))
		it := db.ttl.items.At(from + int(offset))
		if db.idle(it.t.entry()) {
			continue
		}
		low, carry = bits.Add64(low, uint64(max(0, it.when-db.ks.now)), 0)
		n, high = n+1, high+carry
	}
	if n == 0 {
		return 0
	}
	mean, _ := bits.Div64(high, low, n)
	return int64(mean)
}

// StaleShare estimates the fraction of the keys with a TTL that have expired, but are not removed yet.
func (ks *Keyspace) StaleShare() float64 {
	stale, total := 0, 0
	for _, db := range ks.dbs {
		size := db.ttl.items.Len()
		parts := min(ttlSamples, size)
		for part := range parts {
			from, to := part*size/parts, (part+1)*size/parts
			if it := db.ttl.items.At((from + to) / 2); it.when < ks.now && !db.idle(it.t.entry()) {
				stale += to - from
			}
		}
		total += size
	}
	return float64(stale) / float64(max(total, 1))
}

// hashTimer is a big hash with expiring fields. Its time is the earliest expiry of a field.
type hashTimer struct{ h *bigHash }

func (t hashTimer) index() int     { return int(t.h.timer) - 1 }
func (t hashTimer) setIndex(i int) { t.h.timer = int32(i + 1) }

package persistence

import (
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// DefaultMemory is what the buffers of a store take together when Options does not say: the write buffer, the batches
// and the cache of tables.
const DefaultMemory = 8 << 20

// MemoryFor returns a fitting Options.Memory for a server whose data are limited to so many bytes, 0 for no limit.
func MemoryFor(maxMemory int) int64 {
	return min(max(int64(maxMemory)/24, DefaultMemory), 16*DefaultMemory)
}

// When more is written than the disk takes, rows queue up to these limits, whatever the memory is. Otherwise the loop would
// wait for the disk with every large value.
const (
	maxQueue   = 16 << 20 // the loop waits while more bytes wait for a commit
	maxBacklog = 32 << 20 // commits wait while more bytes wait for a flush
)

const (
	emptyBatch = batchrepr.HeaderLen

	// memTableBytes is the size of Pebble's memtable, which gets only the rows that a start writes.
	memTableBytes = 256 << 10
)

// The write buffer grows with the load and with the store, up to its limit. The larger it is, the more writes overwrite a row in it, and
// the fewer tables have to be compacted. A small one takes less memory, and its flushes are short.
const (
	leastBuffer = 4 << 20
	quickFill   = time.Second      // a buffer that is full so soon doubles, instead of being flushed
	slowFill    = 30 * time.Second // after a buffer that took so long, the next has half its size
	bufferShare = 4                // the buffer has at least this part of the live data, or flushes would add tables too often
)

// resize sets the size at which the active buffer is flushed, within its bounds. mu is held.
func (a *applier) resize(capacity int, live int64) {
	a.capacity = min(max(capacity, leastBuffer, int(live/bufferShare)), a.limit)
}

// recycle keeps the memory of a flushed buffer and of its sort, as far as more rows of the same size will need it. mu is held.
func (a *applier) recycle(w *writeBuffer) {
	if 16*cap(a.heads) > a.capacity || cap(a.heads) > 8*w.rowsIn(a.capacity) {
		a.heads = nil
	}
	w.reset(a.capacity)
	a.spare, a.flushing, a.carried = w, 0, a.active.size
}

// trimPool drops the pages that the buffers will not need until the end of the next flush. When rows get smaller, their index takes the
// place of those pages. mu is held.
func (a *applier) trimPool() {
	room := a.capacity + a.capacity/8 + a.carried - a.active.size - a.flushing
	if keep := max(room, 0) / pageSize; keep < len(a.pool.free) {
		a.pool.free = slices.Delete(a.pool.free, keep, len(a.pool.free))
	}
}

// fixedOverhead is the memory of the executable, Go's runtime and the pools for large commands and replies.
const fixedOverhead = 80 << 20

// FitBuffers sets the limit of the write buffer for data limited to maxMemory bytes, 0 for no limit. Any goroutine may call it.
func (t *Tables) FitBuffers(maxMemory int) {
	size := t.opts.MemTableSize
	if maxMemory > 0 {
		// The process may exceed maxMemory by a fifth. Its other parts leave about an eighth, less their fixed size.
		spare := max(0, int64(maxMemory)/8-fixedOverhead)
		total := t.opts.Memory + min(int64(maxMemory)/40, spare, 40<<20)
		size = min(size, total*3/5) // the rest is for the batches, and for the rows that arrive during a flush
	}
	t.applier.mu.Lock()
	defer t.applier.mu.Unlock()
	t.applier.limit = int(size)
	t.applier.most.Store(size)
	t.applier.resize(t.applier.capacity, t.compactor.live.Load())
	t.applier.change.Broadcast() // a flush may be due now, and commits wait for it
}

// Memory returns what the buffers take, and what they may take.
func (t *Tables) Memory() (used, limit int64) {
	m := t.pebbleMetrics.Load()
	a := &t.applier
	used = int64(m.MemTable.Size+m.MemTable.ZombieSize) + m.BlockCache.Size + a.held.Load()
	return used, max(t.opts.Memory, a.most.Load()*5/3)
}

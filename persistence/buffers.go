package persistence

// DefaultMemory is what the buffers of a store take together when Options does not say: memtables, the rows that gather
// before them, and the cache of tables.
const DefaultMemory = 8 << 20

// MemoryFor returns a fitting Options.Memory for a server whose data are limited to so many bytes, 0 for no limit.
func MemoryFor(maxMemory int) int64 {
	return min(max(int64(maxMemory)/24, DefaultMemory), 16*DefaultMemory)
}

// buffers are the sizes of a store's buffers, in bytes. They do not change while it is open.
type buffers struct {
	memTable int64 // there are two in the long run: the one that grows, and one that was written to a table and waits for reuse
	apply    int   // the applier begins when so many bytes of rows have gathered
	retained int   // what an empty batch of the applier keeps for the next rows. A batch doubles its memory until they fit
	grown    int   // what an empty batch of the loop keeps: large values lie there, too
	limit    int   // commits wait while more than so many bytes have gathered
	queue    int   // the loop waits while more than so many bytes wait for a commit
	cache    int64 // blocks of tables: only a start and compactions read them, and each reads a block once
}

// firstBatch is the memory that a new batch takes for its rows.
const firstBatch = 64 << 10

// sized shares out memory. There are two memtables and five batches of rows. When more is written than the disk takes, rows
// gather up to limit and queue, whatever the memory is: otherwise the loop would wait for the disk with every large value.
func sized(memory int64) buffers {
	retained := firstBatch
	for 2*retained <= int(memory/10) {
		retained *= 2
	}
	return buffers{
		memTable: memory / 4,
		apply:    int(memory / 40),
		retained: retained,
		grown:    int(memory / 5),
		limit:    32 << 20,
		queue:    16 << 20,
		cache:    memory / 20,
	}
}

// maxGather is how many bytes of rows gather for Pebble when memory is plentiful.
const maxGather = 8 << 20

// FitBuffers sets how many rows gather before Pebble gets them, for data limited to maxMemory bytes, 0 for no limit. In a
// large batch more rows are versions of one key, and Pebble flushes it without the cost of a memtable. While writes
// continue, the batches take about gatherCopies times that size. Any goroutine may call it.
func (t *Tables) FitBuffers(maxMemory int) {
	size := maxGather
	for size > firstBatch && (maxMemory > 0 && size > maxMemory/200 || int64(size) > t.opts.LogBytes/8) {
		size /= 2
	}
	t.applier.mu.Lock()
	defer t.applier.mu.Unlock()
	t.applier.gather = size
}

const gatherCopies = 5

// capacity is how much memory an empty batch of the applier keeps. mu is held.
func (a *applier) capacity() int { return max(a.sizes.retained, a.gather) }

// Memory returns what the buffers take, and what they may take.
func (t *Tables) Memory() (used, limit int64) {
	m := t.db.Metrics()
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	used = int64(m.MemTable.Size+m.MemTable.ZombieSize) + m.BlockCache.Size + int64(a.size())
	return used, t.opts.Memory + int64(gatherCopies*(a.capacity()-a.sizes.retained))
}

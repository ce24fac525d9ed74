package persistence

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// The applier gives Pebble the rows of commits that are in the log. It is a goroutine. Nobody who waits for a commit waits
// for it, unless Pebble falls far behind.
//
// It lets the rows of many commits gather first. Then many of them are versions of one row, and only the last is needed.
// And once sorted, they lie nearer to each other in Pebble's memtable, which is quicker.

// largeBatch is a size that only one unit alone reaches. The rows of such a batch are never copied.
const largeBatch = 24 << 20

// applier has the rows of commits that are in the log but not yet in Pebble.
type applier struct {
	sizes    *buffers
	mu       sync.Mutex
	change   sync.Cond
	pending  *pebble.Batch
	large    large         // follows pending
	spare    *pebble.Batch // changes places with pending; nil while Pebble reads it
	waiting  atomic.Int64  // bytes of pending and large
	number   uint64        // newest commit in pending
	term     uint64        // of the entry with that number, in a replica
	asked    uint64        // newest commit that somebody waits for
	applied  uint64        // newest commit that Pebble has
	gather   int           // see FitBuffers; 0 before its first call
	lent     atomic.Bool   // Pebble has kept a batch that was too large for a memtable
	closing  bool
	ended    bool
	wrote    bool       // rows came since the last call of rest
	rested   bool       // the buffers were dropped since rows came
	applying sync.Mutex // held while rows go to Pebble, and by Checkpoint
	scratch  []rowHead
	heads    []rowHead
	sorted   *pebble.Batch
}

// gather adds the rows of a commit to pending. It blocks while Pebble is too far behind. The term is 0 in a single server.
func (t *Tables) gather(b *pebble.Batch, number, term uint64) {
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.over() {
		t.counters.stalls.Add(1)
		for a.over() && !a.ended {
			a.change.Wait()
		}
	}
	t.add(b)
	a.gathered(number, term, !b.Empty())
}

// gathered says that pending has the rows of all commits up to number, and whether the newest has any. mu is held.
func (a *applier) gathered(number, term uint64, rows bool) {
	a.waiting.Store(int64(a.size()))
	a.number, a.term, a.wrote = number, term, a.wrote || rows
	if a.due() {
		a.change.Broadcast()
	}
}

// gatherLarge is gather for a batch with which the applier may begin at once. If it can, it takes the batch itself instead
// of a copy of the rows.
// It returns the batch that the caller has in its place.
func (t *Tables) gatherLarge(b *pebble.Batch, number uint64) *pebble.Batch {
	if b.Len() < largeBatch && t.hasLarge(b) {
		t.gather(b, number, 0)
		return b
	}
	a := &t.applier
	a.mu.Lock()
	if b.Len() >= largeBatch {
		a.asked = max(a.asked, a.number)
		a.change.Broadcast()
		for !a.empty() && !a.ended {
			a.change.Wait()
		}
	}
	if !a.empty() {
		a.mu.Unlock()
		t.gather(b, number, 0)
		return b
	}
	defer a.mu.Unlock()
	b, a.pending = a.pending, b
	a.gathered(number, 0, true)
	return b
}

// size returns how many bytes of rows have gathered.
func (a *applier) size() int { return a.pending.Len() + a.large.bytes }

func (a *applier) empty() bool { return a.pending.Empty() && a.large.empty() }

func (a *applier) over() bool { return a.size() > a.sizes.limit }

// full reports whether gather would block.
func (a *applier) full() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.over()
}

// applyThrough returns true when Pebble has commit number, and false if it will never get it.
func (t *Tables) applyThrough(number uint64) bool {
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	if number > a.asked {
		a.asked = number
		a.change.Broadcast()
	}
	for a.applied < number && !a.ended {
		a.change.Wait()
	}
	return a.applied >= number
}

// applySoon makes the applier begin at once. On a full disk the gathered rows may be the deletions that make room.
func (t *Tables) applySoon() {
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked = a.number
	a.change.Broadcast()
}

// applies is the applier.
func (t *Tables) applies() {
	a := &t.applier
	defer t.quitApplying()
	for {
		a.mu.Lock()
		for !a.due() {
			if a.closing {
				a.mu.Unlock()
				return
			}
			a.change.Wait()
		}
		b, kept, number, term := a.pending, a.large, a.number, a.term
		a.pending, a.spare, a.large = a.spare, nil, large{}
		a.waiting.Store(0)
		a.mu.Unlock()

		t.apply(b, kept.values, number, term)
		if t.failed.Load() {
			return
		}
		a.mu.Lock()
		b, a.sorted = t.recycled(b, a.capacity()), t.recycled(a.sorted, a.capacity())
		if a.spare, a.applied = b, number; kept.bytes <= largeRows {
			a.large.old = kept.values
		}
		a.mu.Unlock()
		a.change.Broadcast()
	}
}

// recycled returns an empty batch, with the memory of b unless that exceeds capacity.
func (t *Tables) recycled(b *pebble.Batch, capacity int) *pebble.Batch {
	if cap(b.Repr()) > capacity {
		return t.newBatch(2 * maxGather)
	}
	b.Reset()
	return b
}

// rest is called once a second. When nobody has written since the last call, Pebble gets the rows that have gathered, and then the
// memory of the buffers is given back.
func (t *Tables) rest() {
	if !t.releaseBuffers() || t.disk.refuse.Load() {
		return
	}
	// Pebble drops a flushed batch from its queue by reslicing, so the batch stays in memory until the queue is reallocated.
	// Each flush appends to the queue. These are empty or small.
	t.done.Go(func() { // the caller also syncs the WAL, and must not wait
		for i := 0; i < 4 && t.Persist(0); i++ {
		}
	})
}

// releaseBuffers does the work of rest on the applier. It reports whether Pebble may still hold a batch.
func (t *Tables) releaseBuffers() (held bool) {
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.wrote:
		a.wrote, a.rested = false, false
	case a.rested || a.spare == nil:
	case a.number > a.applied:
		a.asked = a.number
		a.change.Broadcast()
	default:
		const n = 2 * maxGather // recycled decides
		a.pending, a.spare, a.sorted, a.scratch, a.heads = t.newBatch(n), t.newBatch(n), t.newBatch(n), nil, nil
		a.large.old, t.pieces.part = nil, t.newBatch(2*partBytes)
		a.rested = true
		return a.lent.Swap(false)
	}
	return false
}

// due reports whether Pebble should get the gathered rows now.
func (a *applier) due() bool {
	enough := a.pending.Len() >= max(a.sizes.apply, a.gather*7/8) // a batch doubles its memory when it is full
	if !a.large.empty() {
		enough = a.pending.Len() >= a.capacity()*7/8 || a.size() >= largeRows
	}
	return a.number > a.applied && (enough || a.asked > a.applied)
}

// apply gives Pebble the rows of b and then the large values, all at once, and the number of the newest commit among them.
func (t *Tables) apply(b *pebble.Batch, values map[string][]byte, number, term uint64) {
	t.applier.applying.Lock()
	defer t.applier.applying.Unlock()
	b = t.ordered(b)
	last := t.pieces.last
	if b.Len() >= largeBatch && t.hasLarge(b) {
		b = t.cutLarge(b)
		defer b.Close()
	}
	for key, value := range values {
		t.must("apply", b.Set([]byte(key), t.cut([]byte(key), value), nil))
	}
	if len(t.pieces.of) > 0 || t.pieces.last > last {
		t.dropReplaced(b)
	}
	t.must("apply", b.Set(commitRow, binary.BigEndian.AppendUint64(nil, number), nil))
	if term > 0 {
		t.must("apply", b.Set(termRow, binary.BigEndian.AppendUint64(nil, term), nil))
	}
	t.must("apply", b.Commit(pebble.NoSync))
	if b.Empty() {
		t.applier.lent.Store(true)
	}
}

// quitApplying runs when the applier ends, so that nobody goes on waiting for it. A panic inside Pebble ends the process.
func (t *Tables) quitApplying() {
	a := &t.applier
	p := recover()
	a.mu.Lock()
	a.ended = true
	a.mu.Unlock()
	a.change.Broadcast()
	if p != nil {
		t.fail(fmt.Sprint("apply: ", p))
	}
}

// endApplying ends the applier. If all is true, Pebble gets the gathered rows first. It runs when the committer has ended.
func (t *Tables) endApplying(all bool) {
	a := &t.applier
	a.mu.Lock()
	number := a.number
	a.mu.Unlock()
	if all {
		t.applyThrough(number)
	}
	a.mu.Lock()
	a.closing = true
	a.mu.Unlock()
	a.change.Broadcast()
}

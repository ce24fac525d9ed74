package persistence

// The applier is a goroutine that flushes the write buffer: when it is full, when the WAL needs a file back, and for a reader
// of the tables. Commits continue into a second buffer, and wait only if the disk falls far behind.

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// applier has the rows of commits that are in the WAL but not yet in Pebble.
type applier struct {
	mu         sync.Mutex
	change     sync.Cond
	active     *writeBuffer
	spare      *writeBuffer // changes places with active; nil during a flush
	pool       pagePool
	flushing   int       // bytes of the buffer that is being flushed
	carried    int       // bytes that arrived during the last flush
	logged     int64     // bytes that the WAL has got since the last flush began
	maxLog     int64     // commits wait while it has got more during that flush
	maxBacklog int       // commits wait while more bytes have arrived since a flush became due
	capacity   int       // size at which the active buffer is flushed: see resize
	limit      int       // of capacity: see FitBuffers
	began      time.Time // when the active buffer got its first row
	number     uint64    // newest commit in active
	term       uint64    // of the entry with that number, in a replica
	asked      uint64    // newest commit that a caller waits for
	applied    uint64    // newest commit that Pebble has
	stuck      bool      // the flush waits for disk space
	closing    bool
	ended      bool
	wrote      int // bytes of rows since the last call of rest

	most       atomic.Int64 // limit, for callers that must not wait for mu
	held       atomic.Int64 // bytes of both buffers and the pool
	unflushed  atomic.Int64 // bytes of both buffers
	needed     atomic.Int64 // free space that the last flush has lacked
	unexamined atomic.Bool  // the buffer or the sample has changed since the last call of flushDeletions
	waiting    atomic.Int64 // bytes that arrived while a flush was due or running
	full       atomic.Bool  // gather would block
	urgent     atomic.Int32 // callers that wait for a flush, other than to free the WAL

	applying sync.Mutex // held during a flush, and by Checkpoint
	heads    []rowHead  // the memory of the last sort
}

// reset gives the applier empty buffers, and drops the memory of the old ones.
func (a *applier) reset() {
	a.pool, a.heads = pagePool{}, nil
	a.active, a.spare = &writeBuffer{pool: &a.pool}, &writeBuffer{pool: &a.pool}
}

// gather adds the rows of a commit to the write buffer. It is slowed down while compactions are behind, and blocks while flushes are.
// The term is 0 in a single server. If the batch has largeBatch bytes, the caller must not change it again.
func (t *Tables) gather(batch []byte, number, term uint64) {
	t.throttle(len(batch))
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.over() {
		t.counters.stalls.Add(1)
		for a.over() && !a.ended {
			a.change.Wait()
		}
	}
	if a.active.size == 0 {
		a.began = time.Now()
	}
	t.must("buffer a commit", a.active.add(batch, len(batch) >= largeBatch))
	if a.active.size >= a.capacity && a.capacity < a.limit && time.Since(a.began) < quickFill {
		a.resize(2*a.active.size, 0)
	}
	a.number, a.term, a.wrote = number, term, a.wrote+len(batch)-emptyBatch
	a.logged += int64(len(batch))
	a.trimPool()
	a.measure()
	t.countRows(len(batch))
	if a.due() {
		a.change.Broadcast()
	}
}

// backlog returns how many bytes have arrived since a flush became due.
func (a *applier) backlog() int {
	if a.spare == nil {
		return a.active.size
	}
	return max(a.active.size-a.capacity, 0)
}

// measure updates what other goroutines read without the mutex.
func (a *applier) measure() {
	a.held.Store(int64(a.active.size + a.flushing + len(a.pool.free)*pageSize))
	a.unflushed.Store(int64(a.active.size + a.flushing))
	a.waiting.Store(int64(a.backlog()))
	a.full.Store(a.over())
}

// over reports whether commits must wait for the flush: to bound memory, and to bound the WAL when only a few rows change.
func (a *applier) over() bool {
	return a.backlog() > a.maxBacklog || a.spare == nil && a.logged > a.maxLog
}

// due reports whether the active buffer should be flushed now.
func (a *applier) due() bool {
	return a.number > a.applied && (a.active.size >= a.capacity || a.active.patched >= maxEdits || a.asked > a.applied)
}

// ask requests a flush of the commits up to number. Another caller may already wait for a later one, which the buffer has not got yet.
func (a *applier) ask(number uint64) {
	if number > a.asked {
		a.asked = number
		a.change.Broadcast()
	}
}

// broadcast wakes the goroutines that wait for a condition which has changed without mu.
func (a *applier) broadcast() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.change.Broadcast()
}

// applyThrough flushes the commits up to number now. It returns an error if the disk has no room for them, or the store is closing.
func (t *Tables) applyThrough(number uint64) error {
	t.applier.urgent.Add(1)
	defer t.applier.urgent.Add(-1)
	return t.awaitFlush(number, false)
}

// Persist waits until the tables have the rows of all entries up to number on disk. It returns false if they are being closed.
func (t *Tables) Persist(number uint64) bool { return t.awaitFlush(number, true) == nil }

var errClosing = errors.New("the store is being closed")

func (t *Tables) awaitFlush(number uint64, patient bool) error {
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ask(number)
	for a.applied < number {
		switch {
		case a.ended:
			return errClosing
		case a.stuck && !patient:
			return noRoom(a.needed.Load())
		}
		a.change.Wait()
	}
	return nil
}

// aheadBytes is the size of a write buffer whose flush takes about as long as its fsyncs.
const aheadBytes = 4 << 20

// FlushAhead returns a function that flushes the write buffer, or nil if that holds little. A checkpoint or snapshot right after it then
// pauses writes only briefly, because it must flush only what has come meanwhile. Any goroutine may call both.
func (t *Tables) FlushAhead() (flush func()) {
	if t.applier.unflushed.Load() < aheadBytes {
		return nil
	}
	return func() {
		newest, _ := t.Applied()
		_ = t.applyThrough(newest) // the checkpoint reports a full disk
	}
}

// applySoon starts a flush without waiting for it.
func (t *Tables) applySoon() {
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	a.ask(a.number)
}

// applies is the applier.
func (t *Tables) applies() {
	a := &t.applier
	defer t.quitApplying()
	for {
		a.mu.Lock()
		for !a.due() || t.atBound() && !t.stopping() {
			if a.closing && !a.due() {
				a.mu.Unlock()
				return
			}
			a.change.Wait()
		}
		w, number := a.active, a.number
		if time.Since(a.began) > slowFill {
			a.capacity /= 2
		}
		a.resize(a.capacity, t.compactor.live.Load())
		w.stamp(number, a.term)
		a.active, a.spare, a.flushing, a.logged = a.spare, nil, w.size, 0
		a.measure()
		a.mu.Unlock()
		a.change.Broadcast()

		number, err := t.flushPatiently(w, number)
		if errors.Is(err, syscall.ENOSPC) { // the store is closing, and the WAL keeps the rows
			return
		}
		if t.must("flush", err); t.failed.Load() {
			return
		}
		a.mu.Lock()
		a.recycle(w)
		a.applied, a.stuck = number, false
		a.measure()
		a.mu.Unlock()
		a.change.Broadcast()
		a.unexamined.Store(true) // the active buffer may delete rows that have only now entered the sample
		t.disk.wake.send()
		t.compactor.wake.send()
	}
}

// flushPatiently flushes a buffer whose newest commit has a number. While the disk has no room for it, later commits join the
// buffer, because they may delete the rows that do not fit. It returns the newest commit that it has flushed.
func (t *Tables) flushPatiently(w *writeBuffer, number uint64) (uint64, error) {
	a := &t.applier
	for {
		began := time.Now()
		err := t.flush(w)
		if !errors.Is(err, syscall.ENOSPC) {
			return number, err
		}
		t.diskFull()
		for took, changed := time.Since(began), false; !changed; took = 0 {
			a.mu.Lock()
			if !a.stuck {
				t.opts.Log.Warn("the disk has no room for a flush: the WAL keeps the rows", "needed_mb", a.needed.Load()>>20+1)
			}
			if changed = a.number > number; changed {
				t.must("buffer a commit", w.absorb(a.active))
				w.stamp(a.number, a.term)
				a.active.reset(0) // reuses no page
				number, a.flushing, a.logged = a.number, w.size, 0
				a.measure()
			}
			a.stuck = true
			a.mu.Unlock()
			a.change.Broadcast()
			if !t.pause(max(retryPause, took)) || t.quitting.Load() { // a replica waits for Persist before it calls Close
				return number, err
			}
			changed = changed || t.measureDisk().free >= a.needed.Load()
		}
	}
}

// trickle is in bytes per second.
const trickle = 128 << 10

// rest is called once a second. After a second with at most a trickle of writes it returns the buffers' memory. A few rows stay in the
// active buffer, or the trickle would make a table each second.
func (t *Tables) rest() {
	a := &t.applier
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.wrote > trickle || a.spare == nil:
	case int64(a.active.size) > t.opts.Memory/4:
		a.ask(a.number)
	case a.active.size == 0:
		a.reset()
	default:
		a.pool, a.heads, *a.spare = pagePool{}, nil, writeBuffer{pool: &a.pool}
	}
	a.wrote = 0
	a.measure()
}

// quitApplying runs when the applier ends, so that no caller keeps waiting for it. A panic inside Pebble ends the process.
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

// endApplying ends the applier. If all is true, it flushes the buffered rows first. It runs when the committer has ended.
func (t *Tables) endApplying(all bool) {
	a := &t.applier
	a.mu.Lock()
	number := a.number
	a.change.Broadcast() // a flush no longer waits for the compactor
	a.mu.Unlock()
	if all {
		_ = t.applyThrough(number) // else the log keeps the rows
	}
	a.mu.Lock()
	a.closing = true
	a.mu.Unlock()
	a.change.Broadcast()
}

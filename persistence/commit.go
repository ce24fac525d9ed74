package persistence

import (
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence/rowbatch"
)

// The commit path:
//
//	             Commit            committer                             applier
//	Batch: rows --------> batch ----------------> WAL --> write buffer ---------> Pebble
//	                                               |
//	                                               +--> Durable, Notify: the turn may be acknowledged
//
// The committer is a goroutine. It appends all turns that were submitted since its last commit as one WAL record, and syncs it if the
// policy says so. This is the group commit. The event loop continues meanwhile.
//
// CommitInline lets the loop do the committer's work for one turn. That saves waking the committer, which takes longer than a write
// to the WAL, and about as long as a sync of a fast disk.
//
// There are two batches. The loop adds rows to one, and the other is the spare. A commit takes the growing batch and leaves the
// spare in its place. While a commit is in flight there is thus no spare, which keeps a second one from beginning.

// queue is what the loop and the committer share.
type queue struct {
	mu       sync.Mutex
	work     sync.Cond // wakes the committer
	room     sync.Cond // wakes a loop that waits in Batch
	advanced sync.Cond // wakes the callers of Sync
	growing  *rowbatch.Builder
	spare    *rowbatch.Builder // nil while a commit is in flight
	encoding bool              // the loop writes to growing: it is between Batch and Commit
	last     uint64            // newest turn handed over
	closing  bool

	inline struct { // the commit that CommitInline has begun
		batch *rowbatch.Builder
		seq   uint64
		write func() // Store.commitInline
	}

	late       lateQueue
	committing int       // bytes of the batch that is being committed
	large      time.Time // when a batch was last larger than what batches keep in any case
	durable    atomic.Uint64
	notify     func()
	onHeld     func(time.Duration) // see NotifyWaits
	onBlocked  func(time.Duration)
	run        sync.WaitGroup
}

func (s *Store) start() {
	s.work.L, s.room.L, s.advanced.L, s.late.shorter.L = &s.mu, &s.mu, &s.mu, &s.late.mu
	s.growing, s.spare = newBatch(), newBatch()
	s.inline.write = s.commitInline
	s.notify = func() {}
	s.wal.slow = time.AfterFunc(time.Hour, func() { s.slowLog("write") })
	s.wal.slow.Stop()
	s.wal.sealed = s.wal.Newest()                               // tables have everything up to there
	if newest := s.applier.number; newest > s.applier.applied { // the start had no room to flush the WAL
		s.done.Go(func() { s.recycle(newest) })
	}
	s.wal.writeBack, s.beforeFlush = make(signal, 1), s.wal.SyncRotation
	if s.opts.Tap != nil { // or a power failure could leave commits in the tables alone, from where the archive cannot get them
		s.beforeFlush = s.wal.Sync
	}
	s.done.Go(s.writeBackLoop)
	s.Tables.start(s.tick)
	s.run.Go(s.commits)
}

// Notify sets the function that the committer calls whenever Durable has advanced. It must precede the first Commit. An inline commit
// does not call the function.
func (s *Store) Notify(f func()) { s.notify = f }

// Durable returns the newest turn that may be acknowledged, 0 for none. Turns become durable in order.
func (s *Store) Durable() uint64 { return s.durable.Load() }

// Batch returns the writer for the rows of the next turn. It blocks while the committer is too far behind.
func (s *Store) Batch() engine.RowWriter {
	s.mu.Lock()
	if s.encoding {
		panic("persistence: Batch twice without Commit")
	}
	if s.full() {
		s.counters.waits.Add(1)
		defer reportWait(s.onBlocked, time.Now())
		for s.full() && !s.failed.Load() {
			s.room.Wait()
		}
	}
	s.encoding = true
	defer s.mu.Unlock()
	return s.growing
}

// AwaitRoom waits for at most limit until Batch would not block, and reports whether that is so.
func (s *Store) AwaitRoom(limit time.Duration) bool {
	if int(s.counters.queued.Load()) <= s.opts.QueueBytes {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if limit > 0 && s.full() {
		began := time.Now()
		s.counters.waits.Add(1)
		defer reportWait(s.onBlocked, began)
		defer time.AfterFunc(limit, s.wake).Stop()
		for s.full() && !s.failed.Load() && time.Since(began) < limit {
			s.room.Wait()
		}
	}
	return !s.full() || s.failed.Load()
}

// Queued returns how many bytes of rows wait in memory for the log or for Pebble. Any goroutine may call it.
func (s *Store) Queued() int { return int(s.counters.queued.Load() + s.applier.waiting.Load()) }

func (s *Store) full() bool { return !s.growing.Empty() && s.growing.Len() > s.opts.QueueBytes }

// Commit hands the rows written since Batch to the committer, as turn seq. It does not wait for the disk.
func (s *Store) Commit(seq uint64) {
	s.mu.Lock()
	s.handOver(seq)
	s.counters.queued.Store(int64(s.growing.Len()))
	s.mu.Unlock()
	s.work.Signal()
}

// handOver submits the rows written since Batch. mu is held.
func (s *Store) handOver(seq uint64) {
	if !s.encoding || seq <= s.last {
		panic(fmt.Sprintf("persistence: Commit of turn %d after %d", seq, s.last))
	}
	s.encoding = false
	s.last = seq
	s.counters.turns.Add(1)
	s.SetUnapplied(int64(s.committing+s.growing.Len()) + s.late.bytes.Load())
}

// CommitInline is Commit for a caller that may write to the disk itself. If the store expects that to be quick, it
// returns write. The caller must then call write, which returns when the turn is durable. Another goroutine may call
// Batch and Commit meanwhile. If CommitInline returns nil, the committer has the turn.
//
// Under the policy Always the turn needs a sync. The caller gets it only if maySync is true.
func (s *Store) CommitInline(seq uint64, maySync bool) (write func()) {
	s.mu.Lock()
	idle := s.spare != nil && s.last == s.durable.Load()
	if !idle || !s.quick(maySync) {
		s.mu.Unlock()
		s.Commit(seq)
		return nil
	}
	s.handOver(seq)
	s.inline.batch, s.inline.seq = s.takeBatch()
	s.mu.Unlock()
	return s.inline.write
}

// commitInline is the write that CommitInline returns.
func (s *Store) commitInline() {
	b := s.inline.batch
	s.giveBack(b, s.commit(b, s.inline.seq))
}

const (
	// inlineBytes is the size of the largest batch that is written inline. For more it pays to wake the committer.
	inlineBytes = 128 << 10
	// inlineSync is how long the last sync may have taken for the next to be inline. The server hands the loop over at twice that.
	inlineSync = 2500 * time.Microsecond
)

// quick reports whether an inline commit of the growing batch is expected to be quick.
func (s *Store) quick(maySync bool) bool {
	if Policy(s.policy.Load()) == Always && !(maySync && s.wal.syncsWithin(inlineSync)) {
		return false
	}
	return s.growing.Len() <= inlineBytes && s.wal.fits(s.growing.Len()) && !s.applier.full.Load() && !s.Throttles()
}

// SyncTime returns how long the newest sync has taken. Any goroutine may call it.
func (s *Store) SyncTime() time.Duration { return time.Duration(s.wal.took.Load()) }

// takeBatch takes the rows of the turns up to seq for a commit. No other commit begins before giveBack. mu is held.
func (s *Store) takeBatch() (b *rowbatch.Builder, seq uint64) {
	b = s.growing
	s.growing, s.spare, s.committing = s.spare, nil, b.Len()
	s.counters.queued.Store(0)
	return b, s.last
}

// giveBack ends a commit: it hands the rows to the applier, and the batch becomes the spare.
func (s *Store) giveBack(b *rowbatch.Builder, number uint64) {
	queued, taken := false, false
	if number > 0 {
		queued, taken = s.bufferCommit(b, number)
	}
	if taken {
		b = newBatch()
	} else {
		b = s.recycled(b)
	}
	s.mu.Lock()
	if s.spare = b; !queued {
		s.disk.unapplied.Add(-min(int64(s.committing), s.disk.unapplied.Load()))
	}
	s.committing = 0
	more := s.closing || s.last != s.durable.Load()
	s.mu.Unlock()
	if more {
		s.work.Signal()
	}
	s.advanced.Broadcast()
}

// bufferCommit adds a commit to the write buffer, now or later. Its results are those of bufferLater.
func (s *Store) bufferCommit(b *rowbatch.Builder, number uint64) (queued, taken bool) {
	if s.behind() {
		defer reportWait(s.onHeld, time.Now())
	}
	if queued, taken = s.bufferLater(b, number); !queued {
		s.gather(b.Batch(), number, 0)
	}
	return queued, taken
}

// settled notes that the write buffer has got so many bytes of queued commits.
func (s *Store) settled(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.unapplied.Add(-min(int64(bytes), s.disk.unapplied.Load()))
}

func newBatch() *rowbatch.Builder { return rowbatch.NewBuilder(0) }

// recycled returns an empty batch. It keeps a large one only while large commits continue. No other commit is running.
func (s *Store) recycled(b *rowbatch.Builder) *rowbatch.Builder {
	switch keep := int(s.opts.Memory / 8); {
	case b.Cap() >= largeBatch: // the write buffer may keep it
		return newBatch()
	case b.Len() > keep/2:
		s.large = time.Now()
	case b.Cap() > keep && time.Since(s.large) > time.Second:
		return newBatch()
	}
	b.Reset()
	return b
}

// commits is the committer.
func (s *Store) commits() {
	defer s.quit()
	for {
		b, seq, ok := s.next()
		if !ok {
			return
		}
		number := s.commit(b, seq)
		s.notify()
		s.giveBack(b, number)
	}
}

// next waits for turns and takes them. ok is false when the store has failed, or is closing and has no more turns.
func (s *Store) next() (b *rowbatch.Builder, seq uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.failed.Load() {
		if !s.encoding && s.spare != nil {
			if s.last != s.durable.Load() {
				b, seq = s.takeBatch()
				s.room.Signal()
				return b, seq, true
			}
			if s.closing {
				break
			}
		}
		s.work.Wait()
	}
	return nil, 0, false
}

// commit appends b, the rows of the turns up to seq, to the WAL, and returns the number of its record. Turns without rows need no
// record, and return 0: they are durable when the turns before them are.
func (s *Store) commit(b *rowbatch.Builder, seq uint64) (number uint64) {
	began := time.Now()
	if !b.Empty() {
		number = s.wal.append(s, b.Batch())
		s.tap(number, b.Batch())
		if Policy(s.policy.Load()) == Always {
			s.wal.sync(s)
		}
	}
	if s.failed.Load() { // on another goroutine: nothing is acknowledged any more
		return 0
	}
	s.counters.committed(time.Since(began), b.Len())
	s.durable.Store(seq)
	return number
}

// quit runs when the committer ends, and wakes the goroutines that wait for it. A panic ends the process like any other error.
func (s *Store) quit() {
	if p := recover(); p != nil {
		defer func() { s.room.Broadcast(); s.advanced.Broadcast() }()
		s.fail(fmt.Sprint("commit: ", p))
	}
	s.room.Broadcast()
	s.advanced.Broadcast()
}

// wake wakes the goroutines that wait for the committer, so that they notice a failure or a full disk.
func (s *Store) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.work.Broadcast()
	s.room.Broadcast()
	s.advanced.Broadcast()
}

// Sync returns when every submitted turn is on disk, whatever the policy is. It fails instead of waiting for disk space.
func (s *Store) Sync() error {
	s.mu.Lock()
	for target := s.last; s.durable.Load() < target; {
		if s.failed.Load() {
			s.mu.Unlock()
			return fmt.Errorf("sync: the store has failed")
		}
		if s.disk.blocked.Load() > 0 {
			s.mu.Unlock()
			return fmt.Errorf("sync: %w", syscall.ENOSPC)
		}
		s.advanced.Wait()
	}
	s.mu.Unlock()
	s.syncLog()
	return nil
}

// syncLog syncs the log. Any goroutine may call it.
func (s *Store) syncLog() {
	began := time.Now()
	s.wal.sync(s)
	s.counters.lastSync.Store(int64(time.Since(began)))
}

// noSyncTicks is how many periods pass between two syncs under the policy No. Operating systems keep what was written
// to a file for about as long.
const noSyncTicks = 30

// tick does what is due once in a period: the sync of EverySec, the seal, and the removal of surplus WAL files.
func (s *Store) tick(n int) {
	if p := Policy(s.policy.Load()); s.wal.Unsynced() && (p == EverySec || p == No && n%noSyncTicks == 0) {
		s.syncLog()
	}
	s.seal()
	s.must("release the WAL", s.releaseLog(0))
}

// seal appends an empty commit to an idle WAL. Each record says up to which earlier one the WAL was synced, so corruption of the last
// real commit is then not mistaken for a torn write, which a start would drop silently. The record also lets released files be
// removed, which is its only use on a full disk.
func (s *Store) seal() {
	w := &s.wal
	newest := w.Newest()
	rests := newest == w.newest && !w.Unsynced()
	w.newest = newest
	if !rests || (newest == w.sealed || s.Full()) && !w.Wasteful() {
		return
	}
	s.mu.Lock()
	if s.encoding || s.spare == nil || s.last != s.durable.Load() { // there is something to commit after all
		s.mu.Unlock()
		return
	}
	b, _ := s.takeBatch()
	s.growing, s.inline.batch = newBatch(), nil // the old ones keep much memory
	s.mu.Unlock()
	w.sealed = w.append(s, b.Batch())
	s.tap(w.sealed, b.Batch())
	w.Rest()
	w.sync(s)
	s.giveBack(newBatch(), w.sealed)
}

// finish commits and syncs the remaining turns, flushes them, and ends the store's goroutines.
func (s *Store) finish() {
	s.mu.Lock()
	s.closing = true
	s.mu.Unlock()
	s.work.Signal()
	s.run.Wait()
	s.late.wait()
	if !s.failed.Load() {
		s.syncLog()
	}
	s.Tables.finish()
}

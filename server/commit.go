package server

import (
	"time"

	"github.com/evald/evald/internal/handoff"
)

// How a turn becomes durable, and which goroutine runs the loop meanwhile.
//
// At the end of a turn the loop encodes the rows of all keys that the turn has touched, hands them to the store, and goes
// on with the next turn. The store commits the turn on a goroutine of its own and wakes the loop, which then sends the
// replies that had to wait (gate.go).
//
// The leader of a cluster may leave a turn open, to commit the writes of more clients together (cluster_batch.go). If it is not
// certain that it still leads, the replies to reads wait for a commit, too (cluster_reads.go).
//
// The two wake-ups take as long as a fast disk takes to sync. So if no other client needs the loop meanwhile, the loop
// writes and syncs the turn itself. This is an inline commit. It makes SET by a single client about 1.5 times as fast.
//
// A disk that was fast so far may stall at the next write. Clients that only read must still be answered then. So another
// goroutine takes the loop over when an inline commit takes too long:
//
//	                 Begin                  End: true
//	runs the loop ---------------> writes -----------------> runs the loop
//	                                 |
//	                                 |  after 5 to 10 ms: a new goroutine runs the loop,
//	                                 |  from the end of the commit on
//	                                 v
//	                            still writes --------------> ends
//	                                         End: false
//
// internal/handoff decides that.

// commits is the state of the loop's commits.
type commits struct {
	newest     uint64          // turn handed to the store
	committing bool            // commit is running inside a command: a panic there must stop the process
	inline     InlineStore     // nil: the store commits every turn
	queue      QueueStore      // nil: the store does not tell what waits
	timed      timedStore      // nil: its syncs count as quick
	background backgroundStore // nil: Commit does little on the loop
	bounded    boundedStore    // nil: Batch is not expected to block
	loop       handoff.Job
	gathering  gathering
}

// A timedStore tells how long its newest fsync has taken.
type timedStore interface{ SyncTime() time.Duration }

// A backgroundStore has a Commit that leaves all of its work to another goroutine.
type backgroundStore interface{ CommitInBackground(seq uint64) }

// A boundedStore can wait for a limited time until Batch would not block.
type boundedStore interface {
	AwaitRoom(limit time.Duration) bool
}

// initCommits prepares for commits to s.store.
func (s *Server) initCommits() {
	s.gate.enabled, s.saving.store = true, s.store
	s.commits.inline, _ = s.store.(InlineStore)
	s.commits.queue, _ = s.store.(QueueStore)
	s.commits.timed, _ = s.store.(timedStore)
	s.commits.background, _ = s.store.(backgroundStore)
	s.commits.bounded, _ = s.store.(boundedStore)
	s.disk.measured, _ = s.store.(measuredStore)
	s.delays.watchStore()
	s.commits.loop.Init(func() {
		s.delays.endInline()
		s.phases.resume()
		s.turns()
	})
}

// commit hands over what the turn has changed so far. It may be called inside a command.
func (s *Server) commit() {
	s.commits.committing = true
	if s.encodeTurn() {
		s.store.Commit(s.commits.newest)
	}
	s.commits.committing = false
}

// commitTurn ends a turn: it hands over what is left, or commits it inline. If it returns false, another goroutine runs
// the loop now, and the caller must not touch anything that belongs to the loop.
func (s *Server) commitTurn() bool {
	s.gate.noteReaders()
	s.router.askIndex()
	confirm, seq := s.router.confirmReads(), s.ks.Turn()
	if s.gate.enabled {
		s.delays.submit(seq, confirm)
	}
	if s.gathers() || s.freezer.holdsTurn() && s.preempt.depth == 0 && !s.ending.stopped || s.queueIsJammed() {
		return true
	}
	if !s.encodeTurn() {
		if confirm && !s.ending.abandoned { // an empty commit would release the replies to the dropped writes
			s.store.Batch()
			s.commits.newest = seq
			s.store.Commit(seq)
		}
		return true
	}
	switch offload := s.threads.offloadsCommit(); {
	case offload && s.commits.background != nil:
		s.commits.background.CommitInBackground(s.commits.newest)
	case offload || s.commits.inline == nil || s.preempt.depth > 0:
		s.store.Commit(s.commits.newest)
	case !s.commitInline(s.commits.newest):
		return false
	}
	s.acknowledge()
	return true
}

// commitInline commits turn seq inline if the store expects that to be quick. It returns false if the calling goroutine
// has lost the loop meanwhile.
func (s *Server) commitInline(seq uint64) bool {
	write := s.commits.inline.CommitInline(seq, s.maySync())
	if write == nil {
		return true
	}
	s.delays.inlineBegan = s.env.Nanotime()
	began := s.commits.loop.Begin()
	write()
	if s.commits.loop.End(began) {
		s.delays.Committed(s.delays.endInline())
		return true
	}
	s.Wake() // the loop must learn that the turn is durable
	return false
}

const (
	// quickSync is an fsync that hardly delays other clients: the two wake-ups of the committer take about as long.
	quickSync = 500 * time.Microsecond
	// lightTurn is the longest turn, in ns, after which a slower fsync runs inline. A longer one means that the loop has enough work to
	// gain from running it during the fsync. make bench-latency measures the first case, and make bench the second.
	lightTurn = int64(150 * time.Microsecond)
)

// maySync reports whether the loop may wait for an fsync itself, because no client is likely to need it meanwhile.
func (s *Server) maySync() bool {
	switch {
	case len(s.clients.resumed) > 0 || s.gate.hadReaders(readersGone):
		return false
	case s.commits.timed == nil || s.commits.timed.SyncTime() <= quickSync:
		return true
	}
	return !s.gate.hadReaders(readersLongGone) && s.clock.Now()-s.turnBegan < lightTurn
}

// encodeTurn encodes the rows that the turn has changed into the store's batch. It returns false if there are none.
func (s *Server) encodeTurn() bool {
	switch {
	case s.ending.abandoned:
		return false
	case !s.ks.TurnTouched():
		s.ks.EncodeTurn(nil)
		return false
	case s.store == nil:
		s.ks.Committed(s.ks.EncodeTurn(nil))
		return false
	}
	if s.freezer.holdsTurn() {
		s.freezer.wait()
	}
	s.commits.newest = s.ks.EncodeTurn(s.store.Batch())
	if s.member.store != nil {
		s.commits.gathering.begin(s.clock.Now())
	}
	return true
}

// turnLimit bounds the size of a batch. A turn that has reached it is committed before the next command runs.
const turnLimit = 4 << 20

// commitLargeTurn commits a turn that has passed turnLimit, and reports whether it did.
func (s *Server) commitLargeTurn() bool {
	if s.env.Loading || s.freezer.active() {
		return false
	}
	if !s.queueIsJammed() {
		s.commit()
		s.disk.applyWriteRefusal()
	}
	return true
}

// jamTime is how long the loop waits for room in the store's queue. A disk that is merely slow makes room sooner, and blocking is the
// cheapest backpressure. One that has stalled must not stop reads and diagnosis.
const jamTime = 250 * time.Millisecond

// queueIsJammed reports whether the turn must stay open, because the store has no room for it. Writers wait meanwhile (cluster_flow.go).
func (s *Server) queueIsJammed() bool {
	limit := jamTime
	if s.flow.jammed {
		limit = 0
	}
	s.flow.jammed = s.commits.bounded != nil && s.ks.TurnTouched() && !s.ending.stopped && !s.commits.bounded.AwaitRoom(limit)
	return s.flow.jammed
}

// storeBacklog returns how many bytes of rows wait in the store's memory.
func (s *Server) storeBacklog() int {
	if s.commits.queue == nil {
		return 0
	}
	return s.commits.queue.Queued()
}

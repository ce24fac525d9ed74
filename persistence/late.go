package persistence

// A million rows take the write buffer far longer than they take the WAL. If the committer waited for that, so would every other client's
// write. So a goroutine buffers such a batch, and the commits after it queue up in order until it has caught up.
//
// Meanwhile the write buffer lacks committed rows. That is also so for a moment after every commit: readers of the tables wait for a
// commit's number.

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/evald/evald/persistence/rowbatch"
)

const (
	lateRows  = 1 << 16 // of a batch that starts the queue
	lateBytes = 4 << 20 // commits wait while those behind the first one have more
)

type lateCommit struct {
	batch  []byte
	number uint64
}

// lateQueue has the commits that are in the WAL, and wait for the write buffer.
type lateQueue struct {
	mu      sync.Mutex
	shorter sync.Cond
	commits []lateCommit // the first one is being buffered
	bytes   atomic.Int64
}

// bufferLater queues a commit if it is large, or if others are queued. taken says that b may not be used again.
func (s *Store) bufferLater(b *rowbatch.Builder, number uint64) (queued, taken bool) {
	q, c := &s.late, lateCommit{b.Batch(), number}
	if taken = b.Count() >= lateRows; !taken && q.bytes.Load() == 0 {
		return false, false
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.commits) > 0 && q.bytes.Load()-int64(len(q.commits[0].batch)) > lateBytes-int64(len(c.batch)) {
		q.shorter.Wait()
	}
	if !taken && len(q.commits) == 0 {
		return false, false
	}
	if !taken {
		c.batch = bytes.Clone(c.batch)
	}
	q.bytes.Add(int64(len(c.batch)))
	if q.commits = append(q.commits, c); len(q.commits) == 1 {
		go s.bufferQueued(c)
	}
	return true, taken
}

// bufferQueued buffers commits until the queue is empty. c is the first.
func (s *Store) bufferQueued(c lateCommit) {
	for q := &s.late; ; {
		s.gather(c.batch, c.number, 0)
		s.settled(len(c.batch))
		q.mu.Lock()
		q.bytes.Add(-int64(len(c.batch)))
		q.commits[0] = lateCommit{}
		q.commits = q.commits[1:]
		more := len(q.commits) > 0
		if more {
			c = q.commits[0]
		}
		q.mu.Unlock()
		if q.shorter.Broadcast(); !more {
			return
		}
	}
}

// wait returns when the queue is empty.
func (q *lateQueue) wait() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.commits) > 0 {
		q.shorter.Wait()
	}
}

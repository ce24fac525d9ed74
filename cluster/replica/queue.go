package replica

import (
	"errors"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// This file has the goroutines between a node's core and its disk.

// queue holds messages, and one goroutine at a time works on them, in order. It has no limit (see Node).
type queue struct {
	mu     sync.Mutex
	more   sync.Cond // wakes run
	list   []*raftpb.Message
	spare  []*raftpb.Message
	do     func([]*raftpb.Message) // what there is to do. The slice is valid until it returns
	busy   bool                    // a goroutine does it
	closed bool
}

func (q *queue) init(do func([]*raftpb.Message)) { q.more.L, q.do = &q.mu, do }

func (q *queue) put(ms []*raftpb.Message) {
	if len(ms) > 0 {
		q.add(ms)
		q.more.Signal()
	}
}

// add is put for messages that may wait until somebody calls more.Signal or work.
func (q *queue) add(ms []*raftpb.Message) {
	q.mu.Lock()
	q.list = append(q.list, ms...)
	q.mu.Unlock()
}

// run does what there is to do until the queue is closed.
func (q *queue) run() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !q.closed {
		if len(q.list) == 0 || q.busy {
			q.more.Wait()
			continue
		}
		q.empty()
	}
	for q.busy {
		q.more.Wait()
	}
}

// work does it on the calling goroutine, which need not wake another one. If one is at it already, that one does the rest.
func (q *queue) work() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.busy {
		q.empty()
	}
}

// empty works until there are no messages. mu is held, but not meanwhile.
func (q *queue) empty() {
	q.busy = true
	for len(q.list) > 0 && !q.closed {
		clear(q.spare)
		q.list, q.spare = q.spare[:0], q.list
		q.mu.Unlock()
		q.do(q.spare)
		q.mu.Lock()
	}
	if q.busy = false; q.closed {
		q.more.Broadcast()
	}
}

func (q *queue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.more.Broadcast()
}

// writeLog gives the log what the core wants written: whatever has come since the last time, with one sync.
func (n *Node) writeLog(ms []*raftpb.Message) {
	sync, err := n.log.Append(ms...)
	if err == nil && sync {
		err = n.log.Sync()
	}
	if n.must("write the WAL", err); err != nil {
		return // the data is abandoned, and the entries stay unacknowledged
	}
	n.lock()
	for _, m := range ms {
		n.core.finished(n.now(), m)
	}
	n.unlock()
}

// takeEntries gives the tables the committed entries.
func (n *Node) takeEntries(ms []*raftpb.Message) {
	for _, m := range ms {
		for _, e := range m.GetEntries() {
			if n.unreadable = n.unreadable || !n.takeEntry(e); n.unreadable {
				return
			}
		}
		n.lock()
		n.core.finished(n.now(), m)
		n.unlock()
	}
}

// takeEntry gives the tables a committed entry. It returns false if this program cannot read the entry.
func (n *Node) takeEntry(e *raftpb.Entry) bool {
	var members []byte
	var err error
	if changesMembers(e) {
		n.lock()
		members, err = n.core.changeMembers(n.now(), e)
		n.unlock()
	}
	rows, part, readErr := n.reader.next(e)
	if err == nil {
		err = readErr
	}
	if err != nil {
		n.end(err)
		return false
	}
	if !part {
		n.tables.Apply(e.GetIndex(), e.GetTerm(), rows, members)
		if n.o.Tap != nil {
			n.o.Tap.Add(e.GetIndex(), rows)
		}
	}
	return true
}

// must ends the process after an error of the log, unless the node is closing in order to discard its data.
func (n *Node) must(what string, err error) {
	if err == nil || errors.Is(err, syscall.ENOSPC) && n.o.Abandon != nil && n.o.Abandon() {
		return
	}
	n.o.Fatal(what + ": " + err.Error())
}

// A wastefulLog knows when a seal would let it remove files. That is worth the seal's space on a full disk.
type wastefulLog interface{ Wasteful() bool }

// releases frees the files of the log that nobody needs any more, and seals the log when it rests.
func (n *Node) releases() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for done := uint64(0); ; {
		select {
		case <-n.stop:
			return
		case <-t.C:
		}
		if log, ok := n.log.(wastefulLog); !n.tables.Full() || ok && log.Wasteful() {
			n.must("seal the log", n.log.Seal())
		}
		applied, _ := n.tables.Applied()
		full := min(n.log.Full(), applied)
		if full > done && !n.tables.Persist(full) {
			continue
		}
		done = max(done, full) // released again each time, because followers catch up
		n.lock()
		// The tables can be ahead of the Raft library, which reads what it takes for unapplied before an election.
		most, followers, retained := min(done, n.core.applied), n.core.needed(), n.core.retained()
		n.unlock()
		fits := n.logFits()
		if retained >= most || !fits {
			retained = most
		}
		if n.o.Tap != nil && fits { // the archive counts as a follower
			followers = min(followers, max(n.o.Tap.Needed(), 1)-1)
		}
		n.must("release the WAL", n.log.Release(retained, followers))
	}
}

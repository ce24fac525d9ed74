package replica

import (
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/storeformat"
)

// Store is what one server sees of a Node. It implements server.ClusterStore, where its methods are described. The server calls
// them from its loop, unless they say otherwise.
type Store struct {
	n    *Node
	feed feed
	term uint64 // in which the server last began to lead

	notify  func()
	durable atomic.Uint64
	applied atomic.Uint64
	lease   atomic.Int64 // time until which the server may answer reads alone, 0: not at all
	excess  atomic.Int64
}

// maxGathered is how many bytes of rows may wait for an entry before Batch blocks.
const maxGathered = 64 << 20

// ErrAttached is the error of a second server on one node.
var ErrAttached = errors.New("the node has a server already")

// Attach returns a store for a new server. The one before must be closed.
func (n *Node) Attach() (*Store, error) {
	n.lock()
	defer n.unlock()
	if n.store != nil {
		return nil, ErrAttached
	}
	n.core.attach()
	n.store = &Store{n: n, notify: func() {}}
	return n.store, nil
}

// publish tells the server what its turns and its lease have become. n.mu is held. It reports whether turns have become durable,
// or writers may continue.
func (s *Store) publish() bool {
	s.lease.Store(s.n.core.leaseEnd())
	s.applied.Store(s.n.core.lead.lastApplied) // before durable
	excess := s.n.core.excess()
	relieved := s.excess.Swap(excess) > excess
	if d := s.n.core.lead.durable; d != s.durable.Load() {
		s.durable.Store(d)
		return true
	}
	return relieved
}

// Load fills ks with the rows of the tables. What is committed meanwhile comes by Follow.
func (s *Store) Load(ks *engine.Keyspace, progress func(done, total int) error) error {
	n := s.n
	n.mu.Lock()
	n.core.lead.loads, n.core.lead.loadsFrom = true, n.core.applied
	n.core.figures.loads++
	n.core.placement.starting = true
	n.mu.Unlock()
	index, err := n.tables.Load(ks, progress)
	if err != nil {
		return err
	}
	s.feed.index = index
	n.lock()
	n.core.raised = n.core.raised || ks.Format() >= storeformat.Minimum
	n.core.setLastApplied(index)
	n.core.setHasKeyspace(true)
	n.unlock()
	return nil
}

// Batch returns the writer for the rows of the next turn. It blocks while too many rows wait for other nodes.
func (s *Store) Batch() engine.RowWriter {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	for !n.core.takesRows() {
		n.changed.Wait()
	}
	return n.core.begin()
}

// Commit hands over the rows written since Batch.
func (s *Store) Commit(seq uint64) {
	n := s.n
	n.lock()
	n.core.commitTurn(n.now(), seq, time.Now().UnixMicro())
	n.unlock()
}

// CommitInBackground is Commit, but another goroutine makes the entry and sends it to the followers.
func (s *Store) CommitInBackground(seq uint64) {
	n := s.n
	n.mu.Lock()
	n.core.commitTurn(n.now(), seq, time.Now().UnixMicro())
	n.mu.Unlock()
	select {
	case n.proposals <- struct{}{}:
	default:
	}
}

// Durable returns the newest turn that a majority has. Any goroutine may call it.
func (s *Store) Durable() uint64 { return s.durable.Load() }

// Applied returns the newest committed entry that the keyspace has. On the leader it covers all turns up to Durable.
func (s *Store) Applied() uint64 { return s.applied.Load() }

// Notify names the function to call when Durable has advanced or there is a new View.
func (s *Store) Notify(f func()) {
	s.n.lock()
	s.notify = f
	s.n.unlock()
}

// View returns what this node knows of the cluster. Any goroutine may call it.
func (s *Store) View() *cluster.View { return s.n.View() }

// Follow gives w the rows of committed entries that the keyspace lacks.
func (s *Store) Follow(w engine.RowWriter) (rest bool, err error) {
	n := s.n
	if err := n.Err(); err != nil {
		return false, err
	}
	readable := n.readable.Load()
	if s.feed.index >= readable {
		return false, nil
	}
	rest, err = s.feed.next(n.log, readable, w)
	n.lock()
	n.core.setLastApplied(s.feed.index)
	n.unlock()
	return rest, err
}

// Lead lets the server lead if this node was elected.
func (s *Store) Lead() bool {
	s.n.lock()
	defer s.n.unlock()
	s.term = s.n.core.term
	return s.n.core.becomeLeader(s.feed.index)
}

// Time estimates the leader's server time, in unix ns. stored is the keyspace's timestamp. If known is false, this node has not
// heard of any leader's time, and now comes from wall clocks.
func (s *Store) Time(stored int64) (now int64, known bool) {
	return s.n.core.time.estimate(s.n.now(), stored)
}

// PublishTime takes the server's time, or 0 if it follows, and its wall clock. It returns the span of times that is neither
// behind nor ahead of a majority of the wall clocks. All are in unix ns.
func (s *Store) PublishTime(now, wall int64) (earliest, latest int64) {
	return s.n.core.time.publish(s.n.now(), s.term, now, wall)
}

// Resign ends the server's lead.
func (s *Store) Resign() (clean bool) {
	s.n.lock()
	defer s.n.unlock()
	clean, lastApplied := s.n.core.stepDown()
	s.feed = feed{}
	s.feed.index = lastApplied
	return clean
}

// MayRead reports whether this node holds a lease. The clock is read here, after what the server has read.
func (s *Store) MayRead() bool { return s.n.now() < s.lease.Load() }

// ReadIndex calls ready when the keyspace has all that is committed now. Any goroutine may call it.
func (s *Store) ReadIndex(ready func(ok bool)) {
	s.n.lock()
	s.n.core.readIndex(s.n.now(), ready)
	s.n.unlock()
}

// Transfer gives the lead to another node. Any goroutine may call it.
func (s *Store) Transfer(to uint64, done func(error)) { s.n.Transfer(to, done) }

// Change adds or removes a node. Any goroutine may call it.
func (s *Store) Change(c cluster.Change, done func(error)) { s.n.Change(c, done) }

// Meet adds the node with the address of n, which it first asks for its id. done may run on any goroutine.
func (s *Store) Meet(n cluster.Node, done func(error)) {
	l, ok := s.n.o.Transport.(locator)
	if !ok {
		done(errors.New("the transport cannot identify a new node"))
		return
	}
	go func() {
		var err error
		if n.ID, err = l.IdentifyNode(n); err != nil {
			done(err)
			return
		}
		s.Change(cluster.Change{Add: n}, done)
	}()
}

// Dial connects this server to that of another node.
func (s *Store) Dial(node uint64) (net.Conn, error) { return s.n.o.Transport.Dial(node) }

// Accept names the function that takes connections of other servers.
func (s *Store) Accept(f func(net.Conn)) { s.n.o.Transport.Accept(f) }

// SetFsync refuses policies that the nodes of a cluster cannot keep.
func (s *Store) SetFsync(policy string) error {
	if policy != "always" {
		return errors.New("appendfsync must be always in a cluster: Raft requires durable writes")
	}
	return nil
}

// syncTime is how long Sync waits for a commit of a small entry.
const syncTime = 5 * time.Second

// Sync returns when every turn handed over is durable. It fails if the commits stop.
func (s *Store) Sync() error { return s.sync(false) }

// SyncUnlessStalled is Sync for a shutdown. It also fails once the oldest write has waited for cluster.StallTime, however large it is.
func (s *Store) SyncUnlessStalled() error { return s.sync(true) }

func (s *Store) sync(hurries bool) error {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.core
	for commit, since := c.commit, n.now(); c.lead.durable < c.lead.newest; n.changed.Wait() { // each tick wakes it
		if c.commit != commit {
			commit, since = c.commit, n.now()
		}
		if time.Duration(n.now()-since) > c.commitTimeout() || !c.leads() || hurries && c.stall.report.age >= cluster.StallTime {
			return errors.New("sync: a majority has not acknowledged the latest commits")
		}
	}
	return nil
}

// SlowestCommit returns how long the longest commit since its last call has taken.
func (s *Store) SlowestCommit() time.Duration {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	l := &s.n.core.lead
	d := l.slowest
	l.slowest = 0
	return time.Duration(d)
}

// AppendInfo appends lines for INFO persistence.
func (s *Store) AppendInfo(dst []byte) []byte {
	m := s.n.tables.Metrics()
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	f := &s.n.core.figures
	if l := &s.n.core.lead; !l.batch.Empty() {
		m.Queued = int64(l.batch.Len())
	}
	m.Times, m.CommitTime = &f.times, time.Duration(f.sum)
	m.Turns, m.Commits, m.Bytes = f.turns, f.commits, f.bytes
	m.LastCommit, m.MaxCommit = time.Duration(f.last), time.Duration(f.longest)
	if f.commits > 0 {
		m.MeanCommit = time.Duration(f.sum / f.commits)
	}
	return fmt.Appendf(m.AppendInfo(dst), "keyspace_repairs:%d\r\nkeyspace_reloads:%d\r\n", f.repairs, max(0, f.loads-1))
}

// Close ends the server's use of the node, which goes on as a follower. A next server may Attach.
func (s *Store) Close() error {
	s.n.o.Transport.Accept(nil)
	s.n.lock()
	defer s.n.unlock()
	s.n.core.attach()
	s.n.store = nil
	return nil
}

// CompactSoon is persistence.Tables.CompactSoon.
func (s *Store) CompactSoon() {
	if t, ok := s.n.tables.(directoryTables); ok {
		t.CompactSoon()
	}
}

// FitBuffers passes maxmemory on to the tables; see persistence.Tables.FitBuffers.
func (s *Store) FitBuffers(maxMemory int) {
	if t, ok := s.n.tables.(directoryTables); ok {
		t.FitBuffers(maxMemory)
	}
}

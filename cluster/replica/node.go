package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence"
)

// Node is a replica at work: a core with a clock, a disk and connections to the other nodes. It lives until the process ends, or
// until it has copied the store of another node.
// The servers that use it, one after the other, each get a Store (store.go).
//
// There is no goroutine for the core. Whoever has news for it locks mu, tells it, and hands on what the core wants done:
//
//	the server's loop, connections, ticks --> core --> writer: the log --> core
//	                                               --> taker: the tables --> core
//	                                               --> Transport.Send
//
// The writer and the taker are goroutines, but a connection that brings entries does the writer's work itself if it can.
//
// Nobody waits with mu locked. So the queues to the writer and the taker have no limit: a full one would stop the core, which
// then could not take what would empty it. The core itself watches how much the writer has to do (disk.go), and the library
// how much the taker has.
type Node struct {
	o        Options
	log      Log
	tables   Tables
	measured measuredTables // the same, or nil
	start    time.Time
	now      func() int64 // the core's clock: ns since start

	mu       sync.Mutex // guards the fields below
	core     *core
	store    *Store     // the present server's, nil: none
	changed  *sync.Cond // the core has changed
	outbox   outbox
	late     *time.Timer // sends what the outbox holds back
	lateSet  bool
	writes   bool  // who has locked mu works on the writer's queue afterwards
	followed int64 // when the server was last told to follow

	view           atomic.Pointer[cluster.View]
	readable       atomic.Uint64 // what core.readable is
	majorityGrowth atomic.Int64  // see core.majorityGrowth

	writer, taker queue
	reader        reader // of the taker
	unreadable    bool   // the taker has met an entry that it cannot read

	proposals chan struct{} // wakes the goroutine of ticks for CommitInBackground

	copying atomic.Bool
	ended   chan struct{} // closed when the node cannot go on
	once    sync.Once
	err     error // why. It is set before ended is closed
	stop    chan struct{}
	run     sync.WaitGroup
}

// Options say how a node is opened.
type Options struct {
	ID        uint64
	Cluster   string // UUID
	Log       Log
	Tables    Tables
	Transport Transport
	// Tap, if set, gets every committed entry. Only OpenDirectory can begin it.
	Tap persistence.Tap
	// ElectionTimeout applies until Store.Tune is called. It is at least the default of 500 ms.
	ElectionTimeout time.Duration
	// NoVote makes this node a permanent learner.
	NoVote bool
	// Events takes what is worth knowing. Default: discarded.
	Events *slog.Logger
	// Fatal ends the process after an error of the disk, for nothing may be acknowledged after it. It must not return.
	Fatal func(line string)
	// Abandon is persistence.Options.Abandon. It also decides whether a log that waits for disk space is fatal when the node closes.
	Abandon func() bool
}

// Log is the log of a replica: *raftlog.Log.
type Log interface {
	raft.Storage
	Append(ms ...*raftpb.Message) (sync bool, err error)
	Sync() error
	Seal() error
	Full() uint64
	Release(tables, followers uint64) error
	Close() error
}

// Tables are the rows of committed entries on disk: *persistence.Tables, but for the members (directory.go).
type Tables interface {
	Applied() (index, term uint64)
	Members() []byte
	Apply(index, term uint64, batch, members []byte)
	Persist(index uint64) bool
	Load(ks *engine.Keyspace, progress func(done, total int) error) (index uint64, err error)
	SaveCopy(dir string, keep int) error
	Checkpoint(dir string) error
	WriteError() error
	Full() bool
	Metrics() persistence.Metrics
	Close() error
}

// Transport connects a node with the others. Package peer has the one over TCP.
type Transport interface {
	// Send sends messages. It never waits, and may lose some. They are not changed afterwards.
	Send(messages []*raftpb.Message)
	// Members says who belongs to the cluster, this node included. It is called whenever that changes.
	Members(nodes []cluster.Node)
	// FetchCopy copies the store of another node. It returns when the copy is whole and on disk, beside the present store.
	FetchCopy(from uint64) error
	// Dial and Accept are those of server.ClusterStore.
	Dial(node uint64) (net.Conn, error)
	Accept(f func(net.Conn))
}

// A locator is a Transport that finds out addresses and ids, as that of package peer does.
type locator interface {
	Node() cluster.Node
	IdentifyNode(cluster.Node) (uint64, error)
}

// ErrCopied is why a node ends when its store is to be replaced by the copy of another node's.
var ErrCopied = errors.New("replacing the store with a snapshot from another node")

// Open starts a node.
func Open(o Options) (*Node, error) {
	if o.Events == nil {
		o.Events = slog.New(slog.DiscardHandler)
	}
	if o.Fatal == nil {
		o.Fatal = func(line string) {
			fmt.Fprintln(os.Stderr, line)
			os.Exit(1)
		}
	}
	n := &Node{o: o, log: o.Log, tables: o.Tables, start: time.Now(), ended: make(chan struct{}), stop: make(chan struct{})}
	n.now = func() int64 { return int64(time.Since(n.start)) }
	n.proposals = make(chan struct{}, 1)
	n.changed = sync.NewCond(&n.mu)
	n.measured, _ = o.Tables.(measuredTables)
	n.majorityGrowth.Store(unlimited)
	applied, _ := n.tables.Applied()
	var err error
	n.core, err = newCore(config{id: o.ID, log: n.log, applied: applied, members: n.tables.Members(),
		now: n.now(), wall: time.Now().UnixNano(), timeout: o.ElectionTimeout, noVote: o.NoVote})
	if err != nil {
		return nil, err
	}
	n.late = time.AfterFunc(lateTime, n.sendLate)
	n.writer.init(n.writeLog)
	n.taker.init(n.takeEntries)
	n.run.Go(n.writer.run)
	n.run.Go(n.taker.run)
	n.run.Go(n.ticks)
	n.run.Go(n.releases)
	n.lock()
	n.unlock()
	return n, nil
}

// lock begins a change of the core, and unlock ends it.
func (n *Node) lock() { n.mu.Lock() }

// unlock does what the core wants done.
func (n *Node) unlock() {
	var calls []func()
	var notify func()
	var out []*raftpb.Message
	for {
		w := n.core.ready()
		if f := n.publish(); f != nil { // before messages leave: a lease that has ended must not be used any more
			notify = f
		}
		if w.empty() {
			break
		}
		calls = append(calls, w.calls...)
		if len(w.members) > 0 {
			n.o.Transport.Members(nodesOf(w.members))
		}
		out = append(out, w.messages...)
		n.write(w.appends)
		n.give(w.applies)
		for _, line := range w.lines {
			n.o.Events.Info(line)
		}
		if w.copyFrom != 0 && n.copying.CompareAndSwap(false, true) {
			n.run.Go(func() { n.copy(w.copyFrom) })
		}
	}
	n.exchangeSpace()
	n.send(n.outbox.sift(n.core.now, out, n.core))
	n.writes = false
	n.mu.Unlock()
	if notify != nil {
		notify()
	}
	for _, f := range calls {
		f()
	}
}

// send sends messages, and sees to it that those which the outbox holds back follow.
func (n *Node) send(messages []*raftpb.Message) {
	if len(messages) > 0 {
		n.o.Transport.Send(messages)
	}
	if len(n.outbox.late) > 0 && !n.lateSet {
		n.lateSet = true
		n.late.Reset(lateTime)
	}
}

func (n *Node) sendLate() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lateSet = false
	n.send(n.outbox.due(n.now(), n.core))
}

func nodesOf(members []member) []cluster.Node {
	list := make([]cluster.Node, len(members))
	for i, m := range members {
		list[i] = m.clusterNode()
	}
	return list
}

// write hands messages to the writer. One without responses says only how far the log is committed, which nobody waits for: it
// goes with the next entries, or the next tick wakes the writer.
func (n *Node) write(appends []*raftpb.Message) {
	for _, m := range appends {
		if len(m.GetResponses()) > 0 && !n.writes {
			n.writer.put(appends)
			return
		}
	}
	n.writer.add(appends)
}

// give hands committed entries to the taker. Nobody waits for the tables, so the taker need not wake up for each entry: the next tick
// wakes it. Changes of the members take effect there, so they do not wait.
func (n *Node) give(applies []*raftpb.Message) {
	for _, m := range applies {
		if slices.ContainsFunc(m.GetEntries(), changesMembers) {
			n.taker.put(applies)
			return
		}
	}
	if len(applies) > 0 {
		n.taker.add(applies)
	}
}

// publish tells other goroutines what has changed. It returns the function that the server wants to be called for that.
func (n *Node) publish() (notify func()) {
	n.changed.Broadcast()
	more := n.hasMore()
	old := n.view.Load()
	news := old == nil || old.Leader != n.core.leader || old.Term != n.core.term || old.Elected != n.core.offersLead() ||
		old.Syncing == n.core.staleness.synced
	s := n.store
	if news || s != nil && s.durable.Load() != n.core.lead.durable {
		n.renewView() // before the server sees that turns are durable: WAIT asks how many nodes have them
	}
	if s != nil && (s.publish() || news || more) {
		return s.notify
	}
	return nil
}

// followEvery is how long a following server may wait for new entries while still more are on their way.
const followEvery = 5 * time.Millisecond

// hasMore reports whether the server that follows should take new entries now.
func (n *Node) hasMore() bool {
	c := n.core
	if c.lead.term != 0 || n.readable.Load() == c.readable {
		return false
	}
	last, err := n.log.LastIndex()
	if err == nil && c.readable < last && len(c.reads.asks) == 0 && c.now-n.followed < int64(followEvery) {
		return false
	}
	n.followed = c.now
	n.readable.Store(c.readable)
	return true
}

// renewView makes a new view if something has changed, and reports whether.
func (n *Node) renewView() bool {
	v := n.core.view(n.start)
	v.Cluster = n.o.Cluster
	if old := n.view.Load(); old != nil && same(old, v) {
		return false
	}
	n.view.Store(v)
	return true
}

// ticks is the clock of the core.
func (n *Node) ticks() {
	t := time.NewTimer(tickEvery)
	for {
		select {
		case <-n.stop:
			return
		case <-n.proposals:
			n.lock()
			n.unlock()
		case <-t.C:
			t.Reset(tickEvery) // counts from now, so that two ticks are never closer
			n.lock()
			n.writer.more.Signal()
			n.taker.more.Signal()
			n.core.setFull(n.tables.Full())
			n.core.space.low = n.tables.WriteError() != nil
			n.core.tick(n.now())
			n.majorityGrowth.Store(n.core.majorityGrowth())
			n.core.probe()
			if n.renewView() && n.store != nil {
				n.core.calls = append(n.core.calls, n.store.notify)
			}
			n.unlock()
		}
	}
}

// Step takes a message of another node. The calling goroutine writes the entries in it to the log, because to wake the writer takes
// as long as a fast disk. So Step may wait for the disk. Others may call it meanwhile.
//
// more says that the next message is there already. Then the writer writes, and the caller can bring the next entries: one sync
// is enough for all that come during the one before.
func (n *Node) Step(m *raftpb.Message, more bool) {
	writes := len(m.GetEntries()) > 0 && !more
	n.lock()
	n.writes = writes
	n.core.step(n.now(), m)
	n.unlock()
	if writes {
		n.writer.work()
	}
}

// Lost says that messages to a node were lost. An offer of a copy is repeated anyway.
func (n *Node) Lost(id uint64) {
	n.lock()
	n.core.unreachable(id)
	n.unlock()
}

// Heard says that another node is alive.
func (n *Node) Heard(id uint64) { n.HeardAgo(id, 0) }

// HeardAgo says that another node was alive a moment ago.
func (n *Node) HeardAgo(id uint64, age time.Duration) {
	n.lock()
	n.core.pulse(n.now(), id, age)
	n.unlock()
}

// View returns what this node knows of the cluster.
func (n *Node) View() *cluster.View { return n.view.Load() }

// Change adds or removes a node. done is called when the others agree, or with the reason why not.
func (n *Node) Change(c cluster.Change, done func(error)) {
	n.lock()
	n.core.changeCluster(c, done)
	n.unlock()
}

// Transfer gives the lead to a node, or to the one whose log is longest if to is 0.
func (n *Node) Transfer(to uint64, done func(error)) {
	n.lock()
	n.core.transfer(to, done)
	n.unlock()
}

// Checkpoint makes dir a copy of the tables, for another node. They have at least the entries up to index.
func (n *Node) Checkpoint(dir string) (index uint64, err error) {
	index, _ = n.tables.Applied()
	return index, n.tables.Checkpoint(dir)
}

// copy takes the place of this node's store by that of another one, and ends the node.
func (n *Node) copy(from uint64) {
	if err := n.o.Transport.FetchCopy(from); err != nil {
		n.o.Events.Warn("snapshot transfer failed", "node", fmt.Sprintf("%016x", from), "error", err)
		n.copying.Store(false) // it is offered again
		return
	}
	n.end(ErrCopied)
}

// Ended is closed when the node cannot go on. Err says why.
func (n *Node) Ended() <-chan struct{} { return n.ended }

// Err returns why the node has ended, nil if it has not.
func (n *Node) Err() error {
	select {
	case <-n.ended:
		return n.err
	default:
		return nil
	}
}

func (n *Node) end(err error) {
	n.once.Do(func() {
		n.err = err
		close(n.ended)
	})
	n.lock()
	if n.store != nil {
		n.core.calls = append(n.core.calls, n.store.notify)
	}
	n.unlock()
}

// Close ends the node. Its server has closed its Store before. If this node leads, it gives the lead away first, so that the
// others need not find out that it is gone.
func (n *Node) Close() error {
	if view := n.View(); view.Uncommitted < cluster.StallTime { // else no follower can catch up
		moved := make(chan struct{})
		n.Transfer(0, func(error) { close(moved) })
		select {
		case <-moved:
		case <-time.After(2 * view.ElectionTimeout):
		}
	}
	close(n.stop)
	if n.measured != nil {
		n.measured.Quit()
		if errors.Is(n.Err(), ErrCopied) {
			n.measured.SkipLastFlush()
		}
	}
	n.late.Stop()
	n.writer.close()
	n.taker.close()
	n.run.Wait()
	return errors.Join(n.log.Close(), n.tables.Close())
}

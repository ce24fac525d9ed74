package server

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/logs"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// fakeCluster joins servers of this process. Their stores share one log in memory, and the test says who leads.
type fakeCluster struct {
	t     testing.TB
	nodes []*fakeNode

	mu     sync.Mutex
	log    []fakeEntry // committed
	open   []fakeEntry // not committed yet
	held   bool        // nothing is committed until release
	early  bool        // the leader has won its election, and may not serve yet
	term   uint64
	format uint64    // that every node can read
	leader *fakeNode // nil: none
	since  time.Time
	why    string
	time   int64 // the leader's newest server time
	timeAt time.Time
}

// fakeEntry has the rows of one turn of one node.
type fakeEntry struct {
	from *fakeNode
	seq  uint64
	rows []func(engine.RowWriter)
}

// fakeNode is a server with its store.
type fakeNode struct {
	c       *fakeCluster
	id      uint64
	port    int
	options Options
	log     logBuffer
	ended   chan error // takes the result of the server's last Serve

	dialsWaiting atomic.Int32 // for silent

	// The cluster's mutex guards the rest.
	server   *Server
	view     *cluster.View
	notify   func()
	accept   func(net.Conn)
	batch    []func(engine.RowWriter)
	durable  uint64
	wall     int64
	applied  int           // so much of the log is in the keyspace
	leads    bool          // Lead has returned true
	lost     bool          // a turn was handed over that will never be committed
	match    int           // so much of the log is on its disk
	behind   bool          // Follow gives nothing
	silence  time.Duration // since it heard the leader
	stalls   bool          // its disk is stalled
	cut      bool          // no other node hears of this one
	silent   chan struct{} // dials of this node wait until it is closed
	noLease  bool
	joins    bool // it does not know the members yet
	asked    []fakeRead
	changes  []cluster.Change
	stopping bool // stop has been called
}

// fakeRead is a call of ReadIndex that waits until Follow has given the log up to index.
type fakeRead struct {
	index int
	ready func(bool)
}

type logBuffer struct {
	mu    sync.Mutex
	b     bytes.Buffer
	heard func(line string) // is told of every line
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.heard != nil {
		l.heard(string(p))
	}
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// newFakeCluster runs n servers until the test ends. The first one leads. change may change the options of each.
func newFakeCluster(t testing.TB, n int, change func(o *Options)) *fakeCluster {
	t.Helper()
	c := &fakeCluster{t: t}
	for i, addr := range freeAddrs(t, n) {
		node := &fakeNode{c: c, id: uint64(i + 1), port: addr.Port, ended: make(chan error, 1)}
		node.options = Options{Addr: addr.String(), Dir: t.TempDir(), Config: testConfig(),
			Settings:  map[string]string{},
			Log:       logs.New(io.MultiWriter(&node.log, t.Output())).With("node", i),
			OpenStore: func(string, string) (Store, error) { return node, nil }}
		if change != nil {
			change(&node.options)
		}
		c.nodes = append(c.nodes, node)
	}
	c.elect(0)
	for _, node := range c.nodes {
		node.start()
	}
	return c
}

// freeAddrs returns n addresses for clients whose ports for questions to a Sentinel are free, too.
func freeAddrs(t testing.TB, n int) (addrs []*net.TCPAddr) {
	t.Helper()
	for range n {
		addrs = append(addrs, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: proctest.FreeNodePorts(t, 2)}) // the second is for tls-port
	}
	return addrs
}

// start runs the node's server, and makes a new one whenever Serve returns ErrReload. It returns when the first one is ready.
func (n *fakeNode) start() {
	n.c.mu.Lock()
	n.stopping = false
	n.c.mu.Unlock()
	first := make(chan struct{})
	ready := sync.OnceFunc(func() { close(first) })
	go func() {
		err := ErrReload
		for err == ErrReload {
			var s *Server
			o := n.options
			o.Told = func(state State) {
				if n.options.Told != nil {
					n.options.Told(state)
				}
				if state == Ready {
					ready()
				}
			}
			if s, err = New(o); err != nil {
				break
			}
			n.c.mu.Lock()
			n.server = s
			if n.stopping { // the previous server reloaded before it saw the request
				s.stop("the test has ended it")
			}
			n.c.mu.Unlock()
			err = s.Serve()
		}
		n.ended <- err
	}()
	select {
	case <-first:
	case err := <-n.ended:
		n.c.t.Fatal(err)
	}
	n.c.t.Cleanup(func() { n.stop() })
}

// stop ends the node's server.
func (n *fakeNode) stop() error {
	n.c.mu.Lock()
	s := n.server
	n.stopping = true
	n.c.mu.Unlock()
	s.Close()
	err := <-n.ended
	n.ended <- err
	return err
}

// change changes the cluster by f, and tells every node.
func (c *fakeCluster) change(f func()) {
	c.mu.Lock()
	f()
	if !c.held {
		c.commit()
	}
	for _, n := range c.nodes {
		n.view = c.viewOf(n)
	}
	calls := c.takeReady()
	c.mu.Unlock()
	for _, f := range calls {
		f()
	}
}

// commit makes the open entries durable, except those of a node that has lost the lead.
func (c *fakeCluster) commit() {
	for _, e := range c.open {
		if e.from != c.leader || e.from.cut {
			e.from.lost = e.from.lost || len(e.rows) > 0
			continue
		}
		c.log = append(c.log, e)
		e.from.durable = e.seq
		e.from.applied = len(c.log)
	}
	c.open = nil
}

// takeReady returns the functions to call when the mutex is free.
func (c *fakeCluster) takeReady() (calls []func()) {
	for _, n := range c.nodes {
		if n.notify != nil {
			calls = append(calls, n.notify)
		}
		n.asked = slices.DeleteFunc(n.asked, func(r fakeRead) bool {
			if n.applied >= r.index {
				calls = append(calls, func() { r.ready(true) })
			}
			return n.applied >= r.index
		})
	}
	return calls
}

func (c *fakeCluster) viewOf(n *fakeNode) *cluster.View {
	v := &cluster.View{Cluster: "5f3759df-0000-4000-8000-000000000000", Self: n.id, Term: c.term, Since: c.since, Why: c.why, Commit: uint64(len(c.log))}
	v.Format = c.format
	leader := c.leader
	if n.cut || leader != nil && leader.cut {
		leader = nil
	}
	if leader != nil {
		v.Leader, v.Elected = leader.id, leader == n && !c.early
	}
	for _, other := range c.nodes {
		node := cluster.Node{ID: other.id, Host: "127.0.0.1", Port: other.port, Alive: other == n || !other.cut && !n.cut}
		if leader == n {
			if !other.cut && !other.stalls {
				other.match = len(c.log)
			}
			node.Match = uint64(other.match)
		}
		if !node.Alive {
			node.Lag = time.Minute
		} else if other == leader {
			node.Lag = n.silence
		}
		v.Nodes = append(v.Nodes, node)
	}
	if n.joins {
		v.Nodes = nil
	}
	return v
}

// elect lets node i lead.
func (c *fakeCluster) elect(i int) {
	c.change(func() {
		c.leader, c.since, c.why = c.nodes[i], time.Now(), fmt.Sprintf("the test has elected node %d", i)
		c.term++
	})
}

// depose leaves the cluster without a leader.
func (c *fakeCluster) depose() { c.change(func() { c.leader = nil }) }

// cut separates node i from the others, or joins it again.
func (c *fakeCluster) cut(i int, cut bool) { c.change(func() { c.nodes[i].cut = cut }) }

// hold keeps every turn from being committed until release.
func (c *fakeCluster) hold()    { c.change(func() { c.held = true }) }
func (c *fakeCluster) release() { c.change(func() { c.held = false }) }

// dial connects a client to node i.
func (c *fakeCluster) dial(i int) *wire {
	c.t.Helper()
	nc, err := net.Dial("tcp", c.nodes[i].options.Addr)
	if err != nil {
		c.t.Fatal(err)
	}
	return newWire(c.t, nc)
}

// Load implements Store.
func (n *fakeNode) Load(ks *engine.Keyspace, progress func(done, total int) error) error {
	rows := &memoryStore{rows: map[string]string{}}
	n.c.mu.Lock()
	for _, e := range n.c.log {
		for _, f := range e.rows {
			f(rows)
		}
	}
	n.applied, n.durable, n.lost, n.leads = len(n.c.log), 0, false, false // a new server counts its turns from 1
	n.c.mu.Unlock()
	for _, f := range rows.open {
		f(rows.rows)
	}
	rows.load = rows.rows
	return rows.Load(ks, progress)
}

// Batch implements Store.
func (n *fakeNode) Batch() engine.RowWriter { return (*fakeBatch)(n) }

// fakeBatch keeps the rows of the next turn.
type fakeBatch fakeNode

func (b *fakeBatch) add(f func(engine.RowWriter)) { b.batch = append(b.batch, f) }

func (b *fakeBatch) Set(key, value []byte) {
	key, value = bytes.Clone(key), bytes.Clone(value)
	b.add(func(w engine.RowWriter) { w.Set(key, value) })
}

func (b *fakeBatch) Patch(key, patch []byte) {
	key, patch = bytes.Clone(key), bytes.Clone(patch)
	b.add(func(w engine.RowWriter) { w.(engine.PatchWriter).Patch(key, patch) })
}

func (b *fakeBatch) Delete(key []byte) {
	key = bytes.Clone(key)
	b.add(func(w engine.RowWriter) { w.Delete(key) })
}

func (b *fakeBatch) DeleteRange(from, to []byte) {
	from, to = bytes.Clone(from), bytes.Clone(to)
	b.add(func(w engine.RowWriter) { w.DeleteRange(from, to) })
}

// Commit implements Store.
func (n *fakeNode) Commit(seq uint64) {
	rows := n.batch
	n.batch = nil
	n.c.change(func() {
		if !n.leads {
			n.c.t.Errorf("node %d commits turn %d and does not lead", n.id, seq)
		}
		n.c.open = append(n.c.open, fakeEntry{n, seq, rows})
	})
}

// Durable implements Store.
func (n *fakeNode) Durable() uint64 {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.durable
}

// Applied implements indexedStore.
func (n *fakeNode) Applied() uint64 {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return uint64(n.applied)
}

// Notify implements Store.
func (n *fakeNode) Notify(f func()) { n.c.change(func() { n.notify = f }) }

// WriteError implements Store.
func (n *fakeNode) WriteError() error { return nil }

// SetFsync implements Store.
func (n *fakeNode) SetFsync(string) error { return nil }

// Sync implements Store. It does not wait for what can never be committed.
func (n *fakeNode) Sync() error { return nil }

// SaveCopy implements Store.
func (n *fakeNode) SaveCopy(string, int) error { return errors.ErrUnsupported }

// Checkpoint implements Store.
func (n *fakeNode) Checkpoint(string) error { return errors.ErrUnsupported }

// SlowestCommit implements Store.
func (n *fakeNode) SlowestCommit() time.Duration { return 0 }

// AppendInfo implements Store.
func (n *fakeNode) AppendInfo(dst []byte) []byte { return dst }

// Close implements Store.
func (n *fakeNode) Close() error {
	n.c.change(func() { n.notify, n.accept = nil, nil })
	return nil
}

// View implements ClusterStore.
func (n *fakeNode) View() *cluster.View {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.view
}

// Follow implements ClusterStore. It gives one entry at a time.
func (n *fakeNode) Follow(w engine.RowWriter) (rest bool, err error) {
	n.c.mu.Lock()
	if n.applied == len(n.c.log) || n.behind {
		n.c.mu.Unlock()
		return false, nil
	}
	e := n.c.log[n.applied]
	n.c.mu.Unlock()
	for _, f := range e.rows {
		f(w)
	}
	n.c.change(func() { n.applied++ })
	return true, nil
}

// Time implements clock.Group.
func (n *fakeNode) Time(stored int64) (int64, bool) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.c.time == 0 {
		return n.wall, false
	}
	return max(stored, n.c.time+int64(time.Since(n.c.timeAt))), true
}

// PublishTime implements clock.Group.
func (n *fakeNode) PublishTime(now, wall int64) (int64, int64) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.wall = wall; now != 0 && n.c.leader == n {
		n.c.time, n.c.timeAt = now, time.Now()
	}
	return wall, wall
}

// Lead implements ClusterStore.
func (n *fakeNode) Lead() bool {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.leads = n.c.leader == n && !n.cut && n.applied == len(n.c.log)
	return n.leads
}

// Resign implements ClusterStore. As in a Raft node, turns without rows are dropped, and need no repair.
func (n *fakeNode) Resign() (clean bool) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.leads = false
	n.c.open = slices.DeleteFunc(n.c.open, func(e fakeEntry) bool { return e.from == n && len(e.rows) == 0 })
	return !n.lost && !slices.ContainsFunc(n.c.open, func(e fakeEntry) bool { return e.from == n })
}

// MayRead implements ClusterStore.
func (n *fakeNode) MayRead() bool {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.c.leader == n && !n.cut && !n.noLease
}

// ReadIndex implements ClusterStore.
func (n *fakeNode) ReadIndex(ready func(ok bool)) {
	if n.View().Leader == 0 {
		go ready(false)
		return
	}
	n.c.change(func() { n.asked = append(n.asked, fakeRead{len(n.c.log), ready}) })
}

// Transfer implements ClusterStore.
func (n *fakeNode) Transfer(to uint64, done func(error)) {
	go func() {
		for i, other := range n.c.nodes {
			if other != n && !other.cut && (to == 0 || to == other.id) {
				n.c.elect(i)
				done(nil)
				return
			}
		}
		done(errors.New("no such node"))
	}()
}

// Change implements ClusterStore. It only notes the change.
func (n *fakeNode) Change(change cluster.Change, done func(error)) {
	n.c.change(func() { n.changes = append(n.changes, change) })
	go done(nil)
}

// Dial implements ClusterStore.
func (n *fakeNode) Dial(node uint64) (net.Conn, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer l.Close()
	other := n.c.nodes[node-1]
	n.c.mu.Lock()
	accept, cut := other.accept, n.cut || other.cut || other == n // no node dials itself
	silent := other.silent
	n.c.mu.Unlock()
	if silent != nil {
		other.dialsWaiting.Add(1)
		<-silent
	}
	if accept == nil || cut {
		return nil, errors.New("connection refused")
	}
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return nil, err
	}
	far, err := l.Accept()
	if err != nil {
		return nil, err
	}
	go accept(far)
	return near, nil
}

// Accept implements ClusterStore.
func (n *fakeNode) Accept(f func(net.Conn)) { n.c.change(func() { n.accept = f }) }

// until sends a command again until its reply is want. Every reply shows the server's loop at work, so this does not sleep.
func (w *wire) until(want, line string) {
	w.t.Helper()
	w.untilReply(line, func(got string) bool { return got == want })
}

// untilContains sends a command again until its reply has part n times.
func (w *wire) untilContains(part, line string, n int) {
	w.t.Helper()
	w.untilReply(line, func(got string) bool { return strings.Count(got, part) == n })
}

func (w *wire) untilReply(line string, good func(got string) bool) {
	w.t.Helper()
	got := ""
	for range testwait.Polls() {
		if got = w.do(line); good(got) {
			return
		}
	}
	w.t.Fatalf("%s: it stays at %s", line, got)
}

// proposes calls send, and returns the turn that the client's reply then waits for, once that is proposed. Other turns may come before
// it: without a lease, even the handshake of a link between nodes needs a commit.
func (c *fakeCluster) proposes(w *wire, send func()) (turn uint64) {
	w.t.Helper()
	awaited := func() (turn uint64) {
		for i := range c.nodes {
			s := c.running(i)
			s.Do(func() {
				for _, client := range s.clients.all {
					if client.Addr == w.conn.LocalAddr().String() && client.out.Saw() > s.gate.durable && client.out.Saw() <= s.commits.newest {
						turn = client.out.Saw()
					}
				}
			})
		}
		return turn
	}
	before := awaited()
	send()
	testwait.For(w.t, "the client's turn to be proposed", func() bool {
		turn = awaited()
		return turn > before
	})
	return turn
}

// commitThrough commits the held turns up to that one.
func (c *fakeCluster) commitThrough(turn uint64) {
	c.change(func() {
		later := slices.DeleteFunc(slices.Clone(c.open), func(e fakeEntry) bool { return e.seq <= turn })
		c.open = c.open[:len(c.open)-len(later)]
		c.commit()
		c.open = later
	})
}

// waits sends a command whose reply must wait for a commit that the cluster holds, and returns its turn.
func (c *fakeCluster) waits(w *wire, line string) uint64 {
	w.t.Helper()
	turn := c.proposes(w, func() { w.send(line) })
	w.conn.SetReadDeadline(time.Now().Add(testwait.Workload(time.Millisecond)))
	if b, err := w.r.Peek(1); err == nil {
		w.t.Fatalf("%s: got %q before the commit", line, b)
	}
	w.conn.SetReadDeadline(time.Now().Add(testwait.Timeout))
	return turn
}

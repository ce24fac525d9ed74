package replica

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/testseed"
)

// testCluster runs cores in one goroutine: messages arrive at once, and the disk writes at once. The simulator is less kind.
type testCluster struct {
	t     testing.TB
	now   int64
	nodes []*testNode
}

type testNode struct {
	*core
	log     testLog
	cut     bool              // no message comes or goes
	stalled bool              // the disk writes nothing
	appends []*raftpb.Message // that wait for the disk
	rows    [][]byte
	reader  reader
	members []byte
	copies  int
	format  uint64   // if not 0, the store format that it reports
	lines   []string // of its server log
}

// storeAt returns the Store through which a server would see the core when the clock shows now.
func (c *core) storeAt(now int64) *Store {
	s := &Store{n: &Node{core: c, now: func() int64 { return now }}}
	s.publish()
	return s
}

// mayRead returns the result of Store.MayRead at that time.
func (c *core) mayRead(now int64) bool { return c.storeAt(now).MayRead() }

// testLog is a log in memory.
type testLog struct {
	*raft.MemoryStorage
	n *testNode
}

func (l testLog) Snapshot() (*raftpb.Snapshot, error) { return l.n.offer() }

func newTestCluster(t testing.TB, size int) *testCluster {
	if t, ok := t.(*testing.T); ok {
		cryptotest.SetGlobalRandom(t, testseed.First()) // the Raft library draws its election timeouts from crypto/rand
	}
	c := &testCluster{t: t}
	m := members{Version: membersVersion}
	for i := range size {
		id := uint64(i + 1)
		m.Voters = append(m.Voters, id)
		m.Nodes = append(m.Nodes, member{ID: id, Host: "host", Port: int(id)})
	}
	for i := range size {
		c.add(uint64(i+1), m.row(), m.conf())
	}
	return c
}

// add makes a node. conf is nil if it is to join.
func (c *testCluster) add(id uint64, row []byte, conf *raftpb.ConfState) *testNode {
	n := &testNode{members: row}
	n.log = testLog{raft.NewMemoryStorage(), n}
	if conf != nil {
		n.beginAt(c, 1, 1, conf)
	}
	c.nodes = append(c.nodes, n)
	c.start(n, id)
	return n
}

// begin1 makes a log that begins behind index.
func (n *testNode) beginAt(c *testCluster, index, term uint64, conf *raftpb.ConfState) {
	hs, _, _ := n.log.InitialState()
	n.log = testLog{raft.NewMemoryStorage(), n}
	if err := n.log.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: conf, Index: &index, Term: &term}}); err != nil {
		c.t.Fatal(err)
	}
	_ = n.log.SetHardState(&raftpb.HardState{Term: new(max(term, hs.GetTerm())), Vote: new(hs.GetVote()), Commit: &index})
}

// copy gives n the store of another node, and starts it anew.
func (n *testNode) copy(c *testCluster, from *testNode) {
	m := members{}
	if err := m.read(from.members); err != nil {
		c.t.Fatal(err)
	}
	term, err := from.log.Term(from.applied)
	if err != nil {
		c.t.Fatal(err)
	}
	n.beginAt(c, from.applied, term, m.conf())
	n.members, n.rows, n.appends = from.members, slices.Clone(from.rows), nil
	n.copies++
	c.start(n, n.id)
}

func (c *testCluster) start(n *testNode, id uint64) {
	first, _ := n.log.FirstIndex()
	core, err := newCore(config{id: id, log: n.log, applied: first - 1, members: n.members, now: c.now})
	if err != nil {
		c.t.Fatal(err)
	}
	n.core = core
	n.setHasKeyspace(true)
}

// run does what all cores want done, until they want nothing.
func (c *testCluster) run() {
	for busy := true; busy; {
		busy = false
		for _, n := range c.nodes {
			w := n.ready()
			if w.empty() {
				continue
			}
			busy = true
			for _, f := range w.calls {
				f()
			}
			n.lines = append(n.lines, w.lines...)
			for _, m := range w.messages {
				if n.format != 0 && m.GetType() == raftpb.MsgHeartbeatResp {
					m.RejectHint = &n.format
				}
				if to := c.node(m.GetTo()); to != nil && !n.cut && !to.cut {
					to.step(c.now, m)
				}
			}
			n.appends = append(n.appends, w.appends...)
			n.write(c)
			for _, m := range w.applies {
				n.apply(c, m)
			}
			if w.copyFrom != 0 {
				n.copy(c, c.node(w.copyFrom))
			}
		}
	}
}

func (c *testCluster) node(id uint64) *testNode {
	for _, n := range c.nodes {
		if n.id == id {
			return n
		}
	}
	return nil
}

func (n *testNode) write(c *testCluster) {
	for len(n.appends) > 0 && !n.stalled {
		m := n.appends[0]
		n.appends = n.appends[1:]
		if m.Term != nil {
			_ = n.log.SetHardState(&raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit})
		}
		if err := n.log.Append(m.GetEntries()); err != nil {
			c.t.Fatal(err)
		}
		n.finished(c.now, m)
	}
}

func (n *testNode) apply(c *testCluster, m *raftpb.Message) {
	for _, e := range m.GetEntries() {
		if changesMembers(e) {
			row, err := n.changeMembers(c.now, e)
			if err != nil {
				c.t.Fatal(err)
			}
			n.members = row
		}
		rows, _, err := n.reader.next(e)
		if err != nil {
			c.t.Fatal(err)
		}
		if rows != nil {
			n.rows = append(n.rows, rows)
		}
	}
	n.finished(c.now, m)
}

// pass lets time pass, in ticks.
func (c *testCluster) pass(ticks int) {
	for range ticks {
		c.now += int64(tickEvery)
		for _, n := range c.nodes {
			n.tick(c.now)
			n.probe()
		}
		c.run()
	}
}

// elect waits until the server of a node leads, among those that are not cut off.
func (c *testCluster) elect() *testNode {
	c.t.Helper()
	for range 100 {
		c.pass(1)
		for _, n := range c.nodes {
			if !n.cut && n.offersLead() && n.becomeLeader(n.readable) {
				return n
			}
		}
	}
	c.t.Fatal("nobody was elected")
	return nil
}

func (n *testNode) turn(turn uint64, value string) {
	w := n.begin()
	if value != "" {
		w.Set([]byte("key"), []byte(value))
	}
	n.commitTurn(n.now, turn, 1)
}

func TestCommit(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	n.turn(1, "a")
	c.run()
	if n.lead.durable != 1 {
		t.Fatalf("turn %d is durable, want 1", n.lead.durable)
	}
	c.pass(heartbeatTicks)
	for _, n := range c.nodes {
		if len(n.rows) != 1 {
			t.Errorf("node %d has applied %d batches, want 1", n.id, len(n.rows))
		}
	}
	c.nodes[0].cut, c.nodes[1].cut, c.nodes[2].cut = true, true, true
	n.turn(2, "b")
	c.run()
	if n.lead.durable != 1 {
		t.Error("a turn is durable that only one node has")
	}
}

// A leader that is cut off neither reads by a lease nor commits, before another node can lead.
func TestFailover(t *testing.T) {
	c := newTestCluster(t, 3)
	old := c.elect()
	c.pass(heartbeatTicks)
	if !old.mayRead(c.now) {
		t.Fatal("the leader has no lease")
	}
	old.cut = true
	old.turn(1, "lost")
	c.run()
	var next *testNode
	for next == nil {
		for _, n := range c.nodes {
			if n != old && n.state == raft.StateLeader {
				next = n
			}
		}
		if next != nil && old.mayRead(c.now) {
			t.Fatal("the old leader still reads by a lease")
		}
		c.pass(1)
	}
	next = c.elect()
	if why := next.view(time.Time{}).Why; !strings.Contains(why, "host:"+strconv.Itoa(int(old.id))+" was unreachable for") {
		t.Errorf("the new leader says why: %s", why)
	}
	c.pass(2 * electionTicks)
	if why := old.view(time.Time{}).Why; !strings.Contains(why, "lost its quorum") {
		t.Errorf("the old leader says why: %s", why)
	}
	next.turn(1, "kept")
	c.run()
	old.cut = false
	c.pass(electionTicks)
	if clean, _ := old.stepDown(); clean {
		t.Error("the old leader has lost a turn, and thinks that its keyspace is right")
	}
	if old.lead.durable != 0 {
		t.Error("a turn is durable that was lost")
	}
	if len(old.rows) != 1 || string(old.rows[0][len(old.rows[0])-4:]) != "kept" {
		t.Errorf("the old leader has %q, want the turn of the new one", old.rows)
	}
}

// The library copies what is proposed, so the batch can grow anew at once.
func TestProposeCopies(t *testing.T) {
	c := newTestCluster(t, 1)
	n := c.elect()
	n.turn(1, "first")
	c.run()
	n.turn(2, "other")
	c.run()
	if len(n.rows) != 2 || string(n.rows[0][len(n.rows[0])-5:]) != "first" {
		t.Errorf("the rows are %q", n.rows)
	}
}

// The others commit while the leader's disk stalls, and after two seconds one of them leads.
func TestStalledDisk(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	n.stalled = true
	for turn := range uint64(10) {
		n.turn(turn+1, "x")
		c.run()
		if n.lead.durable != turn+1 {
			t.Fatalf("turn %d is not durable while the leader's disk stalls", turn+1)
		}
	}
	c.pass(int(stallTime/tickEvery) + 2*drainTicks)
	if next := c.elect(); next == n {
		t.Error("the node with the stalled disk leads again")
	}
}

// A follower without room on its disk takes no entries, and goes on as a member: the others commit. It catches up later.
func TestFullDisk(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	c.pass(1)
	f := c.node(n.id%3 + 1)
	f.setFull(true)
	have := f.readable
	for turn := range uint64(300) { // more than the library sends at once
		n.turn(turn+1, "x")
		c.run()
	}
	c.pass(2 * electionTicks)
	if last, _ := f.log.LastIndex(); n.lead.durable != 300 || f.readable != have || last != have || n.state != raft.StateLeader {
		t.Errorf("turn %d is durable, and the full disk got entries up to %d, want %d", n.lead.durable, last, have)
	}
	f.setFull(false)
	c.pass(electionTicks)
	if f.readable != n.readable {
		t.Errorf("the follower has entries up to %d of %d after there was room", f.readable, n.readable)
	}
}

func TestTransfer(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	n.turn(1, "a")
	c.run()
	to := n.id%3 + 1
	var done []error
	n.transfer(to, func(err error) { done = append(done, err) })
	c.run()
	if n.mayRead(c.now) {
		t.Error("a lease outlives the lead")
	}
	if next := c.elect(); next.id != to || !slices.Equal(done, []error{nil}) {
		t.Errorf("node %d leads and the answer is %v, want node %d", next.id, done, to)
	}
	if clean, _ := n.stepDown(); !clean {
		t.Error("the old leader must load its keyspace after a transfer")
	}
	if why := n.view(time.Time{}).Why; !strings.Contains(why, "it transferred leadership") {
		t.Errorf("the old leader says why: %s", why)
	}
}

// Whoever is asked to take the lead may be elected at any time from then on, also if the request is older than the leader's term.
func TestNoLeaseAfterTransfer(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	c.pass(1)
	to := c.node(n.id%3 + 1)
	n.transfer(to.id, func(error) {})
	n.reads.ended = 0 // as if n had been elected again since
	to.cut = true
	c.run()
	c.pass(2 * heartbeatTicks)
	if n.state != raft.StateLeader || n.mayRead(c.now) {
		t.Error("the leader holds a lease beside the node that was asked to take the lead")
	}
}

// A turn without rows is durable when others have confirmed the lead after it.
func TestReadTurn(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	n.turn(1, "a")
	c.run()
	n.cut = true
	n.turn(2, "")
	c.run()
	if n.lead.durable != 1 {
		t.Fatal("a read is proved by nobody")
	}
	n.cut = false
	c.pass(heartbeatTicks)
	if n.lead.durable != 2 {
		t.Error("a read is never proved")
	}
	n.turn(3, "")
	c.run()
	if n.lead.durable != 3 {
		t.Error("a read waits for the clock")
	}
}

// A node that has just started does not remember whom it has promised not to vote for another one.
func TestRestartKeepsPromise(t *testing.T) {
	c := newTestCluster(t, 3)
	old := c.elect()
	c.pass(heartbeatTicks)
	old.cut = true
	for _, n := range c.nodes {
		if n != old {
			c.start(n, n.id)
		}
	}
	for !slices.ContainsFunc(c.nodes, func(n *testNode) bool { return n != old && n.state == raft.StateLeader }) {
		if c.pass(1); c.now > int64(time.Minute) {
			t.Fatal("nobody was elected")
		}
	}
	if old.mayRead(c.now) {
		t.Error("the old leader still reads by a lease")
	}
}

// A cluster grows from one node to three, and one of them is replaced.
func TestMembers(t *testing.T) {
	c := newTestCluster(t, 1)
	first := c.elect()
	for id := uint64(2); id <= 4; id++ {
		first.turn(id, "x")
		n := c.add(id, nil, nil)
		g := cluster.Change{Add: cluster.Node{ID: id, Host: "host", Port: int(id)}}
		if id == 4 {
			g.Remove = 2
		}
		answered := false
		first.changeCluster(g, func(err error) {
			if answered = true; err != nil {
				t.Fatalf("node %d: %v", id, err)
			}
		})
		c.run()
		if !answered {
			t.Fatalf("node %d has no answer", id)
		}
		c.pass(100)
		if n.copies != 1 || len(n.rows) != int(id)-1 {
			t.Errorf("node %d has copied a store %d times and has %d batches, want one and %d", id, n.copies, len(n.rows), id-1)
		}
	}
	if got := first.core.members.Voters; !slices.Equal(got, []uint64{1, 3, 4}) {
		t.Errorf("the voters are %v, want 1, 3 and 4", got)
	}
}

// A node loses its directory, and loses the next one too before it has a vote again. Nothing may be left of its former lives: a
// second dead voter would stop the cluster.
func TestEmptiedTwice(t *testing.T) {
	c := newTestCluster(t, 3)
	leader := c.elect()
	lost := leader.id%3 + 1
	c.node(lost).cut = true
	for _, id := range []uint64{4, 5} {
		n := c.add(id, nil, nil)
		n.cut = id == 4
		g := cluster.Change{Add: cluster.Node{ID: id, Host: "host", Port: int(lost)}}
		if id == 5 {
			g.Remove = 4
		}
		leader.changeCluster(g, func(err error) {
			if err != nil {
				t.Errorf("node %d: %v", id, err)
			}
		})
		c.run()
		c.pass(100)
	}
	if got := leader.core.members; len(got.Nodes) != 3 || !got.votes(5) || got.votes(lost) {
		t.Errorf("the members are %+v, want node 5 in the place of node %d", got.Nodes, lost)
	}
}

// What the loop does in every turn allocates nothing. An entry does, because the library makes messages of it.
func TestTurnAllocates(t *testing.T) {
	c := newTestCluster(t, 1)
	n := c.elect()
	c.pass(heartbeatTicks)
	key, value := []byte("key"), []byte("value")
	store := n.storeAt(c.now)
	if got := testing.AllocsPerRun(100, func() {
		w := n.begin()
		w.reset()
		w.Set(key, value)
		w.Delete(key)
		w.DeleteRange(key, value)
		if !store.MayRead() || !n.takesRows() {
			t.Fatal("the leader cannot work")
		}
	}); got != 0 {
		t.Errorf("%v allocations", got)
	}
}

// The library drops a change of the members without a word while it does not know that the one before is in the tables.
func TestChangesWaitForTables(t *testing.T) {
	c := newTestCluster(t, 1)
	n := c.elect()
	var answers []error
	add := func(id uint64) {
		n.changeCluster(cluster.Change{Add: cluster.Node{ID: id, Host: "host", Port: int(id)}}, func(err error) { answers = append(answers, err) })
	}
	add(2)
	var applies []*raftpb.Message
	for len(applies) == 0 {
		w := n.ready()
		n.appends = append(n.appends, w.appends...)
		n.write(c)
		applies = w.applies
	}
	if _, err := n.changeMembers(c.now, applies[0].GetEntries()[0]); err != nil {
		t.Fatal(err)
	}
	add(3)
	n.finished(c.now, applies[0])
	c.run()
	add(4)
	c.run()
	if !slices.Equal(answers, []error{errChanging, nil, nil}) {
		t.Errorf("the answers are %v", answers)
	}
}

package replica

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/tests/testutil/testwait"
)

// These tests run whole nodes, with their goroutines, in simulated time. The log and the tables are in memory.

// nodes is a cluster in this process.
type nodes struct {
	t    *testing.T
	list []*testServer

	mu  sync.Mutex
	cut map[uint64]bool
}

// testServer is a node with a server, whose keyspace is a map.
type testServer struct {
	*Node
	*Store
	all  *nodes
	disk *memoryLog
	rows memoryTables
	in   queue
	keys map[string]string
	turn uint64
	wake chan struct{}

	latency atomic.Int64 // ns until a message reaches this node
}

func newNodes(t *testing.T, size int) *nodes {
	c := &nodes{t: t, cut: map[uint64]bool{}}
	m := members{Version: membersVersion}
	for i := range size {
		m.Voters = append(m.Voters, uint64(i+1))
		m.Nodes = append(m.Nodes, member{ID: uint64(i + 1), Host: "host", Port: i + 1})
	}
	for i := range size {
		s := &testServer{all: c, keys: map[string]string{}, wake: make(chan struct{}, 1)}
		s.in.init(s.receive)
		s.rows = memoryTables{index: 1, term: 1, members: m.row(), rows: map[string]string{}}
		s.disk = newMemoryLog(m.conf(), func() *Node { return s.Node })
		c.list = append(c.list, s)
		s.open(uint64(i + 1))
	}
	for _, s := range c.list {
		go s.in.run()
	}
	return c
}

func (s *testServer) open(id uint64) {
	t := s.all.t
	var err error
	if s.Node, err = Open(Options{ID: id, Log: s.disk, Tables: &s.rows, Transport: s, Fatal: func(line string) { panic(line) }}); err != nil {
		t.Fatal(err)
	}
	if s.Store, err = s.Attach(); err != nil {
		t.Fatal(err)
	}
	s.Store.Notify(func() {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	})
	if err := s.Load(new(engine.Keyspace), nil); err != nil {
		t.Fatal(err)
	}
	s.keys = s.rows.loaded
}

func (c *nodes) close() {
	for _, s := range c.list {
		s.in.close()
		if err := s.Store.Close(); err != nil {
			c.t.Error(err)
		}
		if err := s.Node.Close(); err != nil {
			c.t.Error(err)
		}
	}
}

func (c *nodes) setCut(id uint64, cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut[id] = cut
}

// Send implements Transport.
func (s *testServer) Send(ms []*raftpb.Message) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	for _, m := range ms {
		if !s.all.cut[m.GetFrom()] && !s.all.cut[m.GetTo()] {
			s.all.list[m.GetTo()-1].in.put([]*raftpb.Message{proto.Clone(m).(*raftpb.Message)})
		}
	}
}

func (s *testServer) receive(ms []*raftpb.Message) {
	if d := s.latency.Load(); d > 0 {
		time.Sleep(testwait.Virtual(time.Duration(d)))
	}
	for i, m := range ms {
		s.Step(m, i < len(ms)-1)
	}
}

func (*testServer) Members([]cluster.Node)        {}
func (*testServer) FetchCopy(uint64) error        { return fmt.Errorf("there are no copies here") }
func (*testServer) Dial(uint64) (net.Conn, error) { return nil, net.ErrClosed }
func (*testServer) Accept(func(net.Conn))         {}

// Set, Delete and DeleteRange make the server's keys a keyspace for Follow.
func (s *testServer) Set(key, value []byte)       { s.keys[string(key)] = string(value) }
func (s *testServer) Delete(key []byte)           { delete(s.keys, string(key)) }
func (s *testServer) DeleteRange(from, to []byte) { panic("no test deletes ranges") }

// write runs a turn.
func (s *testServer) write(key, value string) uint64 {
	s.turn++
	w := s.Batch()
	if key != "" {
		s.Set([]byte(key), []byte(value))
		w.Set([]byte(key), []byte(value))
	}
	s.Commit(s.turn)
	return s.turn
}

// durable waits until a turn may be acknowledged, and returns how long that took.
func (s *testServer) waitFor(turn uint64) time.Duration {
	began := time.Now()
	for s.Durable() < turn {
		select {
		case <-s.wake:
		case <-time.After(time.Minute):
			s.all.t.Fatalf("turn %d is not durable", turn)
		}
	}
	return time.Since(began)
}

// lead follows until one of the servers leads.
func (c *nodes) lead() *testServer {
	c.t.Helper()
	for range 1000 {
		for _, s := range c.list {
			if s.leads() {
				continue
			}
			for rest := true; rest; {
				var err error
				if rest, err = s.Follow(s); err != nil {
					c.t.Fatal(err)
				}
			}
			if s.Store.View().Elected && s.Lead() {
				return s
			}
		}
		time.Sleep(testwait.Virtual(10 * time.Millisecond))
	}
	c.t.Fatal("nobody leads")
	return nil
}

func (s *testServer) leads() bool {
	s.lock()
	defer s.unlock()
	return s.core.leads()
}

// A turn that is proposed in the background waits for no tick.
func TestCommitInBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		defer c.close()
		s := c.lead()
		var direct, background time.Duration
		for range 20 {
			direct = max(direct, s.waitFor(s.write("k", "direct")))
			synctest.Wait() // a late reply of the second follower would propose the next turn too
			s.turn++
			s.Batch().Set([]byte("k"), []byte("background"))
			s.CommitInBackground(s.turn)
			background = max(background, s.waitFor(s.turn))
		}
		if background > direct {
			t.Errorf("a commit in the background takes up to %v, want at most %v", background, direct)
		}
	})
}

func TestNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		defer c.close()
		acknowledged := map[string]string{}
		old := c.lead()
		for round := range 5 {
			for i := range 100 {
				key := fmt.Sprint("key", i)
				old.waitFor(old.write(key, fmt.Sprint(round)))
				acknowledged[key] = fmt.Sprint(round)
			}
			if info := string(old.AppendInfo(nil)); !strings.Contains(info, "store_turns:100\r\nstore_commits:100\r\n") && round == 0 {
				t.Errorf("100 writes have made this INFO:\n%s", info)
			}
			c.setCut(old.core.id, true)
			old.write("lost", "x")
			began := time.Now()
			next := c.lead()
			if d := time.Since(began); d > 1500*time.Millisecond {
				t.Errorf("the next leader came after %v", d)
			}
			for key, value := range acknowledged {
				if next.keys[key] != value {
					t.Fatalf("round %d: %s is %q, want %q", round, key, next.keys[key], value)
				}
			}
			c.setCut(old.core.id, false)
			next.waitFor(next.write("next", "y"))
			old.reload(next)
			old = next
		}
	})
}

// reload makes a new server on a node that has lost its lead.
func (s *testServer) reload(next *testServer) {
	for s.Store.View().Leader != next.core.id {
		<-s.wake
	}
	if s.Resign() {
		s.all.t.Error("the old leader has lost a turn, and goes on")
	}
	id := s.core.id
	if err := s.Store.Close(); err != nil {
		s.all.t.Error(err)
	}
	var err error
	if s.Store, err = s.Attach(); err != nil {
		s.all.t.Fatal(err)
	}
	s.Store.Notify(func() {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	})
	if err := s.Load(new(engine.Keyspace), nil); err != nil {
		s.all.t.Fatal(err)
	}
	s.keys, s.turn = s.rows.loaded, 0
	if _, there := s.keys["lost"]; there {
		s.all.t.Errorf("node %d has a turn that no majority had", id)
	}
}

// While the leader's disk stands still its clients do not notice, and after two seconds another node leads.
func TestNodeWithStalledDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		defer c.close()
		old := c.lead()
		synctest.Wait() // a Step in flight could take the first write, and this transport has no other reader to take over
		old.disk.stall(true)
		s, began, acknowledged, longest := old, time.Now(), time.Now(), time.Duration(0)
		for time.Since(began) < 4*time.Second {
			if !s.leads() {
				s = c.lead()
			}
			turn := s.write("a", "b")
			for s.Durable() < turn && s.leads() {
				<-time.After(time.Millisecond)
			}
			if s.Durable() >= turn {
				longest = max(longest, time.Since(acknowledged))
				acknowledged = time.Now()
			}
		}
		if longest > 500*time.Millisecond {
			t.Errorf("a client had to wait for %v", longest)
		}
		if s == old {
			t.Error("the node with the stalled disk still leads")
		}
		old.disk.stall(false)
	})
}

// One sync is enough for the entries that come during the one before.
func TestNodesWithSlowDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		defer c.close()
		s := c.lead()
		const syncTime = 4 * time.Millisecond
		for _, n := range c.list {
			n.disk.syncTime.Store(int64(syncTime))
		}
		// Without latency, a round trip would race with the start of a follower's next sync.
		s.latency.Store(int64(50 * time.Microsecond))
		for range 100 {
			s.write("a", "b")
			<-time.After(syncTime / 8)
		}
		if took := s.waitFor(s.write("a", "c")); took > 3*syncTime {
			t.Errorf("a turn takes %v, and a sync %v", took, syncTime)
		}
	})
}

func TestSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		defer c.close()
		s := c.lead()
		s.write("a", "b")
		if err := s.Sync(); err != nil || s.Durable() != 1 {
			t.Errorf("turn %d is durable after Sync, which says %v", s.Durable(), err)
		}
		c.setCut(s.core.id, true)
		s.write("a", "c")
		if err := s.Sync(); err == nil {
			t.Error("Sync without the other nodes succeeds")
		}
	})
}

// A node of an older version ends when it comes to an entry that it cannot read, and says so.
func TestOlderProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 1)
		defer c.close()
		s := c.lead()
		var b batch
		b.reset()
		e := entries(&b, 5)[0]
		e.Data[0]++
		s.lock()
		s.core.proposeRows(e.Data)
		s.unlock()
		<-s.Ended()
		if _, err := s.Follow(s); !errors.Is(err, errNewer) || !errors.Is(s.Err(), errNewer) {
			t.Errorf("the node ends with %v, and its server with %v", s.Err(), err)
		}
	})
}

// A follower can say when it has all that was committed at the time of the question.
func TestReadIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		defer c.close()
		s := c.lead()
		f := c.list[s.core.id%3]
		s.waitFor(s.write("a", "b"))
		answer := make(chan bool, 1)
		f.ReadIndex(func(ok bool) { answer <- ok })
		for open := true; open; {
			select {
			case ok := <-answer:
				if open = false; !ok || f.keys["a"] != "b" {
					t.Errorf("the answer is %v, and the key is %q", ok, f.keys["a"])
				}
			case <-time.After(time.Millisecond):
				if _, err := f.Follow(f); err != nil {
					t.Fatal(err)
				}
			}
		}
		c.setCut(f.core.id, true)
		f.ReadIndex(func(ok bool) { answer <- ok })
		if <-answer {
			t.Error("a node that is cut off says that it has everything")
		}
	})
}

// memoryLog is a Log in memory.
type memoryLog struct {
	*raft.MemoryStorage
	node func() *Node
	free chan struct{} // holds a value, except while the disk works or stands still

	syncTime atomic.Int64 // ns
}

func newMemoryLog(conf *raftpb.ConfState, node func() *Node) *memoryLog {
	l := &memoryLog{MemoryStorage: raft.NewMemoryStorage(), node: node, free: make(chan struct{}, 1)}
	l.free <- struct{}{}
	one := uint64(1)
	if err := l.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: conf, Index: &one, Term: &one}}); err != nil {
		panic(err)
	}
	_ = l.SetHardState(&raftpb.HardState{Term: &one, Commit: &one})
	return l
}

// InitialState takes time, as on a disk.
func (l *memoryLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	time.Sleep(testwait.Virtual(10 * time.Millisecond))
	return l.MemoryStorage.InitialState()
}

func (l *memoryLog) stall(on bool) {
	if on {
		<-l.free
	} else {
		l.free <- struct{}{}
	}
}

func (l *memoryLog) Append(ms ...*raftpb.Message) (bool, error) {
	<-l.free
	defer func() { l.free <- struct{}{} }()
	for _, m := range ms {
		if m.Term != nil {
			_ = l.SetHardState(&raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit})
		}
		if err := l.MemoryStorage.Append(m.GetEntries()); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (l *memoryLog) Sync() error {
	if d := l.syncTime.Load(); d > 0 {
		time.Sleep(testwait.Virtual(time.Duration(d)))
	}
	return nil
}

func (l *memoryLog) Snapshot() (*raftpb.Snapshot, error) { return l.node().core.offer() }
func (*memoryLog) Seal() error                           { return nil }
func (*memoryLog) Full() uint64                          { return 0 }
func (*memoryLog) Release(uint64, uint64) error          { return nil }
func (*memoryLog) Close() error                          { return nil }

// memoryTables are Tables in memory.
type memoryTables struct {
	mu          sync.Mutex
	index, term uint64
	members     []byte
	rows        map[string]string
	loaded      map[string]string // what Load has seen
	delay       atomic.Int64      // ns that an entry takes
}

func (t *memoryTables) Applied() (index, term uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.index, t.term
}

func (t *memoryTables) Members() []byte { return t.members }

func (t *memoryTables) Apply(index, term uint64, batch, members []byte) {
	time.Sleep(testwait.Virtual(time.Duration(t.delay.Load())))
	t.mu.Lock()
	defer t.mu.Unlock()
	if index <= t.index {
		panic("an entry is applied twice")
	}
	t.index, t.term = index, term
	if batch != nil {
		if err := writeRows(t, batch); err != nil {
			panic(err)
		}
	}
}

// Load has no keyspace to fill: the server takes a copy of the rows.
func (t *memoryTables) Load(*engine.Keyspace, func(int, int) error) (index uint64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.loaded = maps.Clone(t.rows)
	return t.index, nil
}

func (t *memoryTables) Set(key, value []byte)       { t.rows[string(key)] = string(value) }
func (t *memoryTables) Delete(key []byte)           { delete(t.rows, string(key)) }
func (t *memoryTables) DeleteRange(from, to []byte) { panic("no test deletes ranges") }

// ReadApplied scans a copy of all rows, in any order.
func (t *memoryTables) ReadApplied(read func(engine.RowScanner) error) error {
	t.mu.Lock()
	rows := maps.Clone(t.rows)
	t.mu.Unlock()
	return read(func(_, _ []byte, f func(key, value []byte) error) (err error) {
		for key, value := range rows {
			err = errors.Join(err, f([]byte(key), []byte(value)))
		}
		return err
	})
}

func (*memoryTables) Persist(uint64) bool          { return true }
func (*memoryTables) SaveCopy(string, int) error   { return nil }
func (*memoryTables) Checkpoint(string) error      { return nil }
func (*memoryTables) WriteError() error            { return nil }
func (*memoryTables) Full() bool                   { return false }
func (*memoryTables) Metrics() persistence.Metrics { return persistence.Metrics{} }
func (*memoryTables) Close() error                 { return nil }

// BenchmarkTurn is the processor time of a turn with one row, on three nodes together.
func BenchmarkTurn(b *testing.B) {
	c := newTestCluster(b, 3)
	n := c.elect()
	turn := uint64(0)
	b.ReportAllocs()
	for b.Loop() {
		turn++
		n.turn(turn, "value")
		c.run()
	}
}

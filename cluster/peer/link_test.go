package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// node is a node with a transport and a replica that only remembers.
type node struct {
	*Transport
	Self
	log      lines
	messages chan *raftpb.Message
	lostOnes chan uint64
	changes  chan cluster.Change
	view     func() *cluster.View
	store    string // folder that Checkpoint copies
}

func (n *node) Step(m *raftpb.Message, _ bool) { n.messages <- m }
func (n *node) View() *cluster.View            { return n.view() }
func (n *node) Heard(uint64)                   {}
func (n *node) Checkpoint(dir string) (uint64, error) {
	return 7, errors.Join(os.MkdirAll(dir, 0o755), os.CopyFS(filepath.Join(dir, "store"), os.DirFS(n.store)))
}
func (n *node) Lost(id uint64) {
	select {
	case n.lostOnes <- id:
	default:
	}
}
func (n *node) Change(c cluster.Change, done func(error)) {
	n.changes <- c
	done(nil)
}

// lines is a log that a test can wait for.
type lines struct {
	mu   sync.Mutex
	text []string
}

func (l *lines) printf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, fmt.Sprintf(format, args...))
}

// await returns when the log has a line with the text.
func (l *lines) await(t *testing.T, text string) {
	t.Helper()
	all := ""
	for range testwait.Polls() {
		l.mu.Lock()
		all = strings.Join(l.text, "\n")
		l.mu.Unlock()
		if strings.Contains(all, text) {
			return
		}
	}
	t.Fatalf("the log has no %q:\n%s", text, all)
}

// freePort returns a port for clients whose counterpart for nodes is free, too.
func freePort(t *testing.T) int { return proctest.FreeNodePorts(t, 1) }

// testKey is the key of every test's nodes. It takes long to make.
var testKey = sync.OnceValue(func() *keyring {
	key, err := newKeyring("s", salt{})
	if err != nil {
		panic(err)
	}
	return key
})

// newNode makes a node that listens. change may change its options.
func newNode(t *testing.T, id uint64, port int, change func(*Options)) *node {
	t.Helper()
	n := &node{messages: make(chan *raftpb.Message, 10_000), lostOnes: make(chan uint64, 100), changes: make(chan cluster.Change, 10)}
	n.view = func() *cluster.View { return nil }
	n.Self = Self{Identity: Identity{Cluster: "one", ID: id, Host: "127.0.0.1", Port: port, Member: true}}
	o := Options{Listen: address("127.0.0.1", port+PortOffset), Secret: "s", Dir: t.TempDir(), Self: n.Self, Logf: n.log.printf}
	o.keys, o.ElectionTimeout = testKey(), testwait.Timeout // so the watchdog does not take a stalled test process for a silent node
	if change != nil {
		change(&o)
		n.Self = o.Self
	}
	tr, err := Listen(o)
	if err != nil {
		t.Fatal(err)
	}
	n.Transport = tr
	t.Cleanup(func() { tr.Close() })
	return n
}

func (n *node) member() cluster.Node { return cluster.Node{ID: n.ID, Host: n.Host, Port: n.Port} }

func message(from, to, index uint64, data string) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgApp.Enum(), From: &from, To: &to, Index: &index,
		Entries: []*raftpb.Entry{{Data: []byte(data)}}}
}

const manyMessages = 2000

// payload returns the data of one of manyMessages. The one in the middle does not fit into a socket's buffer.
func payload(index uint64) string {
	if index == manyMessages/2 {
		return strings.Repeat("x", 3<<20)
	}
	return "small"
}

// Each message arrives once and unchanged, although both nodes dial at the same time. Raft needs no order, and Step gets none: a
// sender moves to the newest channel, and the next message overtakes a Step that has lost the CPU for handoff.Patience.
func TestMessages(t *testing.T) {
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	a.Attach(a)
	b.Attach(b)
	former := a.member() // a before its directory was emptied
	former.ID = 9
	members := []cluster.Node{a.member(), b.member(), former}
	a.Members(members)
	b.Members(members)
	if links := *a.group.Load(); len(links) != 1 || links[2] == nil {
		t.Errorf("a connects to %v", links)
	}
	for i := range uint64(manyMessages) {
		a.Send([]*raftpb.Message{message(1, 2, i, payload(i)), message(1, 3, i, "for nobody")})
		b.Send([]*raftpb.Message{message(2, 1, i, payload(i))})
	}
	for _, n := range []*node{a, b} {
		testwait.For(t, "all messages", func() bool { return len(n.messages) >= manyMessages })
		arrivals := make([]int, manyMessages)
		for range len(n.messages) {
			m := <-n.messages
			i, data := m.GetIndex(), string(m.Entries[0].Data)
			if arrivals[i]++; arrivals[i] != 1 || m.GetTo() != n.ID || data != payload(i) {
				t.Fatalf("node %d got message %d %d times, for node %d and with %d bytes; want it once, with its %d bytes unchanged",
					n.ID, i, arrivals[i], m.GetTo(), len(data), len(payload(i)))
			}
		}
	}
}

// On one channel messages stay in order, whether Send writes them itself or leaves them to the sender's goroutine.
func TestMessagesKeepTheirOrder(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	x := proctest.Dial(t, l.Addr().String()).Conn
	y, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer y.Close()
	secret := key(t, "s")
	near, far, errNear, errFar := meet(x, y, secret, secret)
	if err := errors.Join(errNear, errFar, x.SetDeadline(time.Time{}), y.SetDeadline(time.Now().Add(testwait.Timeout))); err != nil {
		t.Fatal(err)
	}
	transport := &Transport{log: limitedLog{print: t.Logf}}
	s := &sender{remote: &remote{t: transport, ctx: t.Context()}, class: classLog, wake: make(chan struct{}, 1)}
	s.use(newChannel(near, classLog, true, "", time.Now()))
	go s.run()
	go func() {
		for i := range uint64(manyMessages) {
			s.add(message(1, 2, i, payload(i)))
			s.send()
		}
	}()
	in, buf := newChannel(far, classLog, false, "", time.Now()), []byte(nil)
	for want := range uint64(manyMessages) {
		if m := transport.next(in, 1, &buf); m == nil || m.GetIndex() != want {
			t.Fatalf("got message %.80v, want index %d", m, want)
		}
	}
}

// curious is a replica that remembers whether more messages had come.
type curious struct {
	*node
	steps chan delivery
}

type delivery struct {
	index uint64
	more  bool
}

func (c curious) Step(m *raftpb.Message, more bool) { c.steps <- delivery{m.GetIndex(), more} }

// TestMore: a replica that syncs once for many entries must know that the next ones are there.
func TestMore(t *testing.T) {
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	steps := make(chan delivery, 3)
	a.Attach(a)
	b.Attach(curious{b, steps})
	a.Members([]cluster.Node{a.member(), b.member()})
	r, _ := a.member2()
	ch, err := r.connect(t.Context(), classLog)
	if err != nil {
		t.Fatal(err)
	}
	frames := &channel{start: ch.start}
	frames.enqueue(frameData, appendMessage(nil, message(1, 2, 0, "")))
	frames.enqueue(frameData, appendMessage(appendMessage(nil, message(1, 2, 1, "")), message(1, 2, 2, "")))
	ch.writing.Lock() // a heartbeat or a pong after the third message would count as more
	defer ch.writing.Unlock()
	if _, err := ch.conn.Write(frames.pending); err != nil {
		t.Fatal(err)
	}
	got := map[uint64]bool{}
	for range 3 {
		s := <-steps
		got[s.index] = s.more
	}
	if want := map[uint64]bool{0: true, 1: true, 2: false}; !maps.Equal(got, want) {
		t.Errorf("more, by message = %v, want %v", got, want)
	}
}

// slow is a replica that waits for its disk with the first message.
type slow struct {
	*node
	disk chan struct{}
}

func (s slow) Step(m *raftpb.Message, more bool) {
	s.node.Step(m, more)
	if m.GetIndex() == 0 {
		<-s.disk
	}
}

// TestStalledStep: a node whose disk stalls still hears its leader.
func TestStalledStep(t *testing.T) {
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	disk := make(chan struct{})
	a.Attach(a)
	b.Attach(slow{b, disk})
	a.Members([]cluster.Node{a.member(), b.member()})
	for i := range uint64(3) {
		a.Send([]*raftpb.Message{message(1, 2, i, "")})
		if m := <-b.messages; m.GetIndex() != i {
			t.Fatalf("message %d arrives, want %d", m.GetIndex(), i)
		}
	}
	close(disk)
	a.Send([]*raftpb.Message{message(1, 2, 3, "")})
	if m := <-b.messages; m.GetIndex() != 3 {
		t.Errorf("message %d arrives after the stall, want 3", m.GetIndex())
	}
}

// TestReconnect restarts a node, and then gives its address to another one.
func TestReconnect(t *testing.T) {
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	a.Attach(a)
	b.Attach(b)
	a.Members([]cluster.Node{a.member(), b.member()})
	reaches(t, a, b)
	b.Close()
	b = newNode(t, 2, b.Port, nil)
	b.Attach(b)
	reaches(t, a, b)
	b.Close()
	newNode(t, 3, b.Port, nil)
	a.log.await(t, "has a new identity")
}

// TestLost makes sure that a full queue is emptied, and that the replica hears of it.
func TestLost(t *testing.T) {
	a := newNode(t, 1, freePort(t), nil)
	a.Attach(a)
	l := &sender{remote: &remote{t: a.Transport, id: 2}, class: classLog}
	half := strings.Repeat("x", maxQueued/2)
	l.add(message(1, 2, 1, half))
	l.add(message(1, 2, 2, half))
	if id := <-a.lostOnes; id != 2 {
		t.Errorf("messages to node %d are lost", id)
	}
	if left := l.take(nil); len(left) != 1 || left[0].GetIndex() != 2 {
		t.Errorf("%d messages are left", len(left))
	}
}

// TestPulses makes sure that a connection on which nothing comes is given up in time, and one with pulses is not.
func TestPulses(t *testing.T) {
	secret := key(t, "s")
	synctest.Test(t, func(t *testing.T) {
		x, y := net.Pipe()
		a, b, errA, errB := meet(x, y, secret, secret)
		if errA != nil || errB != nil {
			t.Fatal(errA, errB)
		}
		start, heard := time.Now(), 0
		go func() {
			for range 10 {
				b.Write([]byte{0})
				<-time.After(heartbeatEvery) // on the clock of the bubble
			}
		}()
		err := awaitHeartbeats(a, func() { heard++ })
		if took := time.Since(start); took != 9*heartbeatEvery+silenceTime || heard != 10 {
			t.Errorf("given up after %s: %v", took, err)
		}
		a.Close()
		b.Close()
	})
}

// TestRefused lets a node connect that must not.
func TestRefused(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*Options)
		want   string // in the log of either node
	}{
		{"another cluster", func(o *Options) { o.Self.Cluster = "two" }, "belongs to cluster two, and"},
		{"another secret", func(o *Options) { o.Secret, o.keys = "t", nil }, "different cluster-secret"},
		{"a copied directory", func(o *Options) { o.Self.ID = 1 }, "same identity"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), tt.change)
			a.Attach(a)
			target := a.member()
			if b.ID == 1 {
				target.ID = 5 // else it would take itself for the target
			}
			b.Members([]cluster.Node{target})
			a.log.await(t, tt.want)
			b.log.await(t, tt.want)
			select {
			case m := <-a.messages:
				t.Errorf("%v got through", m)
			default:
			}
		})
	}
}

// TestDifferences lets two members connect that work together, and shall be named all the same.
func TestDifferences(t *testing.T) {
	a := newNode(t, 1, freePort(t), func(o *Options) { o.Self.List = []string{"a:1", "b:1"} })
	b := newNode(t, 2, freePort(t), func(o *Options) { o.Self.List = []string{"a:1", "c:1"} })
	a.Attach(a)
	b.Attach(b)
	a.Members([]cluster.Node{b.member()})
	reaches(t, a, b)
	a.log.await(t, "was started with --cluster a:1,c:1, and this node with --cluster a:1,b:1")
	b.log.await(t, "was started with --cluster a:1,b:1, and this node with --cluster a:1,c:1")
}

// TestTLS connects two nodes by TLS, and one that speaks none.
func TestTLS(t *testing.T) {
	web := httptest.NewTLSServer(nil) // for its certificate, which is good for 127.0.0.1
	web.Close()
	trust := x509.NewCertPool()
	trust.AddCert(web.Certificate())
	withTLS := func(o *Options) { o.TLS = &tls.Config{Certificates: web.TLS.Certificates, RootCAs: trust} }
	a, b, c := newNode(t, 1, freePort(t), withTLS), newNode(t, 2, freePort(t), withTLS), newNode(t, 3, freePort(t), nil)
	if h, err := a.ask(t.Context(), b.Self.Addr(), ""); err != nil || h.ID != 2 {
		t.Errorf("%+v, %v", h, err)
	}
	if _, err := a.ask(t.Context(), c.Self.Addr(), ""); err == nil {
		t.Error("a node without TLS has answered one with TLS")
	}
	if _, err := c.ask(t.Context(), a.Self.Addr(), ""); err == nil {
		t.Error("a node with TLS has answered one without")
	}
}

func TestLimitedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := 0
		l := limitedLog{print: func(string, ...any) { n++ }}
		for i := range 1000 {
			l.printf("line %d", i%40)
		}
		if n != maxLines {
			t.Errorf("%d lines in a minute", n)
		}
		<-time.After(2 * time.Minute)
		l.printf("line 1")
		if n != maxLines+1 {
			t.Error("silent for ever")
		}
	})
}

func TestHugeMessage(t *testing.T) {
	m := appendMessage(nil, message(1, 2, 3, "x"))
	if _, err := readFrame(strings.NewReader(string(m)), nil, len(m)-5); err == nil {
		t.Error("a message over the limit was read")
	}
	data, err := readFrame(strings.NewReader(string(m)), nil, len(m)-4)
	if err != nil || proto.Unmarshal(data, &raftpb.Message{}) != nil {
		t.Error(err)
	}
}

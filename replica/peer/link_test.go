package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/testutil/proctest"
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
	mu    sync.Mutex
	text  []string
	added chan struct{}
}

func (l *lines) printf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, fmt.Sprintf(format, args...))
	select {
	case l.added <- struct{}{}:
	default:
	}
}

// await returns when the log has a line with the text.
func (l *lines) await(t *testing.T, text string) {
	t.Helper()
	late := time.After(20 * time.Second)
	for {
		l.mu.Lock()
		all := slices.Clone(l.text)
		l.mu.Unlock()
		if slices.ContainsFunc(all, func(line string) bool { return strings.Contains(line, text) }) {
			return
		}
		select {
		case <-l.added:
		case <-late:
			t.Fatalf("the log has no %q:\n%s", text, strings.Join(all, "\n"))
		}
	}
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
	n.log.added = make(chan struct{}, 1)
	n.view = func() *cluster.View { return nil }
	n.Self = Self{Identity: Identity{Cluster: "one", ID: id, Host: "127.0.0.1", Port: port, Member: true}}
	o := Options{Listen: address("127.0.0.1", port+PortOffset), Secret: "s", Dir: t.TempDir(), Self: n.Self, Logf: n.log.printf}
	o.keys = testKey()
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
	const count = 2000
	big := strings.Repeat("x", 3<<20)
	exchange := func(first uint64) error {
		for i := first; i < first+count; i++ {
			data := "small"
			if i == first+count/2 {
				data = big
			}
			a.Send([]*raftpb.Message{message(1, 2, i, data), message(1, 3, i, "for nobody")})
			b.Send([]*raftpb.Message{message(2, 1, i, data)})
		}
		for _, n := range []*node{a, b} {
			for i := first; i < first+count; i++ {
				m := <-n.messages
				for m.GetIndex() < first { // left from an earlier exchange
					m = <-n.messages
				}
				if m.GetTo() != n.ID {
					t.Fatalf("node %d got a message for %d", n.ID, m.GetTo())
				}
				if m.GetIndex() != i {
					return fmt.Errorf("node %d got message %d, want %d", n.ID, m.GetIndex(), i)
				}
				if i == first+count/2 && string(m.Entries[0].Data) != big {
					t.Fatal("the large message has changed")
				}
			}
		}
		return nil
	}
	// Both nodes dial at the start, and a connection that is replaced loses the messages in flight. Raft allows that if it is told.
	for attempt := uint64(0); ; attempt++ {
		err := exchange(attempt * count)
		if err == nil {
			return
		}
		if attempt == 2 || len(a.lostOnes)+len(b.lostOnes) == 0 {
			t.Fatal(err)
		}
	}
}

// curious is a replica that remembers whether more messages had come.
type curious struct {
	*node
	more chan bool
}

func (c curious) Step(_ *raftpb.Message, more bool) { c.more <- more }

// TestMore: a replica that syncs once for many entries must know that the next ones are there.
func TestMore(t *testing.T) {
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	more := make(chan bool, 3)
	a.Attach(a)
	b.Attach(curious{b, more})
	a.Members([]cluster.Node{a.member(), b.member()})
	var got []bool
	for range 20 { // a frame of the connection itself may follow the third message
		a.Send([]*raftpb.Message{message(1, 2, 0, ""), message(1, 2, 1, ""), message(1, 2, 2, "")})
		if got = []bool{<-more, <-more, <-more}; slices.Equal(got, []bool{true, true, false}) {
			return
		} else if !got[0] || !got[1] {
			break
		}
	}
	t.Errorf("more messages follow the three: %v", got)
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
	arrives := func(b *node) {
		t.Helper()
		for late := time.After(20 * time.Second); ; {
			a.Send([]*raftpb.Message{message(1, 2, 7, "again")}) // some are lost
			select {
			case <-b.messages:
				return
			case <-a.lostOnes:
			case <-time.After(10 * time.Millisecond):
			case <-late:
				t.Fatal("nothing arrives")
			}
		}
	}
	arrives(b)
	b.Close()
	b = newNode(t, 2, b.Port, nil)
	b.Attach(b)
	arrives(b)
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
	for late := time.After(20 * time.Second); ; {
		a.Send([]*raftpb.Message{message(1, 2, 1, "x")})
		select {
		case <-b.messages:
		case <-time.After(time.Millisecond):
			continue
		case <-late:
			t.Fatal("they do not work together")
		}
		break
	}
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

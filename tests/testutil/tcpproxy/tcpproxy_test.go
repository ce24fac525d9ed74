package tcpproxy

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// A server is a listener whose connections the test itself reads and writes.
type server struct {
	t *testing.T
	net.Listener
}

func listen(t *testing.T) server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return server{t, l}
}

func start(t *testing.T, o Options) (*Proxy, server) {
	s := listen(t)
	return Start(t, s.Addr().String(), o), s
}

// connect returns both ends of a new connection through the proxy.
func (s server) connect(p *Proxy) (near, far end) {
	wrap := func(c net.Conn, err error) end {
		if err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(testwait.Timeout))
		return end{s.t, c}
	}
	return wrap(net.Dial("tcp", p.Addr)), wrap(s.Accept())
}

type end struct {
	t *testing.T
	net.Conn
}

func (e end) send(text string) {
	e.t.Helper()
	if _, err := io.WriteString(e, text); err != nil {
		e.t.Fatal(err)
	}
}

func (e end) receive(want string) {
	e.t.Helper()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(e, got); err != nil || string(got) != want {
		e.t.Fatalf("received %q, %v; want %q", got, err, want)
	}
}

// receiveLast expects the connection to end after want.
func (e end) receiveLast(want string) {
	e.t.Helper()
	if got, err := io.ReadAll(e); err != nil || string(got) != want {
		e.t.Fatalf("received %q, %v; want %q and the end", got, err, want)
	}
}

func (e end) pass(text string, to end) {
	e.t.Helper()
	e.send(text)
	to.receive(text)
}

func TestCutReplies(t *testing.T) {
	p, s := start(t, Options{})
	p.CutReplies(5)
	for _, want := range []string{"12345", ""} {
		near, far := s.connect(p)
		near.pass("a long request", far)
		far.send("1234567")
		near.receiveLast(want)
		far.receiveLast("")
	}
	p.Heal()
	near, far := s.connect(p)
	far.pass("1234567", near)
	p.CutRepliesOnce(2)
	far.send("12")
	near.receiveLast("12")
	near, far = s.connect(p)
	far.pass("1234567", near)
	if got := p.Cuts(); got != 3 {
		t.Errorf("Cuts() = %d, want 3", got)
	}
}

func TestStallReplies(t *testing.T) {
	p, s := start(t, Options{})
	stalled := p.StallReplies(2)
	near, far := s.connect(p)
	far.send("123")
	<-stalled
	near.pass("still open", far)
	near.Conn.(*net.TCPConn).CloseWrite()
	near.receiveLast("12")
}

func TestCutAt(t *testing.T) {
	p, s := start(t, Options{})
	p.CutAt("!")
	for _, isReply := range []bool{false, true} {
		from, to := s.connect(p)
		if isReply {
			from, to = to, from
		}
		from.pass("kept", to)
		from.send("!")
		to.receiveLast("")
		from.receiveLast("")
	}
	p.Heal()
	near, far := s.connect(p)
	near.pass("!", far)
}

func TestSilence(t *testing.T) {
	p, s := start(t, Options{})
	near, far := s.connect(p)
	p.Silence()
	near.send("lost")
	near.Close()
	far.receiveLast("")
	near, far = s.connect(p)
	near.pass("new", far)
}

func TestPause(t *testing.T) {
	p, s := start(t, Options{})
	near, far := s.connect(p)
	p.PauseAfter(4)
	near.pass("123", far)
	if p.Paused() {
		t.Fatal("the pause began after 3 bytes, want 4")
	}
	far.send("4")
	testwait.For(t, "the pause", p.Paused)
	far.Close()
	near.SetReadDeadline(time.Now().Add(testwait.Workload(10 * time.Millisecond)))
	if n, err := near.Read(make([]byte, 1)); n > 0 || err == io.EOF {
		t.Fatalf("read %d bytes and %v during the pause", n, err)
	}
	near.SetReadDeadline(time.Now().Add(testwait.Timeout))
	p.Resume()
	near.receiveLast("4")
}

func TestSetTarget(t *testing.T) {
	p, first := start(t, Options{})
	oldNear, oldFar := first.connect(p)
	second := listen(t)
	p.SetTarget(second.Addr().String())
	near, far := second.connect(p)
	near.pass("new", far)
	oldNear.pass("old", oldFar)
}

func TestBeforeRequest(t *testing.T) {
	seen := make(chan string)
	p, s := start(t, Options{ByLine: true, BeforeRequest: func(line []byte) { seen <- string(line) }})
	near, far := s.connect(p)
	near.send("a\r\nb\r\n")
	for _, want := range []string{"a\r\n", "b\r\n"} {
		far.pass("a reply", near)
		if got := <-seen; got != want {
			t.Fatalf("BeforeRequest got %q, want %q", got, want)
		}
		far.receive(want)
	}
}

func TestEditReply(t *testing.T) {
	p, s := start(t, Options{EditReply: func(chunk []byte) []byte { return append(chunk, '!') }})
	near, far := s.connect(p)
	near.pass("a", far)
	far.send("b")
	near.receive("b!")
}

func TestExchange(t *testing.T) {
	p, s := start(t, Options{Exchange: func(command []string, send func() []byte) []byte {
		if answer := send(); command[0] != "DROP" {
			return answer
		}
		return nil
	}})
	near, far := s.connect(p)
	near.pass("*1\r\n$4\r\nKEEP\r\n", far)
	far.pass("+OK\r\n", near)
	near.pass("*1\r\n$4\r\nDROP\r\n", far)
	far.send("+OK\r\n")
	near.receiveLast("")
}

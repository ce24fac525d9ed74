package server

import (
	"fmt"
	"net"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestLongPipelineLetsOthersIn: a client that has sent a thousand commands at once does not run them in one go.
func TestLongPipelineLetsOthersIn(t *testing.T) {
	p := newPausing(t)
	var now int64
	p.env.Nanotime = func() int64 { now += 50_000; return now } // a command takes 0.05 ms
	busy, other := p.client(), p.client()
	p.tick()
	busy.in.Feed([]byte(strings.Repeat("INCR k\r\n", 1000)))
	p.process(busy)
	if busy.flags&isSlow == 0 {
		t.Error("its next commands run with the short ones")
	}
	last, turns := 0, 0
	for ; len(p.clients.resumed) > 0; turns++ {
		p.send(other, "GET k")
		got := p.replies(other)
		n, err := strconv.Atoi(strings.TrimSpace(got[strings.Index(got, "\n"):]))
		if err != nil || n <= last {
			t.Fatalf("k is %q after %d", got, last)
		}
		last = n
		p.tick()
		p.sched.resume()
	}
	if turns < 20 {
		t.Errorf("%d turns for commands of 50 ms", turns)
	}
	var want strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&want, ":%d\r\n", i+1)
	}
	if p.replies(busy) != want.String() {
		t.Error("the replies are not those of 1000 commands in order")
	}
}

// slowReader starts a server with a key of 100 KB, and a client that asks for it 1000 times without reading the replies.
// more follows. It returns when the client's input waits for that.
func slowReader(t *testing.T, more string) (slow, other *wire) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	slow, other = newWire(t, dialNet(t, s.Addr())), newWire(t, dialNet(t, s.Addr()))
	slow.conn.(*net.TCPConn).SetReadBuffer(128 << 10) // whatever the machine's default is
	id := strings.Trim(slow.do("CLIENT ID"), ":")
	other.do("SET big " + strings.Repeat("x", 100_000))
	if _, err := slow.conn.Write([]byte(strings.Repeat("GET big\r\n", 1000) + more)); err != nil {
		t.Fatal(err)
	}
	number := func(list, field string) int {
		m := regexp.MustCompile(` ` + field + `=(\d+)`).FindStringSubmatch(list)
		if m == nil {
			t.Fatalf("no %s in %s", field, list)
		}
		n, _ := strconv.Atoi(m[1])
		return n
	}
	for deadline := time.Now().Add(testwait.Timeout); ; {
		list := other.do("CLIENT LIST ID " + id)
		if n := number(list, "tot-mem"); n > 1<<20 {
			t.Fatalf("the client takes %d bytes", n)
		}
		if number(list, "omem") > outputAhead && number(list, "qbuf") > 0 {
			return slow, other
		}
		if time.Now().After(deadline) {
			t.Fatal("the client's commands do not wait: ", list)
		}
	}
}

// TestSlowReader: whoever does not read gets no more replies, and all of them later.
func TestSlowReader(t *testing.T) {
	testtier.Slow(t)
	slow, _ := slowReader(t, "PING\r\n")
	want := strconv.Quote(strings.Repeat("x", 100_000))
	for i := range 1000 {
		if got := slow.read(); got != want {
			t.Fatalf("reply %d has %d bytes", i, len(got))
		}
	}
	if got := slow.read(); got != "PONG" {
		t.Error(got)
	}
}

func TestSlowReaderLeavesLittleInTheKernel(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("not applicable: only Linux refuses writes beyond TCP_NOTSENT_LOWAT")
	}
	_, other := slowReader(t, "")
	calls := regexp.MustCompile(`cmdstat_get:calls=(\d+)`).FindStringSubmatch(other.do("INFO commandstats"))
	if n, _ := strconv.Atoi(calls[1]); n > 15 {
		t.Errorf("%d replies of 100 KB were made for a client that reads none, want at most 15", n)
	}
}

// TestCommandsOfAClientThatHasGone: whatever a client has sent runs, even if it closes the connection without reading.
func TestCommandsOfAClientThatHasGone(t *testing.T) {
	slow, other := slowReader(t, strings.Repeat("INCR n\r\n", 5000))
	slow.conn.Close()
	if !testwait.Until(func() bool { return other.do("GET n") == `"5000"` }) {
		t.Fatal("n is ", other.do("GET n"))
	}
	if !testwait.Until(func() bool { return strings.Count(other.do("CLIENT LIST"), "id=") <= 1 }) {
		t.Fatal("the connection is left")
	}
}

// TestRoomForAClientThatHasGone: the poller may tell at once that a client has gone and that its socket has room.
func TestRoomForAClientThatHasGone(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	newWire(t, dialNet(t, s.Addr())).do("PING")
	s.Do(func() {
		c := s.clients.all[0]
		c.in.Feed([]byte("PING\r\nPING\r\n"))
		c.in.Keep()
		s.clients.resumeLater(c)
		s.clients.hangUp(c)
		s.handle(poll.Event{FD: c.socket.FD(), Readable: true, Writable: true})
		if c.flags&(hungUp|closed) != hungUp {
			t.Error("the client's commands do not run any more")
		}
		c.flags &^= isResumed
		if s.process(c); c.in.Pending() > 0 || c.out.Unsent() > 0 {
			t.Error("there are replies that nobody can read")
		}
	})
}

// TestFastSender: what a client sends while its commands wait for others stays in the socket, not in the server's memory.
func TestFastSender(t *testing.T) {
	testtier.Slow(t)
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	fast, other := dialNet(t, s.Addr()), newWire(t, dialNet(t, s.Addr()))
	commands := []byte(strings.Repeat("BITCOUNT b\r\n", 1<<20)) // 12 MB, 0.5 ms each
	other.do("SETBIT b 40000000 1")
	go fast.Write(commands)
	most := 0
	for range 200 {
		other.do("PING")
		s.Do(func() {
			for _, c := range s.clients.all {
				most = max(most, c.in.Pending())
			}
		})
	}
	if most < readSize/8 || most > 4*readSize {
		t.Errorf("%d bytes of input", most)
	}
}

package server

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/tests/testutil/testwait"
)

// largeSet is a SET of n bytes.
func largeSet(key string, n int) string {
	return fmt.Sprintf("*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(key), key, n, strings.Repeat("v", n))
}

// crowded makes the server believe that other clients are served, and that large commands have had their share for so long.
// It returns when they may go on.
func crowded(s *Server, long time.Duration) (next int64) {
	s.Do(func() {
		now := s.clock.Now()
		next = now + int64(long)
		s.sched.bulk.others, s.sched.bulk.next = now+int64(time.Hour), next
	})
	return next
}

// awaitLarge waits until the rest of n large commands waits.
func awaitLarge(t *testing.T, s *Server, n int) {
	t.Helper()
	s.await(t, fmt.Sprint(n, " large commands to wait"), func() bool { return len(s.sched.bulk.list) >= n })
}

// inMemory returns how many clients have sent so much of a command that it is large.
func inMemory(s *Server) (n int) {
	s.Do(func() {
		for _, c := range s.clients.all {
			if c.in.Pending() >= largeCommand {
				n++
			}
		}
	})
	return n
}

// TestLargeCommandsWait: the rest of a large command stays in the socket while others are served, and nothing of it is lost.
func TestLargeCommandsWait(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	large, other := newWire(t, dialNet(t, s.Addr())), newWire(t, dialNet(t, s.Addr()))
	large.do("PING")
	crowded(s, time.Hour)
	go large.conn.Write([]byte(largeSet("k", 3<<20) + "INCR n\r\n"))
	awaitLarge(t, s, 1)
	for range 100 {
		other.do("PING")
		if inMemory(s) > 0 {
			t.Fatal("it is in memory")
		}
	}
	if got := other.do("EXISTS k"); got != "0" {
		t.Errorf("EXISTS k: %s", got)
	}
	next := crowded(s, 0)
	if a, b := large.read(), large.read(); a != "OK" || b != "1" {
		t.Errorf("replies %s and %s", a, b)
	}
	if got := other.do("STRLEN k"); got != fmt.Sprint(3<<20) {
		t.Errorf("STRLEN k: %s", got)
	}
	s.Do(func() {
		if s.sched.bulk.next <= next {
			t.Error("it has used up nothing of its share")
		}
	})
}

// TestLargeCommandsAlone: nobody has to wait for clients that are not there.
func TestLargeCommandsAlone(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	large := newWire(t, dialNet(t, s.Addr()))
	s.Do(func() { s.sched.bulk.next = s.clock.Now() + int64(time.Hour) })
	for range 3 {
		if _, err := large.conn.Write([]byte(largeSet("k", 1<<20))); err != nil {
			t.Fatal(err)
		}
		if got := large.read(); got != "OK" {
			t.Fatal(got)
		}
	}
}

// steadySenders waits for a client's next bytes before each read of a large command. The scheduler moves on to the next client when
// a socket is empty, which a test's goroutine causes whenever it waits for a CPU.
type steadySenders struct{ worker }

func (w steadySenders) receiveLarge(c *conn) {
	for sockets := []unix.PollFd{{Fd: int32(c.socket.FD()), Events: unix.POLLIN}}; !c.socket.Offloaded(); {
		if _, err := unix.Poll(sockets, 20_000); err != unix.EINTR {
			break
		}
	}
	if c.socket.Offloaded() {
		testwait.Until(func() bool {
			c.s.sockets.Flush()
			c.s.sockets.Pending()
			_, err := c.socket.Read(nil)
			return err == nil
		})
	}
	w.worker.receiveLarge(c)
}

// TestLargeCommandsOneAfterTheOther: while their bytes keep arriving, only one of them is in memory.
func TestLargeCommandsOneAfterTheOther(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	s.Do(func() { s.sched.work = steadySenders{s.sched.work} })
	crowded(s, time.Hour)
	var clients []*wire
	for i := range 5 {
		c := newWire(t, dialNet(t, s.Addr()))
		clients = append(clients, c)
		go c.conn.Write([]byte(largeSet(fmt.Sprint("k", i), 2<<20)))
	}
	awaitLarge(t, s, len(clients))
	crowded(s, 0)
	for done := 0; done < len(clients); {
		if n := inMemory(s); n > 1 {
			t.Fatalf("%d large commands are in memory", n)
		}
		s.Do(func() { done, s.sched.bulk.next = s.ks.DB(0).Len(), 0 })
	}
	for _, c := range clients {
		if got := c.read(); got != "OK" {
			t.Error(got)
		}
	}
}

// TestLargeCommandThatTakesLong: others are served beside a script, whatever the size of its arguments. So it costs no more of the share.
func TestLargeCommandThatTakesLong(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	crowded(s, 0)
	large := newWire(t, dialNet(t, s.Addr()))
	large.sendArgs([]byte("EVAL"), []byte("for i = 1, 1e7 do end return 1"), []byte("0"), make([]byte, 1<<20))
	if got := large.read(); got != "1" {
		t.Fatal(got)
	}
	s.Do(func() {
		if rest := s.sched.bulk.next - s.clock.Now(); rest > bulkShare*bulkStep {
			t.Errorf("large commands rest for %v", time.Duration(rest))
		}
	})
}

// TestLargeCommandOfAClientThatIsClosed: CLIENT KILL ends a client whose command waits.
func TestLargeCommandOfAClientThatIsClosed(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	large, other := newWire(t, dialNet(t, s.Addr())), newWire(t, dialNet(t, s.Addr()))
	id := large.do("CLIENT ID")
	crowded(s, time.Hour)
	go large.conn.Write([]byte(largeSet("k", 3<<20)))
	awaitLarge(t, s, 1)
	if got := other.do("CLIENT KILL ID " + id); got != "1" {
		t.Fatal(got)
	}
	s.Do(func() {
		if len(s.sched.bulk.list) != 0 {
			t.Error("it is still on the list")
		}
	})
}

// TestLargeCommandsWhileAScriptIsBusy: they are refused as small ones are, and do not wait for its end.
func TestLargeCommandsWhileAScriptIsBusy(t *testing.T) {
	s := startServer(t, func(o *Options) {
		o.Addr = "127.0.0.1:0"
		o.Config["script-concurrency"], o.Config["busy-reply-threshold"] = "no", "1"
	})
	script, large := newWire(t, s.Dial()), newWire(t, dialNet(t, s.Addr()))
	script.send(`EVAL "while true do end" 0`)
	newWire(t, s.Dial()).untilContains("-BUSY", "PING", 1)
	go large.conn.Write([]byte(largeSet("k", 3<<20)))
	if got := large.read(); !strings.HasPrefix(got, "-BUSY ") {
		t.Errorf("SET: %s", got)
	}
	newWire(t, s.Dial()).expect("SCRIPT KILL", "OK")
}

// TestLargeCommandOfAClientThatHasGone: the poller knows its socket no longer.
func TestLargeCommandOfAClientThatHasGone(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	newWire(t, dialNet(t, s.Addr())).do("PING")
	s.Do(func() {
		defer func() {
			if p := recover(); p != nil {
				t.Error(p)
			}
		}()
		c := s.clients.all[0]
		c.in.Feed([]byte("PING\r\n" + largeSet("k", 1<<20)[:1<<19]))
		c.in.Keep()
		s.clients.resumeLater(c)
		s.receive(c)
		if len(s.sched.bulk.list) != 1 {
			t.Error("it does not wait")
		}
		s.clients.hangUp(c)
		s.sched.bulk.list = nil
		s.sched.serveLarge(c)
	})
}

// TestLargeCommandInTheDebugger: the user of the debugger is heard, whatever the size of the command that runs the script.
func TestLargeCommandInTheDebugger(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	w := newWire(t, dialNet(t, s.Addr()))
	w.expect("SCRIPT DEBUG YES", "OK")
	w.sendArgs([]byte("EVAL"), []byte("return 1"), []byte("0"), make([]byte, 1<<20))
	if got := w.read(); !strings.Contains(got, "return 1") {
		t.Fatal(got)
	}
	if got := w.do("continue"); !strings.Contains(got, "<endsession>") {
		t.Error(got)
	}
}

// TestLargeCommandOfAClientThatResets: one event says that the client can be written to, which fails and closes it, and that it can be read
// from.
func TestLargeCommandOfAClientThatResets(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0" })
	large, other := dialNet(t, s.Addr()), newWire(t, dialNet(t, s.Addr()))
	fmt.Fprint(large, "SUBSCRIBE news\r\n"+largeSet("k", 1<<20)[:100])
	message := "PUBLISH news " + strings.Repeat("x", 1<<20) // which nobody reads
	for ready, end := false, time.Now().Add(testwait.Timeout); !ready; other.do(message) {
		s.Do(func() {
			for _, c := range s.clients.all {
				ready = ready || c.large() && c.awaitsRoom()
			}
		})
		if time.Now().After(end) {
			t.Fatal("the socket takes everything")
		}
	}
	large.(*net.TCPConn).SetLinger(0)
	large.Close()
	s.await(t, "the connection to close", func() bool { return len(s.clients.all) <= 1 })
}

// TestArgumentsOfAClientThatIsClosed: a long script goes on when its client is closed. Meanwhile nobody else gets the memory of its
// arguments, which the slow log shows in the end.
func TestArgumentsOfAClientThatIsClosed(t *testing.T) {
	s := startServer(t, func(o *Options) {
		o.Addr, o.Config["script-concurrency"], o.Config["slowlog-log-slower-than"] = "127.0.0.1:0", "yes", "0"
	})
	script, other := newWire(t, dialNet(t, s.Addr())), newWire(t, dialNet(t, s.Addr()))
	source := []byte("local t = 0 " + untilGo)
	script.sendArgs([]byte("EVAL"), source, []byte("0"), bytes.Repeat([]byte("a"), 3<<20))
	s.await(t, "the preemption of the script", func() bool {
		i := slices.IndexFunc(s.clients.all, func(c *conn) bool { return c.flags&isPreempted != 0 })
		if i >= 0 {
			s.clients.close(s.clients.all[i])
		}
		return i >= 0
	})
	if _, err := other.conn.Write([]byte(largeSet("k", 3<<20))); err != nil {
		t.Fatal(err)
	}
	if got := other.read(); got != "OK" {
		t.Fatal(got)
	}
	newWire(t, s.Dial()).do("SUBSCRIBE go")
	other.untilContains("local t = ", "SLOWLOG GET 10", 1)
	if got := other.do("SLOWLOG GET 10"); !strings.Contains(got, "aaaaaaaa") {
		t.Errorf("the slow log shows other arguments: %.300s", got)
	}
}

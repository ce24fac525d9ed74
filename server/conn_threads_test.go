package server

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/evald/evald/engine"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/transport"
)

func withThreads(o *Options) { o.Config["io-threads"] = "4" }

func startThreaded(t *testing.T) *Server {
	return startServer(t, func(o *Options) { o.Addr = "127.0.0.1:0"; withThreads(o) })
}

func (s *Server) threadInfo() (info reply.Info) {
	f, _ := s.Figures()
	return reply.ParseInfo(f.Info)
}

func TestThreadsShareTheClients(t *testing.T) {
	s := startThreaded(t)
	for range 6 {
		newWire(t, dialNet(t, s.Addr())).expect("PING", "PONG")
	}
	s.await(t, "each thread to count its time", func() bool {
		all := s.sockets.ThreadStats()
		return min(all[0].BusyNanos, all[1].BusyNanos, all[2].BusyNanos) > 0
	})
	check := func(want ...string) {
		t.Helper()
		info := s.threadInfo()
		for i, prefix := range want {
			if got := info[fmt.Sprint("io_thread_", i)]; !strings.HasPrefix(got, prefix) {
				t.Errorf("thread %d = %q, want %s...", i, got, prefix)
			}
		}
	}
	const served, reset = "clients=2,reads=2,writes=2,", "clients=2,reads=0,writes=0,"
	check("clients=0,", served, served, served)
	if info := s.threadInfo(); info["io_threads_active"] != "1" || info["io_threaded_reads_processed"] != "6" {
		t.Errorf("io_threads_active = %s with %s reads, want 1 with 6", info["io_threads_active"], info["io_threaded_reads_processed"])
	}
	newWire(t, s.Dial()).expect("CONFIG RESETSTAT", "OK")
	check("clients=1,", reset, reset, reset)
}

// The thread takes the whole reply, but the kernel does not. The socket must stay open until the client has read it.
func TestQuitWaitsForTheThread(t *testing.T) {
	for name, connect := range socketTransports(withThreads) {
		if name == "proxied" {
			continue // a relay has that socket
		}
		const size = 900 << 10
		c := connect(t)
		w, s := c.client, c.server
		w.expect(fmt.Sprint("SETRANGE k ", size-1, " x"), fmt.Sprint(size))
		var client *conn
		s.Do(func() {
			client = s.clients.all[0]
			unix.SetsockoptInt(client.socket.FD(), unix.SOL_SOCKET, unix.SO_SNDBUF, 64<<10)
		})
		io.WriteString(w.conn, "GET k\r\n")
		s.await(t, "the socket to be full", func() bool { return client.socket.InFlight() > 0 && !client.socket.Draining() })
		s.Do(func() { // as QUIT does, which would wait behind so much output
			client.flags |= closeAfter
			s.clients.wrote(client)
		})
		s.Do(s.sockets.Settle)
		got, err := io.ReadAll(w.r)
		if want := len(fmt.Sprint("$", size, "\r\n\r\n")) + size; len(got) != want {
			t.Errorf("%s: read %d bytes and %v, want %d", name, len(got), err, want)
		}
	}
}

// A thread has read the rest of the pipeline when its first command makes the follower proxy the client.
func TestReadAheadReachesTheLeader(t *testing.T) {
	c := newFakeCluster(t, 2, withThreads)
	c.dial(0).until("OK", "SET n 0")
	const commands = 20_000
	w := c.dial(1)
	go io.WriteString(w.conn, "PING\r\n"+strings.Repeat("*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n", commands))
	w.read()
	for i := 1; i <= commands; i++ {
		if got := w.read(); got != fmt.Sprint(i) {
			t.Fatalf("reply %d = %s", i, got)
		}
	}
}

// What a thread reads for a client whose large command must wait counts as that client's memory.
func TestReadAheadIsCounted(t *testing.T) {
	s := startThreaded(t)
	crowded(s, time.Hour)
	w := newWire(t, dialNet(t, s.Addr()))
	go io.WriteString(w.conn, largeSet("k", 8<<20))
	awaitLarge(t, s, 1)
	s.await(t, "the thread to read ahead", func() bool {
		c := s.clients.all[0]
		used, free := c.in.Buffered()
		ahead := c.socket.ReadAhead()
		if counted := int(s.clients.memory); counted < used+free+ahead {
			t.Errorf("%d bytes are counted, but the buffers have %d and %d", counted, used+free, ahead)
		}
		return ahead >= transport.ShareSize
	})
	crowded(s, 0)
	if got := w.read(); got != "OK" {
		t.Errorf("the large SET = %s, want OK", got)
	}
}

// A thread parses without knowing the session, so the loop must still apply the limits for clients that have not logged in.
func TestThreadsKeepTheLimitsBeforeAuth(t *testing.T) {
	s := startThreaded(t)
	newWire(t, s.Dial()).expect("CONFIG SET requirepass pw", "OK")
	many := "*12\r\n$3\r\nDEL\r\n" + strings.Repeat("$1\r\nk\r\n", 11)
	w := newWire(t, dialNet(t, s.Addr()))
	w.expect("AUTH pw", "OK")
	io.WriteString(w.conn, many+"*1\r\n$5\r\nRESET\r\n"+many)
	for _, want := range []string{"0", "RESET", "unauthenticated multibulk length"} {
		if got := w.read(); !strings.HasSuffix(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
}

// With a spare core, the loop writes the WAL itself only if no command is waiting.
func TestSpareCoreTakesTheCommit(t *testing.T) {
	for _, test := range []struct{ spare, waiting, inline bool }{{false, true, true}, {true, false, true}, {true, true, false}} {
		m := newMemoryStore()
		m.auto = true
		v := newVictim(t, startStored(t, m), "GET")
		v.s.Do(func() {
			if test.waiting {
				v.sendToBusyLoop()
			}
			v.s.threads.spareCore, v.s.commits.inline = test.spare, &stallingStore{m, func() {}}
			v.s.ownUnit(func() { v.s.ks.DB(0).SetInt([]byte("other"), 1, engine.NoTTL) })
		})
		var taken bool
		v.s.Do(func() { taken = v.s.commits.inline.(*stallingStore).stall == nil })
		if taken != test.inline {
			t.Errorf("%+v: inline = %v", test, taken)
		}
	}
}

// Output for which the kernel has room closes no client, although a thread has not written it when the loop applies its limits.
func TestOutputOnItsWayIsWithinTheLimits(t *testing.T) {
	for _, limit := range []string{"maxmemory-clients 300kb", `client-output-buffer-limit "pubsub 30kb 0 0"`} {
		s := startThreaded(t)
		admin, message := newWire(t, s.Dial()), strings.Repeat("x", 20<<10)
		admin.expect("CONFIG SET "+limit, "OK")
		const subscribers = 30
		for range subscribers {
			newWire(t, dialNet(t, s.Addr())).do("SUBSCRIBE c")
		}
		s.Do(func() {
			for range 2 {
				s.group.Deliver(&pubsub.Message{Channel: []byte("c"), Payload: []byte(message)})
				s.sendReplies()
			}
		})
		if got := admin.do("PUBLISH c last"); got != fmt.Sprint(subscribers) {
			t.Errorf("%s: %s subscribers are left, want %d", limit, got, subscribers)
		}
	}
}

// The commands of a client that does not read stop at the same amount of output as without threads, and continue when it reads.
func TestThreadsHoldLittleForClientsThatDoNotRead(t *testing.T) {
	s := startThreaded(t)
	const size, gets = 10_000, 2000
	w := newWire(t, dialNet(t, s.Addr()))
	w.call("SET", "k", strings.Repeat("x", size))
	io.WriteString(w.conn, strings.Repeat("GET k\r\n", gets))
	held := 0
	s.await(t, "the client to lag", func() bool {
		c := s.clients.all[0]
		held = c.unsent()
		return c.flags&isLagging != 0 && c.socket.InFlight() > 0 && !c.socket.Draining()
	})
	if most := outputAhead + size + 100; held > most {
		t.Errorf("the server holds %d bytes of output, want at most %d", held, most)
	}
	for i := range gets {
		if got := w.read(); len(got) != size+2 {
			t.Fatalf("reply %d = %.20s", i, got)
		}
	}
}

package server

import (
	"fmt"
	"io"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// infoNumber returns a field of INFO.
func (w *wire) infoNumber(field string) int {
	w.t.Helper()
	match := regexp.MustCompile(`\\n` + field + `:(\d+)`).FindStringSubmatch(w.do("INFO"))
	if match == nil {
		w.t.Fatalf("INFO has no %s", field)
	}
	n, _ := strconv.Atoi(match[1])
	return n
}

// stalledSubscribers has, for each transport, a function that starts a server with a subscriber of the channel c, which then reads no more.
// It returns an administrator's connection.
func stalledSubscribers() map[string]func(t *testing.T) *wire {
	all := map[string]func(t *testing.T) *wire{"HTTP": func(t *testing.T) *wire {
		c, admin, _ := startREST(t, nil)
		c.events("/subscribe/c")("data: subscribe")
		return admin
	}}
	for name, connect := range everyTransport() {
		all[name] = func(t *testing.T) *wire {
			c := connect(t)
			c.client.do("SUBSCRIBE c")
			return newWire(t, c.server.Dial())
		}
	}
	return all
}

func TestLimitsHoldOnEveryTransport(t *testing.T) {
	for name, start := range stalledSubscribers() {
		for counter, settings := range map[string]string{
			"evicted_clients": `maxmemory-clients 2mb client-output-buffer-limit "pubsub 0 0 0"`,
			"client_output_buffer_limit_disconnections": `client-output-buffer-limit "pubsub 2mb 0 0"`,
		} {
			t.Run(name+"/"+counter, func(t *testing.T) {
				admin := start(t)
				admin.expect("CONFIG SET "+settings, "OK")
				const most = 1000 // of 64 KB: far more than the kernel's buffers take
				message := strings.Repeat("x", 64<<10)
				for sent := 0; admin.infoNumber(counter) == 0; sent++ {
					if sent == most {
						t.Fatalf("the subscriber is still connected after %d messages", sent)
					}
					admin.call("PUBLISH", "c", message)
				}
			})
		}
	}
}

const (
	repliesTooLarge = `503 {"error":"UNCONFIRMED the replies exceed rest-max-memory`
	bodyTooLarge    = `429 {"error":"ERR the request was not run: it exceeds rest-max-memory`
)

// Thousands of proxied clients can ask for large replies at the same instant. Eviction must get its turn among them.
func TestManyStreamsAreEvictedInTime(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["maxmemory-clients"], o.Config["loglevel"] = "4mb", "warning" })
	w := newWire(t, s.Dial())
	w.expect("SETRANGE big 39999 x", "40000")
	var clients []*wire
	for range 4 * maxArrivals {
		clients = append(clients, newWire(t, s.Dial()))
	}
	most := int64(0)
	s.Do(func() { // the loop finds all requests at once
		release := s.clients.onClose
		s.clients.onClose = func(c *conn) { most = max(most, s.clients.memory); release(c) }
		for _, c := range clients {
			io.WriteString(c.conn, "GET big\r\n")
		}
	})
	s.await(t, "the evictions", func() bool { return s.stats.EvictedClients > 3*maxArrivals })
	s.Do(func() {
		if most > 24<<20 {
			t.Errorf("replies of 40 MB took %d bytes at once, with a limit of 4 MB", most)
		}
	})
}

// allocated returns how many bytes the process allocates while f runs.
func allocated(f func()) int {
	sharedBundle() // a new server reads it in the background
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestRESTRepliesAreLimitedWhileTheyAreMade(t *testing.T) {
	c, w, _ := startREST(t, map[string]string{"rest-max-memory": "4mb"})
	w.expect("SETRANGE big 999999 x", "1000000")
	gets := func(n int) string { return "[" + strings.Repeat(`["GET","big"],`, n) + `["INCR","n"]]` }
	if n := allocated(func() { c.starts("/multi-exec", gets(100), repliesTooLarge) }); n > 30<<20 {
		t.Errorf("replies of 100 MB have allocated %d bytes with a limit of 4 MB", n)
	}
	w.until(`"1"`, "GET n") // a transaction is not cut short
	c.starts("/multi-exec", gets(4), `200 [{"result":"\u0000`)
	w.untilContains("rest_memory:0\\r", "INFO stats", 1)
}

// Replies that wait for a commit are not in a response yet, and count all the same.
func TestRESTHeldRepliesCount(t *testing.T) {
	var c restClient
	cluster := newFakeCluster(t, 1, func(o *Options) {
		o.Config["rest-port"], o.Config["rest-max-requests"], o.Config["rest-max-memory"] = proctest.FreePort(t), fewRequests, "4mb"
		c = newRESTClient(t, o.Config["rest-port"])
	})
	w := cluster.dial(0)
	w.until("OK", "ACL SETUSER app on >pw ~* &* +@all")
	w.expect("SETRANGE big 2999999 x", "3000000")
	cluster.hold()
	const body = `[["INCR","n"],["GET","big"]]`
	first := make(chan string)
	go func() { first <- c.post("/multi-exec", body) }()
	s := cluster.nodes[0].server
	s.await(t, "the first reply", func() bool { return len(s.gate.held) > 0 })
	c.starts("/multi-exec", body, repliesTooLarge)
	cluster.release()
	if got := <-first; !strings.HasPrefix(got, `200 [{"result":1}`) {
		t.Errorf("the first response = %.100s", got)
	}
}

func TestRESTBodyCountsWithItsArguments(t *testing.T) {
	c, w, _ := startREST(t, map[string]string{"rest-max-memory": "8mb"})
	// These are strings. A number takes a scanner from a sync.Pool, which the race detector makes forget it.
	keys := func(n int) string { return `["EXISTS"` + strings.Repeat(`,"1"`, n) + "]" }
	w.expect("SET 1 v", "OK")
	refused, served := keys(500_000), keys(250_000)
	if n := allocated(func() { c.starts("/", refused, bodyTooLarge) }); n > 16<<20 {
		t.Errorf("a refused body of 2 MB has allocated %d bytes", n)
	}
	if n := allocated(func() { c.starts("/", served, `200 {"result":250000}`) }); n > 24<<20 {
		t.Errorf("a body that counts as 8 MB has allocated %d bytes", n)
	}
	w.untilContains("rest_memory:0\\r", "INFO stats", 1)
}

func TestRESTEventsCountTowardsTheMemory(t *testing.T) {
	c, w, _ := startREST(t, map[string]string{"rest-max-memory": "100kb"})
	next := c.events("/subscribe/c")
	next("data: subscribe,c,1")
	w.call("PUBLISH", "c", strings.Repeat("x", 1<<20))
	next("data: subscribe,c,1") // the gap
	w.do("PUBLISH c small")
	next("data: message,c,small")
	w.untilContains("rest_memory:0\\r", "INFO stats", 1)
}

func TestRESTTrafficIsCountedOnce(t *testing.T) {
	c, w, _ := startREST(t, nil)
	const size = 2 << 20 // far more than the headers, and than the replies to INFO
	r, err := c.open(t.Context(), "/subscribe/c", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	c.starts("/ping", strings.Repeat("x", size), "200 ")
	w.expect("CONFIG RESETSTAT", "OK")
	c.starts("/publish/c", strings.Repeat("x", size), `200 {"result":1}`)
	if _, err := io.CopyN(io.Discard, r.Body, size); err != nil {
		t.Fatal(err)
	}
	c.starts("/echo", strings.Repeat("x", size), "200 ")
	for _, field := range []string{"total_net_input_bytes", "total_net_output_bytes"} {
		if n := w.infoNumber(field); n < size*3/2 || n > size*5/2 {
			t.Errorf("%s = %d, want about %d", field, n, 2*size)
		}
	}
}

// A client that writes its whole pipeline before it reads must not be stuck behind its own replies when the leader changes.
func TestUnreadPipelineSurvivesAFailover(t *testing.T) {
	testtier.SlowSubtests(t, "on_a_thread")
	failOverBehindAPipeline(t, nil)
	t.Run("on a thread", func(t *testing.T) { failOverBehindAPipeline(t, withThreads) })
}

func failOverBehindAPipeline(t *testing.T, change func(*Options)) {
	for name, node := range map[string]int{"at the old leader": 0, "at the new leader": 1, "at a follower": 2} {
		t.Run(name, func(t *testing.T) {
			c := newFakeCluster(t, 3, change)
			w, admin := c.dial(node), c.dial(0)
			w.until("OK", "SET n 0")
			const half = 400 // times 64 KB in each direction: more than the kernel's buffers take
			pad := strings.Repeat("x", 64<<10)
			write := func() {
				for range half {
					w.sendArgs([]byte("ECHO"), []byte(pad))
					w.send("INCR n")
				}
			}
			write()
			admin.expect("CLUSTER FAILOVER TO "+fmt.Sprintf("%016x%024d", 2, 0), "OK")
			write()
			for i := 1; i <= 2*half; i++ {
				if echo, n := w.read(), w.read(); len(echo) != len(pad)+2 || n != strconv.Itoa(i) {
					t.Fatalf("replies %d = %.20s and %s", i, echo, n)
				}
			}
		})
	}
}

// recorder is a transport that keeps what it gets.
type recorder struct {
	transport.None
	got []byte
}

func (r *recorder) Send(b []byte) (int, error) {
	r.got = append(r.got, b...)
	return len(b), nil
}

// The leader checks its lease at the end of a turn. Room in a socket must not let a reply out before that.
func TestRoomDoesNotOvertakeTheGate(t *testing.T) {
	s := startServer(t, nil)
	sent := new(recorder)
	var early string
	s.Do(func() {
		c := s.newInternalClient("slow", s.acl.DefaultUser, sent)
		c.flags |= wantWrite
		s.execute(c, [][]byte{[]byte("GET"), []byte("k")})
		s.clients.writable(c)
		early = string(sent.got)
	})
	if early != "" {
		t.Errorf("%q was sent in the middle of its turn", early)
	}
	s.await(t, "the reply", func() bool { return string(sent.got) == "$-1\r\n" })
}

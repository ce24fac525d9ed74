// Package soak keeps a server at its memory limit while some of its clients mean harm.
package soak

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

var (
	minutes     = flag.Float64("minutes", 0, "how long hostile clients go on; 0: not at all")
	connections = flag.Int("connections", 200, "how many connections there are; a tenth is hostile")
	maxMemory   = flag.Int("maxmemory", 64, "in MB")
	// A machine that is busy with other things tells nothing about times.
	strict = flag.Bool("strict", false, "fail if honest clients wait over 3x the idle-listener baseline, or if the process exceeds the sizing rule")
)

// workers is how many honest clients ask at the same time.
const workers = 16

// largeCommandsMB is what the sizing rule of docs/operate/memory.md adds for commands and replies of megabytes.
const largeCommandsMB = 50

// server is the process under test.
type server struct {
	addr   string
	pid    int
	ask    *respclient.Client
	strict bool // it must keep its limits
}

// settings are parameters of both servers.
func settings() []string {
	return []string{"appendfsync", "everysec", "maxmemory", fmt.Sprint(*maxMemory, "mb"), "maxmemory-policy", "allkeys-lru",
		"maxmemory-clients", "10%", "maxclients", "10000"}
}

func start(t *testing.T) *server {
	var args []string
	for pair := range slices.Chunk(settings(), 2) {
		args = append(args, "--set", pair[0]+"="+pair[1])
	}
	p := proctest.StartNode(t, proctest.Build(t), args...)
	return &server{p.Addr, p.PID(), proctest.DialClient(t, p.Addr), *strict}
}

func startRedis(t *testing.T) *server {
	args := []string{"--appendonly", "yes"}
	for pair := range slices.Chunk(settings(), 2) {
		args = append(args, "--"+pair[0], pair[1])
	}
	s := &server{addr: redistest.Start(t, args...)}
	s.ask = proctest.DialClient(t, s.addr)
	s.pid = s.number(t, "process_id:", "INFO", "server")
	return s
}

// number returns the number that pattern finds in the reply to a command.
func (s *server) number(t *testing.T, pattern string, command ...string) int {
	t.Helper()
	v, err := s.ask.Do(command...)
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile(pattern + `(\d+)`).FindStringSubmatch(v.String())
	if m == nil {
		t.Fatalf("%v has no %s", command, pattern)
	}
	n, _ := strconv.Atoi(m[1])
	return n
}

func (s *server) goroutines(t *testing.T) int {
	return s.number(t, "goroutines: ", "MEMORY", "MALLOC-STATS")
}

func (s *server) files(t *testing.T) int {
	list, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.pid))
	if err != nil {
		t.Skip("the system does not tell which files a process has open: ", err)
	}
	return len(slices.DeleteFunc(list, func(e os.DirEntry) bool { // the number of tables grows with the data
		target, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%s", s.pid, e.Name()))
		return strings.HasSuffix(target, ".sst")
	}))
}

// TestSoak lets honest clients work alone, and then beside hostile ones.
func TestSoak(t *testing.T) {
	if *minutes == 0 {
		t.Skip("takes minutes: see make soak")
	}
	s := start(t)
	honest := s.clients(t)
	long := time.Duration(*minutes * float64(time.Minute))
	short := min(long, 30*time.Second)
	alone := s.work(t, honest, short, 0).p99()
	elsewhere := s.besideHostile(t, honest, listener(t), short).p99()
	files, goroutines := s.files(t), s.goroutines(t)
	beside := s.besideHostile(t, honest, s.addr, long).p99()
	if used := s.number(t, "used_memory:", "INFO", "memory") >> 20; used < *maxMemory*3/4 { // the hostile clients' buffers are free again
		t.Errorf("the workload did not keep the server full: %d MB are used, and maxmemory is %d", used, *maxMemory)
	}
	t.Logf("p99 alone %v, while hostile clients are elsewhere %v, beside them %v", alone, elsewhere, beside)
	if *strict && beside > 3*elsewhere {
		t.Errorf("p99 is %v with hostile clients, more than 3x the %v with the same clients at an idle listener", beside, elsewhere)
	}
	testwait.For(t, "the connections of hostile clients to close", func() bool {
		return s.number(t, "connected_clients:", "INFO", "clients") <= len(honest)+1
	})
	if n := s.files(t); n > files+10 { // WAL files come and go
		t.Errorf("%d files are open, %d were before the hostile clients came", n, files)
	}
	if n := s.goroutines(t); n > goroutines+10 {
		t.Errorf("%d goroutines, %d before the hostile clients came", n, goroutines)
	}
}

// TestSoakBesideRedis compares how long honest clients of both servers wait beside hostile ones.
func TestSoakBesideRedis(t *testing.T) {
	if *minutes == 0 || !*strict {
		t.Skip("takes minutes: see make soak")
	}
	var waits [2]time.Duration
	for i, s := range []*server{start(t), startRedis(t)} {
		s.strict = false // TestSoak looks at the limits
		waits[i] = s.besideHostile(t, s.clients(t), s.addr, 30*time.Second).weightedP99()
	}
	t.Logf("time-weighted p99 beside hostile clients: evald %v, redis-server %v", waits[0], waits[1])
	if waits[0] > waits[1] {
		t.Error("redis-server is better at it")
	}
}

// clients connects the honest clients, and fills the server.
func (s *server) clients(t *testing.T) []*respclient.Client {
	honest := make([]*respclient.Client, *connections-*connections/10)
	for i := range honest {
		honest[i] = proctest.DialClient(t, s.addr)
	}
	fill(t, honest[0])
	return honest
}

// listener accepts connections and does nothing else for them. Hostile clients take a part of the machine wherever they are: how long
// honest ones wait while those are here tells which part of a failure is the machine's.
func listener(t *testing.T) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			time.AfterFunc(testwait.Workload(time.Second), func() { c.Close() })
		}
	}()
	return l.Addr().String()
}

// besideHostile lets the honest clients work while hostile ones are at addr.
func (s *server) besideHostile(t *testing.T, honest []*respclient.Client, addr string, long time.Duration) latencies {
	ctx, stop := context.WithCancel(context.Background())
	var run sync.WaitGroup
	defer run.Wait()
	defer stop()
	for i := range *connections / 10 {
		run.Go(func() {
			for ctx.Err() == nil {
				hostile[i%len(hostile)](ctx, addr)
			}
		})
	}
	if addr != s.addr {
		return s.work(t, honest, long, 0)
	}
	return s.work(t, honest, long, largeCommandsMB)
}

// fill writes twice as much as the server may hold.
func fill(t *testing.T, c *respclient.Client) {
	value := strings.Repeat("v", 1000)
	last := *maxMemory*2000 - 1
	for i := range last + 1 {
		c.Send("SET", fmt.Sprint("key:", i), value)
		if c.Queued() < 100_000 && i < last {
			continue
		}
		c.Send("ECHO", "end")
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		for v := ""; v != "end"; {
			r, err := c.Receive()
			if err != nil {
				t.Fatal(err)
			}
			v = r.String()
		}
	}
}

// work lets the honest clients ask in turn. It returns their latencies, and watches the memory.
func (s *server) work(t *testing.T, honest []*respclient.Client, long time.Duration, extraMB int) latencies {
	end := time.Now().Add(long)
	took := make([][]time.Duration, workers)
	var run sync.WaitGroup
	for w := range workers {
		run.Go(func() {
			r := rand.New(rand.NewPCG(testseed.First()+uint64(w), 1))
			for i := w; time.Now().Before(end); i += workers {
				if i >= len(honest) {
					i = w
				}
				key, began := fmt.Sprint("key:", r.IntN(*maxMemory*4000)), time.Now()
				var err error
				switch r.IntN(4) {
				case 0:
					_, err = honest[i].Do("SET", key, strings.Repeat("w", r.IntN(2000)), "EX", strconv.Itoa(1+r.IntN(60)))
				case 1: // these keys do not expire, and would take twice maxmemory
					value := strings.Repeat("s", r.IntN(2000))
					_, err = honest[i].Do("EVAL", "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('GET', KEYS[1])", "1", key, value)
				default:
					_, err = honest[i].Do("GET", key)
				}
				if err != nil {
					t.Errorf("an honest client: %v", err)
					return
				}
				took[w] = append(took[w], time.Since(began))
			}
		})
	}
	most := s.watch(t, end)
	run.Wait()
	t.Logf("at most %d MB resident with maxmemory %d MB", most>>20, *maxMemory)
	if limit := (*maxMemory + max(*maxMemory/5, 70) + extraMB) << 20; s.strict && most > limit {
		t.Errorf("the process takes up to %d MB, and the sizing rule allows %d", most>>20, limit>>20)
	}
	return slices.Sorted(slices.Values(slices.Concat(took...)))
}

// watch looks at the memory until the end. It returns the largest resident set.
func (s *server) watch(t *testing.T, end time.Time) (most int) {
	for tick := time.NewTicker(testwait.Workload(100 * time.Millisecond)); time.Now().Before(end); <-tick.C {
		most = max(most, s.number(t, "used_memory_rss:", "INFO", "memory"))
		if used := s.number(t, "used_memory:", "INFO", "memory"); used > *maxMemory<<20*21/20 { // clients may add to it within a turn
			t.Errorf("%d MB are used, and maxmemory is %d", used>>20, *maxMemory)
		}
	}
	return most
}

// hostile are the ways to do harm. Each ends when the server closes the connection, or after a while.
var hostile = []func(ctx context.Context, addr string){
	sending(strings.Repeat("EVAL \"return string.rep('x', 100000)\" 0\r\n", 100)),                      // asks for much, and reads nothing
	sending("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000000\r\n" + strings.Repeat("x", 100_000)),             // half a command
	sending("*3\r\n$3\r\nSET\r\n$4\r\nhuge\r\n$4000000\r\n" + strings.Repeat("x", 4_000_000) + "\r\n"), // a huge argument
	func(ctx context.Context, addr string) { // a storm of connections
		for range 50 {
			if c, err := net.Dial("tcp", addr); err == nil {
				c.Write([]byte("PING\r\n"))
				c.Close()
			}
		}
		hold(ctx, addr, nil)
	},
}

// sending builds the bytes once. Garbage in this process would delay the honest clients, whatever the server does.
func sending(text string) func(context.Context, string) {
	data := []byte(text)
	return func(ctx context.Context, addr string) { hold(ctx, addr, data) }
}

// hold sends data and keeps the connection for up to a second.
func hold(ctx context.Context, addr string, data []byte) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(testwait.Workload(time.Second)))
	c.Write(data)
	select {
	case <-ctx.Done():
	case <-time.After(testwait.Workload(time.Second)):
	}
}

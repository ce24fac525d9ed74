// Package replication tests replication between evald and real Redis and Valkey processes.
package replication

import (
	"bytes"
	"context"
	"flag"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
	"github.com/evald/evald/internal/tool/migrate"
)

var (
	long = flag.Bool("long", false, "run every test against every peer, with more rounds")
	seed = flag.Uint64("seed", 1, "of the first round")

	buildDir string
	built    sync.Once
)

func TestMain(m *testing.M) {
	buildDir, _ = os.MkdirTemp("", "replication")
	defer os.RemoveAll(buildDir)
	m.Run()
}

func evald(t *testing.T) string {
	path := filepath.Join(buildDir, "evald")
	built.Do(func() { check(t, os.Rename(proctest.Build(t), path)) })
	return path
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func scale(short, full int) int {
	if *long {
		return full
	}
	return short
}

// withPeers runs test against the given peers, or against all in the long form.
func withPeers(t *testing.T, test func(*testing.T, redistest.Peer), peers ...redistest.Peer) {
	t.Parallel()
	aloneWithPeers(t, test, peers...)
}

func aloneWithPeers(t *testing.T, test func(*testing.T, redistest.Peer), peers ...redistest.Peer) {
	if *long {
		peers = redistest.Peers
	}
	for _, peer := range peers {
		t.Run(peer.Name, func(t *testing.T) { test(t, peer) })
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(30 * time.Second); !done(); <-poll.C {
		if time.Now().After(deadline) {
			t.Fatalf("timeout: %s", what)
		}
	}
}

// node is a connection to a server.
type node struct {
	*respclient.Client
	t    *testing.T
	addr string

	process *proctest.Process // of a single evald
	program string
	args    []string
}

func dial(t *testing.T, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	check(t, err)
	c.SetDeadline(time.Now().Add(5 * time.Minute))
	t.Cleanup(func() { c.Close() })
	return c
}

func connect(t *testing.T, addr string) *node {
	return &node{Client: respclient.New(dial(t, addr)), t: t, addr: addr}
}

func startPeer(t *testing.T, peer redistest.Peer, args ...string) *node {
	log := filepath.Join(t.TempDir(), "log")
	t.Cleanup(func() {
		if text, _ := os.ReadFile(log); t.Failed() {
			t.Logf("%s:\n%s", peer.Name, text[max(0, len(text)-2000):])
		}
	})
	return connect(t, peer.Start(t, append([]string{"--repl-diskless-sync-delay", "0", "--repl-backlog-size", "256mb",
		"--hz", "50", "--logfile", log}, args...)...))
}

func startEvald(t *testing.T, args ...string) *node { return startProgram(t, evald(t), args...) }

func startProgram(t *testing.T, program string, args ...string) *node {
	n := &node{t: t, program: program, addr: "127.0.0.1:" + proctest.FreePort(t), args: append([]string{"--dir", t.TempDir()}, args...)}
	n.restart()
	t.Cleanup(func() {
		n.process.Kill()
		if log := n.process.Log(); t.Failed() || strings.Contains(log, "panic") {
			t.Errorf("evald:\n%s", log[max(0, len(log)-3000):])
		}
	})
	return n
}

// restart is kill -9 and a new start.
func (n *node) restart() {
	if n.process != nil {
		n.process.Kill()
	}
	var err error
	n.process, err = proctest.RunAt(n.program, n.addr, n.args...)
	check(n.t, err)
	check(n.t, n.process.Ready(20*time.Second))
	n.Client = respclient.New(dial(n.t, n.addr))
}

// do runs the words of line and further arguments as a command, which must succeed.
func (n *node) do(line string, args ...string) resp.Value {
	n.t.Helper()
	v, err := n.Do(append(strings.Fields(line), args...)...)
	if err != nil {
		n.t.Fatalf("%s: %v", line, err)
	}
	return v
}

// try returns the reply or the error as text.
func (n *node) try(line string) string {
	v, err := n.Do(strings.Fields(line)...)
	if err != nil {
		return "-" + err.Error()
	}
	return v.String()
}

// expect compares a reply, or the beginning of an error.
func (n *node) expect(line, want string) {
	n.t.Helper()
	if got := n.try(line); got != want && !(strings.HasPrefix(want, "-") && strings.HasPrefix(got, want)) {
		n.t.Fatalf("%s: got %q, want %q", line, got, want)
	}
}

func (n *node) info(name string) string {
	_, after, _ := strings.Cut(n.do("INFO").String(), "\n"+name+":")
	value, _, _ := strings.Cut(after, "\r")
	return value
}

func (n *node) expectInfo(name, want string) {
	n.t.Helper()
	if got := n.info(name); got != want {
		n.t.Fatalf("%s is %q, want %q", name, got, want)
	}
}

func (n *node) awaitInfo(name, part string) {
	n.t.Helper()
	await(n.t, name+" has "+part, func() bool { return strings.Contains(n.info(name), part) })
}

func hostPort(addr string) string { return strings.Replace(addr, ":", " ", 1) }
func portOf(addr string) string   { return addr[strings.LastIndex(addr, ":")+1:] }

func (n *node) replicaOf(addr string) { n.do("REPLICAOF " + hostPort(addr)) }

// pipeline ignores error replies.
func (n *node) pipeline(commands [][]string) {
	for _, args := range commands {
		n.Send(args...)
	}
	check(n.t, n.Flush())
	for _, args := range commands {
		_, err := n.Receive()
		if _, isReply := err.(respclient.Error); err != nil && !isReply {
			n.t.Fatalf("%q: %v", args, err)
		}
	}
}

func migration(from, to *node) *migrate.Migration {
	server := func(n *node) *migrate.Server { return &migrate.Server{Addr: n.addr, Conn: dial(n.t, n.addr)} }
	return &migrate.Migration{From: server(from), To: server(to), Out: io.Discard, MaxPause: 5 * time.Second,
		Timeout: 20 * time.Second}
}

func catchUp(from, to *node) {
	from.t.Helper()
	check(from.t, migration(from, to).CatchUp(context.Background()))
}

func verify(from, to *node) {
	from.t.Helper()
	m := migration(from, to)
	defer m.From.Conn.Close()
	defer m.To.Conn.Close()
	check(from.t, m.CatchUp(context.Background()))
	check(from.t, m.Verify(context.Background()))
}

// runMigrate runs the command line, and returns its output.
func runMigrate(t *testing.T, from, to string, flags ...string) (string, error) {
	out, err := proctest.Command(evald(t), append([]string{"migrate", "--from", from, "--to", to}, flags...)...).CombinedOutput()
	return string(out), err
}

func mustMigrate(t *testing.T, from, to string, flags ...string) string {
	t.Helper()
	out, err := runMigrate(t, from, to, flags...)
	if err != nil {
		t.Fatalf("migrate %v: %v\n%s", flags, err, out)
	}
	return out
}

// proxy forwards connections, and injects faults.
type proxy struct {
	addr     string
	target   atomic.Value // address
	cutAfter atomic.Int64 // if positive: bytes from the target after which the connection is cut
	lose     atomic.Value // text: a message with it is lost, and its connection cut
	cuts     atomic.Int64
	hold     sync.RWMutex // nothing passes while it is locked
}

func listen(t *testing.T, serve func(net.Conn)) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { ln.Close() })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go func() { serve(c); c.Close() }()
		}
	}()
	return ln.Addr().String()
}

func startProxy(t *testing.T, target string) *proxy {
	p := new(proxy)
	p.target.Store(target)
	p.lose.Store("")
	p.addr = listen(t, func(client net.Conn) {
		if server, err := net.Dial("tcp", p.target.Load().(string)); err == nil {
			go p.copy(server, client, new(atomic.Int64))
			p.copy(client, server, &p.cutAfter)
		}
	})
	return p
}

func (p *proxy) copy(to, from net.Conn, budget *atomic.Int64) {
	defer to.Close()
	defer from.Close()
	for buf := make([]byte, 32<<10); ; {
		n, err := from.Read(buf)
		cut := false
		if left := budget.Load(); left > 0 {
			n = min(n, int(left))
			cut = budget.Add(int64(-n)) == 0
		}
		if text := p.lose.Load().(string); text != "" && bytes.Contains(buf[:n], []byte(text)) {
			n, cut = 0, true
		}
		p.hold.RLock()
		to.Write(buf[:n])
		p.hold.RUnlock()
		if cut {
			p.cuts.Add(1)
		}
		if cut || err != nil {
			return
		}
	}
}

// repeat calls step every interval until the returned function is called.
func repeat(t *testing.T, interval time.Duration, step func()) (stop func()) {
	var quit atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for ; !quit.Load(); <-tick.C {
			step()
		}
	}()
	stop = func() { quit.Store(true); <-done }
	t.Cleanup(stop)
	return stop
}

// count increments the keys a and b together on whichever server accepts it. stop returns the acknowledged total.
func count(t *testing.T, servers ...*node) (stop func() string) {
	var conns []*node
	for _, s := range servers {
		conns = append(conns, connect(t, s.addr))
	}
	total := 0
	end := repeat(t, time.Millisecond, func() {
		for i, c := range conns {
			if i > 0 && c.try("EXISTS b") == "0" { // it has not got the data yet
				continue
			}
			v, err := c.Do("EVAL", "redis.call('INCR', 'a') return redis.call('INCR', 'b')", "0")
			if err == nil && v.Integer() != total+1 {
				t.Errorf("%s counted %d after %d", c.addr, v.Integer(), total)
			}
			if _, isReply := err.(respclient.Error); err == nil {
				total = v.Integer()
			} else if !isReply { // Redis disconnects paused writers when it becomes a replica
				c.Client = respclient.New(dial(t, c.addr))
			}
		}
	})
	await(t, "the first write", func() bool { return servers[0].try("EXISTS b") == "1" })
	return func() string { end(); return strconv.Itoa(total) }
}

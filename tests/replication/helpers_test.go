// Package replication tests replication between evald and real Redis and Valkey processes.
package replication

import (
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

	"github.com/evald/evald/cli/migrate"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

const _ = testtier.SlowPackage

var (
	long = flag.Bool("long", false, "run every test against every peer, with more rounds")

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

// node is a connection to a primary or a replica.
type node struct {
	*proctest.Conn
	t      *testing.T
	server *proctest.Node // of a single evald
}

// dial opens a connection for raw bytes.
func dial(t *testing.T, addr string) net.Conn {
	c := proctest.Dial(t, addr).Conn
	c.SetDeadline(time.Now().Add(5 * time.Minute))
	return c
}

func connect(t *testing.T, addr string) *node { return &node{Conn: proctest.Dial(t, addr), t: t} }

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

func startEvald(t *testing.T, args ...string) *node {
	server := proctest.StartNode(t, evald(t), args...)
	return &node{server.Dial(), t, server}
}

// restart is kill -9 and a new start.
func (n *node) restart() {
	n.server.Restart()
	n.Conn = n.server.Dial()
}

func (n *node) expectInfo(name, want string) {
	n.t.Helper()
	if got := n.Info(name); got != want {
		n.t.Fatalf("%s is %q, want %q", name, got, want)
	}
}

func (n *node) awaitInfo(name, part string) {
	n.t.Helper()
	proctest.Await(n.t, name+" has "+part, func() bool { return strings.Contains(n.Info(name), part) })
}

func hostPort(addr string) string { return strings.Replace(addr, ":", " ", 1) }
func portOf(addr string) string   { return addr[strings.LastIndex(addr, ":")+1:] }

func (n *node) replicaOf(addr string) { n.Do("REPLICAOF " + hostPort(addr)) }

// pipeline ignores error replies.
func (n *node) pipeline(commands [][]string) {
	n.SendAll(commands...)
	for range commands {
		n.Receive()
	}
}

func migration(from, to *node) *migrate.Migration {
	server := func(n *node) *migrate.Server { return &migrate.Server{Addr: n.Addr, Conn: dial(n.t, n.Addr)} }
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

// repeat calls step every interval until the returned function is called.
func repeat(t *testing.T, interval time.Duration, step func()) (stop func()) {
	var quit atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(testwait.Workload(interval))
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
	var conns []*respclient.Client
	for _, s := range servers {
		conns = append(conns, respclient.New(dial(t, s.Addr)))
	}
	total := 0
	end := repeat(t, time.Millisecond, func() {
		for i, c := range conns {
			if i > 0 {
				if v, _ := c.Do("EXISTS", "b"); v.String() == "0" { // it has not got the data yet
					continue
				}
			}
			v, err := c.Do("EVAL", "redis.call('INCR', 'a') return redis.call('INCR', 'b')", "0")
			if err == nil && v.Integer() != total+1 {
				t.Errorf("%s counted %d after %d", servers[i].Addr, v.Integer(), total)
			}
			if _, isReply := err.(respclient.Error); err == nil {
				total = v.Integer()
			} else if !isReply { // Redis disconnects paused writers when it becomes a replica
				conns[i] = respclient.New(dial(t, servers[i].Addr))
			}
		}
	})
	proctest.Await(t, "the first write", func() bool { return servers[0].Try("EXISTS b") == "1" })
	return func() string { end(); return strconv.Itoa(total) }
}

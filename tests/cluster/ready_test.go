package cluster

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const readyLine = "Ready to accept connections"

// awaitPong repeats PING while it gets LOADING.
func awaitPong(r *proctest.Conn) {
	r.TB.Helper()
	proctest.Await(r.TB, "the end of LOADING", func() bool { return !strings.HasPrefix(r.Try("PING"), "LOADING") })
	r.Want("PONG", "PING")
}

func httpStatus(t *testing.T, port, path string) int {
	t.Helper()
	r, err := http.Get("http://127.0.0.1:" + port + path)
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	return r.StatusCode
}

// A client and a deployment reach a follower before its group exists. Both see LOADING, and are served in the end.
func TestFormingGroupKeepsClients(t *testing.T) {
	t.Parallel()
	bin, web, project := proctest.Build(t), proctest.FreePort(t), t.TempDir()
	library := "#!lua name=hello\nredis.register_function('hello', function() return 'hi' end)\n"
	if err := os.WriteFile(filepath.Join(project, "hello.lua"), []byte(library), 0o644); err != nil {
		t.Fatal(err)
	}
	c := proctest.NewCluster(t, bin, 3, "--set", "requirepass=pw", "--set", "cluster-secret=s")
	c.Start(t, 1, "--set", "http-port="+web)
	c.Nodes[1].AwaitLog(t, "waiting to join the cluster")
	r := c.Dial(t, 1)
	r.Want("LOADING...", "AUTH stored-user", "unknown so far")
	r.Want("OK", "AUTH pw")
	for _, command := range []string{"PING", "GET k", "SET k v", "TIME", "CLUSTER SLOTS", "CONFIG SET maxmemory 1gb", "PUBLISH c m"} {
		r.Want("LOADING...", command)
	}
	if info := r.Try("INFO everything"); !strings.Contains(info, "\nloading:1") || !strings.Contains(info, "role:slave") {
		t.Errorf("INFO does not show a loading follower:\n%s", info)
	}
	for path, want := range map[string]int{"/readyz": 503, "/healthz": 200, "/metrics": 200} {
		if got := httpStatus(t, web, path); got != want {
			t.Errorf("GET %s = %d, want %d", path, got, want)
		}
	}

	deploy := exec.CommandContext(t.Context(), bin, "deploy", "--to", "redis://:pw@"+c.Addrs[1], project)
	stderr, err := deploy.StderrPipe()
	if err == nil {
		err = deploy.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	messages := bufio.NewReader(stderr)
	if line, _ := messages.ReadString('\n'); !strings.HasPrefix(line, "waiting") {
		t.Errorf("deploy said %q, want that it waits", line)
	}
	c.Start(t, 0)
	c.Start(t, 2)
	awaitPong(r)
	rest, _ := io.ReadAll(messages)
	if err := deploy.Wait(); err != nil {
		t.Fatalf("deploy: %v: %s", err, rest)
	}
	r.Want("hi", "FCALL hello 0")
	if n := strings.Count(c.Nodes[1].Log(), readyLine); n != 1 {
		t.Errorf("the follower was ready %d times, want once", n)
	}
}

// A node that is not in the others' list has no data until an operator adds it.
func TestNodeIsNotReadyBeforeItsSnapshot(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	c := proctest.NewCluster(t, bin, 2)
	c.Start(t, 0, "--cluster", c.Addrs[0])
	c.Start(t, 1)
	c.Nodes[1].AwaitLog(t, "run evald cluster add")
	r := c.Dial(t, 1)
	r.Want("LOADING...", "PING")
	if strings.Contains(c.Nodes[1].Log(), readyLine) {
		t.Error("the node says that it is ready before it has joined")
	}
	r.Send("SHUTDOWN")
	c.Nodes[1].AwaitExit(t, "")

	c.Start(t, 1)
	proctest.Await(t, "the port", func() bool { _, err := c.Do(1, "INFO"); return err == nil })
	r = c.Dial(t, 1)
	proctest.Tool(t, bin, "", "cluster", "add", "--addr", c.Addrs[0], c.Addrs[1])
	awaitPong(r)
	r.Want("OK", "SET k v")
}

// A leader with an uncommitted flush loses its majority, and reloads. All its ports stay open, also one that CONFIG SET has opened.
func TestReloadRefusesNoConnection(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "evald") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	socket, sentinel, authority := filepath.Join(dir, "s"), proctest.FreePort(t), certtest.New(t)
	args := []string{"--set", "unixsocket=" + socket, "--set", "sentinel-port=" + sentinel}
	for name, value := range authority.Parameters() {
		args = append(args, "--set", name+"="+value)
	}
	c := proctest.NewCluster(t, proctest.Build(t), 2) // without its follower, the bootstrap node has no majority
	c.Start(t, 0, args...)
	c.Start(t, 1)
	c.AwaitWhole(t)
	if leader := c.Leader(t); leader != 0 {
		t.Fatalf("node %d is the leader, want the bootstrap node", leader)
	}
	r, secure := c.Dial(t, 0), proctest.FreePort(t)
	r.Want("OK", "CONFIG SET tls-port", secure)
	r.Want("OK", "SET k v")
	loads := func() int { return strings.Count(c.Nodes[0].Log(), "Loaded the data") }
	before := loads()
	c.Nodes[1].Kill()
	r.Send("FLUSHALL")
	// A gap between two servers lasts only milliseconds.
	ctx, reloaded := context.WithCancel(t.Context())
	defer reloaded()
	ports, refusals := []string{c.Addrs[0], socket, "127.0.0.1:" + sentinel, "127.0.0.1:" + secure}, make(chan error, 4)
	for _, addr := range ports {
		go func() { refusals <- keepDialling(ctx, addr) }()
	}
	proctest.Await(t, "the reload", func() bool { return loads() > before })
	reloaded()
	for range ports {
		if err := <-refusals; err != nil {
			t.Error(err)
		}
	}
	conn, err := tls.Dial("tcp", "127.0.0.1:"+secure, authority.Client("client"))
	if err != nil {
		t.Fatal(err)
	}
	awaitPong(proctest.NewConn(t, "127.0.0.1:"+secure, conn))
	proctest.Dial(t, "127.0.0.1:"+sentinel).Want("PONG", "PING")

	c.Nodes[0].Signal(syscall.SIGTERM)
	<-c.Nodes[0].Done
	if _, err := os.Stat(socket); err == nil {
		t.Error("the Unix socket is still there after the shutdown")
	}
}

// keepDialling connects to addr every millisecond until ctx ends, and returns the first failure.
func keepDialling(ctx context.Context, addr string) error {
	network, address := respclient.Network(addr)
	pace := time.NewTicker(testwait.Workload(time.Millisecond))
	defer pace.Stop()
	for ; ctx.Err() == nil; <-pace.C {
		conn, err := net.Dial(network, address)
		if err != nil {
			return err
		}
		conn.Close()
	}
	return nil
}

// Package slowdisk tests that a server answers reads while its disk stalls.
package slowdisk

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/metrics"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
)

const timeout = 20 * time.Second

// A disk lets every sync of Pebble's MANIFEST wait, from stall until release.
type disk struct {
	stalling atomic.Bool
	waiting  chan struct{} // closed when a sync waits
	released chan struct{}
	signal   sync.Once
	release  func()
}

func (d *disk) before(op errorfs.Op) error {
	syncs := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
	if syncs && strings.Contains(op.Path, "MANIFEST") && d.stalling.Load() {
		d.signal.Do(func() { close(d.waiting) })
		<-d.released
	}
	return nil
}

type node struct {
	*server.Server
	t     *testing.T
	dir   string
	disk  *disk
	store *persistence.Store
}

func start(t *testing.T, dir string, config map[string]string) *node {
	t.Helper()
	d := &disk{waiting: make(chan struct{}), released: make(chan struct{})}
	d.release = sync.OnceFunc(func() { close(d.released) })
	n := &node{t: t, dir: dir, disk: d}
	var err error
	n.Server, err = server.New(server.Options{Addr: "127.0.0.1:0", Dir: dir, Config: config, Log: slog.New(slog.DiscardHandler),
		OpenStore: func(dir, _ string) (_ server.Store, err error) {
			n.store, err = persistence.Open(persistence.Options{Dir: dir, FS: errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(d.before)),
				LogBytes: 1 << 20, BallastBytes: -1})
			return n.store, err
		}})
	if err != nil {
		t.Fatal(err)
	}
	n.Start()
	t.Cleanup(n.Close)
	t.Cleanup(d.release)
	n.dial().until("DBSIZE", func(reply string) bool { return !strings.Contains(reply, "LOADING") })
	return n
}

// startStalling returns a server with one key, whose next flush stalls.
func startStalling(t *testing.T) *node {
	t.Helper()
	n := start(t, t.TempDir(), nil)
	n.dial().want("SET before 1", "OK")
	n.disk.stalling.Store(true)
	return n
}

func (n *node) awaitStall() {
	n.t.Helper()
	select {
	case <-n.disk.waiting:
	case <-time.After(timeout):
		n.t.Fatal("the MANIFEST was not synced")
	}
}

// turns returns how many turns the loop has handed to the store.
func (n *node) turns() (turns int64) {
	n.Do(func() { turns = n.store.Metrics().Turns })
	return turns
}

type client struct {
	*respclient.Client
	t    *testing.T
	conn net.Conn
}

func (n *node) dial() *client {
	conn, err := net.Dial("tcp", n.Addr())
	if err != nil {
		n.t.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(timeout))
	n.t.Cleanup(func() { conn.Close() })
	return &client{respclient.New(conn), n.t, conn}
}

func (c *client) send(line string) {
	c.Send(strings.Fields(line)...)
	if err := c.Flush(); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) read(what string) string {
	c.t.Helper()
	v, err := c.Receive()
	if refusal, ok := err.(respclient.Error); ok {
		return string(refusal)
	}
	if err != nil {
		c.t.Fatalf("%s got no reply: %v", what, err)
	}
	return v.String()
}

func (c *client) do(line string) string {
	c.t.Helper()
	c.send(line)
	return c.read(line)
}

func (c *client) want(line, want string) {
	c.t.Helper()
	if got := c.do(line); got != want {
		c.t.Fatalf("%s = %q, want %q", line, got, want)
	}
}

// until repeats a command until its reply is good. The connection's deadline ends it otherwise.
func (c *client) until(line string, good func(reply string) bool) {
	c.t.Helper()
	for !good(c.do(line)) {
	}
}

func contains(part string) func(string) bool {
	return func(reply string) bool { return strings.Contains(reply, part) }
}

func TestMonitoringDoesNotWait(t *testing.T) {
	command := func(line, want string) func(*node) {
		return func(n *node) {
			if got := n.dial().do(line); !strings.Contains(got, want) {
				n.t.Errorf("%s = %q, want %q in it", line, got, want)
			}
		}
	}
	for name, ask := range map[string]func(*node){
		"INFO": command("INFO everything", "store_disk_bytes:"), "MEMORY STATS": command("MEMORY STATS", "peak.allocated"), "scrape": scrape,
	} {
		t.Run(name, func(t *testing.T) {
			n, dir := startStalling(t), t.TempDir()
			var flush sync.WaitGroup
			flush.Go(func() { _ = n.store.Checkpoint(dir) })
			defer flush.Wait()
			defer n.disk.release()
			n.awaitStall()
			ask(n)
			n.dial().want("GET before", "1")
		})
	}
}

func scrape(n *node) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	site, err := metrics.Listen(metrics.Options{Listener: l, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { site.Close() })
	site.Show(n.Server)
	response, err := (&http.Client{Timeout: timeout}).Get("http://" + l.Addr().String() + "/metrics")
	if err != nil {
		n.t.Fatal(err)
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body)
	for _, name := range []string{"disk_bytes", "live_bytes", "reclaimable_bytes", "disk_reserve_bytes", "throttled_seconds_total"} {
		if !strings.Contains(string(page), "\nevald_store_"+name+" ") {
			n.t.Errorf("/metrics lacks evald_store_%s", name)
		}
	}
}

// useWhileStalled checks that reads are answered while a snapshot waits for the disk, and that no write is lost. The snapshot must
// not have the keys "after" and "unread", nor the user "late".
func (n *node) useWhileStalled() {
	n.t.Helper()
	n.awaitStall()
	reader, writer, hasty, admin := n.dial(), n.dial(), n.dial(), n.dial()
	reader.want("GET before", "1")
	reader.want("CLIENT UNPAUSE", "OK") // which must not let the writes in
	writer.send("INCR after")
	hasty.send("SETNX unread 1")
	hasty.conn.Close()
	reader.until("CLIENT LIST", func(list string) bool {
		return strings.Contains(list, "cmd=incr") && strings.Contains(list, "cmd=setnx")
	})
	reader.want("EXISTS after unread", "0")
	reader.do("TIME")
	reader.want("GET before", "1")

	turns := n.turns()
	admin.send("ACL SETUSER late") // no pause stops it, and every reply waits for its commit
	setuser, _ := n.Table().Resolve([][]byte{[]byte("acl"), []byte("setuser"), []byte("late")})
	for ran := false; !ran; {
		n.Do(func() { ran = setuser.Usage().Calls > 0 })
	}
	if n.turns() != turns {
		n.t.Error("the store got a commit before it had the snapshot")
	}

	n.disk.release()
	if got := writer.read("INCR") + admin.read("ACL SETUSER"); got != "1OK" {
		n.t.Errorf("INCR and ACL SETUSER = %q, want 1 and OK", got)
	}
	reader.until("GET unread", contains("1"))
}

func checkBackup(t *testing.T, dir string) {
	t.Helper()
	c := start(t, dir, nil).dial()
	c.want("KEYS *", "[before]")
	c.want("ACL USERS", "[default]")
}

func TestBackup(t *testing.T) {
	n := startStalling(t)
	c, second := n.dial(), n.dial()
	c.send("BACKUP copy")
	n.awaitStall()
	second.send("BACKUP copy")
	n.dial().until("INFO clients", contains("blocked_clients:2"))
	n.useWhileStalled()
	if got := c.read("BACKUP"); got != "OK" {
		t.Fatalf("BACKUP = %q, want OK", got)
	}
	if got := second.read("BACKUP"); !strings.Contains(got, "already exists") {
		t.Errorf("a second BACKUP to the same directory = %q, want an error", got)
	}
	checkBackup(t, filepath.Join(n.dir, "copy"))
}

func TestBackgroundSave(t *testing.T) {
	n := startStalling(t)
	c := n.dial()
	c.send("BGSAVE")
	n.awaitStall()
	n.dial().until("INFO clients", contains("blocked_clients:1")) // the reply promises that the checkpoint exists
	n.useWhileStalled()
	if got := c.read("BGSAVE"); got != "Background saving started" {
		t.Fatalf("BGSAVE = %q", got)
	}
	c.until("INFO persistence", contains("rdb_saves:1"))
	copies, _ := filepath.Glob(filepath.Join(n.dir, "backup", "*"))
	if len(copies) != 1 {
		t.Fatalf("checkpoints = %q, want one", copies)
	}
	checkBackup(t, copies[0])
}

func TestFullSync(t *testing.T) {
	n := startStalling(t)
	replica := n.dial()
	replica.send("PSYNC ? -1")
	n.useWhileStalled()

	in := bufio.NewReader(replica.conn)
	line := func() (text string) {
		for text == "" { // empty lines are keep-alives
			raw, err := in.ReadString('\n')
			if err != nil {
				t.Fatal(err)
			}
			text = strings.TrimSpace(raw)
		}
		return text
	}
	if got := line(); !strings.HasPrefix(got, "+FULLRESYNC") {
		t.Fatalf("PSYNC = %q, want a full sync", got)
	}
	size, _ := strconv.Atoi(line()[1:])
	file := make([]byte, size)
	if _, err := io.ReadFull(in, file); err != nil {
		t.Fatal(err)
	}
	if rdb := string(file); !strings.Contains(rdb, "before") || strings.Contains(rdb, "after") || strings.Contains(rdb, "unread") {
		t.Errorf("snapshot = %q, want only the key before", rdb)
	}
	for line() != "after" { // the stream has the later write
	}
}

// A named pipe is a file whose reader waits for as long as the test likes.
func TestACLLoad(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users.acl")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n := start(t, t.TempDir(), map[string]string{"aclfile": path})
	os.Remove(path)
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	loader, saver, other := n.dial(), n.dial(), n.dial()
	loader.send("ACL LOAD")
	pipe, err := os.OpenFile(path, os.O_WRONLY, 0) // returns once the server has opened it
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	os.Remove(path)
	saver.send("ACL SAVE")
	other.until("CLIENT LIST", contains("cmd=acl|save"))
	other.want("SET k 1", "OK")
	other.want("GET k", "1")
	fmt.Fprintln(pipe, "user loaded on")
	pipe.Close()
	if got := loader.read("ACL LOAD") + saver.read("ACL SAVE"); got != "OKOK" {
		t.Fatalf("ACL LOAD and ACL SAVE = %q, want OK twice", got)
	}
	if text, _ := os.ReadFile(path); !strings.Contains(string(text), "user loaded") {
		t.Errorf("ACL SAVE wrote %q, want the users of the earlier ACL LOAD", text)
	}
}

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

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/metrics"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const timeout = testwait.Timeout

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
	n.dial().AwaitMatch(`^\d+$`, "DBSIZE") // not LOADING
	return n
}

// startStalling returns a server with one key, whose next flush stalls.
func startStalling(t *testing.T) *node {
	t.Helper()
	n := start(t, t.TempDir(), nil)
	n.dial().Want("OK", "SET before 1")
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

func (n *node) dial() *proctest.Conn {
	c := proctest.Dial(n.t, n.Addr())
	limit := time.AfterFunc(timeout, func() { c.Close() }) // for the whole connection, including its polls
	n.t.Cleanup(func() { limit.Stop() })
	return c
}

func TestMonitoringDoesNotWait(t *testing.T) {
	command := func(line, want string) func(*node) {
		return func(n *node) {
			n.dial().Want("..."+want+"...", line)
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
			n.dial().Want("1", "GET before")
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
	reader.Want("1", "GET before")
	reader.Want("OK", "CLIENT UNPAUSE") // which must not let the writes in
	writer.Send("INCR after")
	hasty.Send("SETNX unread 1")
	hasty.Close()
	reader.AwaitMatch("(?s)cmd=incr.*cmd=setnx|cmd=setnx.*cmd=incr", "CLIENT LIST")
	reader.Want("0", "EXISTS after unread")
	reader.Do("TIME")
	reader.Want("1", "GET before")

	turns := n.turns()
	admin.Send("ACL SETUSER late") // no pause stops it, and every reply waits for its commit
	setuser, _ := n.Table().Resolve([][]byte{[]byte("acl"), []byte("setuser"), []byte("late")})
	for ran := false; !ran; {
		n.Do(func() { ran = setuser.Usage().Calls > 0 })
	}
	if n.turns() != turns {
		n.t.Error("the store got a commit before it had the snapshot")
	}

	n.disk.release()
	writer.WantNext("1")
	admin.WantNext("OK")
	reader.Await("1", "GET unread")
}

func checkBackup(t *testing.T, dir string) {
	t.Helper()
	c := start(t, dir, nil).dial()
	c.Want("[before]", "KEYS *")
	c.Want("[default]", "ACL USERS")
}

func TestBackup(t *testing.T) {
	n := startStalling(t)
	c, second := n.dial(), n.dial()
	c.Send("BACKUP copy")
	n.awaitStall()
	second.Send("BACKUP copy")
	n.dial().Await("...blocked_clients:2...", "INFO clients")
	n.useWhileStalled()
	c.WantNext("OK")
	second.WantNext("...already exists...")
	checkBackup(t, filepath.Join(n.dir, "copy"))
}

func TestBackgroundSave(t *testing.T) {
	n := startStalling(t)
	c := n.dial()
	c.Send("BGSAVE")
	n.awaitStall()
	n.dial().Await("...blocked_clients:1...", "INFO clients") // the reply promises that the checkpoint exists
	n.useWhileStalled()
	c.WantNext("Background saving started")
	c.Await("...rdb_saves:1...", "INFO persistence")
	copies, _ := filepath.Glob(filepath.Join(n.dir, "backup", "*"))
	if len(copies) != 1 {
		t.Fatalf("checkpoints = %q, want one", copies)
	}
	checkBackup(t, copies[0])
}

func TestFullSync(t *testing.T) {
	n := startStalling(t)
	replica := n.dial()
	replica.Send("PSYNC ? -1")
	n.useWhileStalled()

	replica.SetDeadline(time.Now().Add(timeout))
	in := bufio.NewReader(replica)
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
	loader.Send("ACL LOAD")
	pipe, err := os.OpenFile(path, os.O_WRONLY, 0) // returns once the server has opened it
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	os.Remove(path)
	saver.Send("ACL SAVE")
	other.Await("...cmd=acl|save...", "CLIENT LIST")
	other.Want("OK", "SET k 1")
	other.Want("1", "GET k")
	fmt.Fprintln(pipe, "user loaded on")
	pipe.Close()
	loader.WantNext("OK")
	saver.WantNext("OK")
	if text, _ := os.ReadFile(path); !strings.Contains(string(text), "user loaded") {
		t.Errorf("ACL SAVE wrote %q, want the users of the earlier ACL LOAD", text)
	}
}

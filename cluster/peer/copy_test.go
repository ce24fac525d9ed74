package peer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// writeStore writes files of the given sizes, in MB, and returns their folder.
func writeStore(t *testing.T, sizes ...int) string {
	t.Helper()
	dir := t.TempDir()
	for i, n := range sizes {
		name := filepath.Join(dir, string(rune('a'+i)))
		if err := os.WriteFile(name, bytes.Repeat([]byte{byte(i), 1, 2, 3}, n<<18), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// compare makes sure that two folders hold the same files.
func compare(t *testing.T, got, want string) {
	t.Helper()
	files, err := os.ReadDir(want)
	if err != nil {
		t.Fatal(err)
	}
	if all, err := os.ReadDir(got); len(all) != len(files) {
		t.Errorf("%s has %d files, want %d: %v", got, len(all), len(files), err)
	}
	for _, f := range files {
		a, errA := os.ReadFile(filepath.Join(got, f.Name()))
		b, errB := os.ReadFile(filepath.Join(want, f.Name()))
		if errA != nil || errB != nil || !bytes.Equal(a, b) {
			t.Errorf("%s differs: %v, %v", f.Name(), errA, errB)
		}
	}
}

// TestCopy breaks the connection in the middle of a copy. The next attempt resumes within that file.
func TestCopy(t *testing.T) {
	a := newNode(t, 1, freePort(t), nil)
	b := newNode(t, 2, freePort(t), func(o *Options) { o.Self.Port = freePort(t) }) // a cannot dial it, and so bypass the cable
	a.store = writeStore(t, 4, 0, 24, 1)
	a.Attach(a)
	b.Attach(b)
	received := filepath.Join(b.opts.Dir, incoming, "store")
	cable := newCable(t, a)
	cable.PauseAfter(8 << 20)
	b.Members([]cluster.Node{{ID: 1, Host: "127.0.0.1", Port: cable.port}})
	fetched := make(chan error, 1)
	go func() { fetched <- b.FetchCopy(1) }()
	testwait.For(t, "a part of the third file", func() bool {
		info, err := os.Stat(filepath.Join(received, "c"+partial))
		return err == nil && info.Size() > 2<<20 && cable.Paused()
	})
	b.Members(nil)
	if err := <-fetched; err == nil {
		t.Fatal("a copy without its last files counts as whole")
	}
	cable.Resume()
	if err := os.WriteFile(filepath.Join(a.store, "z"), nil, 0o600); err != nil { // the copy is older
		t.Fatal(err)
	}
	_, parts := receivedFiles(received)
	b.Members([]cluster.Node{a.member()})
	if err := b.FetchCopy(1); err != nil {
		t.Fatal(err)
	}
	b.log.await(t, fmt.Sprintf("copied %d MB", (25<<20-parts["c"])>>20))
	os.Remove(filepath.Join(a.store, "z"))
	compare(t, received, a.store)
	testwait.For(t, "the sender to remove its snapshot", func() bool {
		left, _ := os.ReadDir(filepath.Join(a.opts.Dir, outgoing))
		return len(left) == 0
	})
}

// TestAdopt stops the taking over of a copy after every step, as kill -9 does, and starts again.
func TestAdopt(t *testing.T) {
	from, old := writeStore(t, 1, 1), writeStore(t, 1)
	prepare := func() string {
		dir := t.TempDir()
		if err := errors.Join(os.CopyFS(filepath.Join(dir, presentStore), os.DirFS(old)), beginCopy(filepath.Join(dir, incoming), copied{Index: 9}),
			os.CopyFS(filepath.Join(dir, incoming, presentStore), os.DirFS(from))); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	dir := prepare()
	if err := FinishCopy(dir); err != nil { // killed before the first step: the old store, and the copy for later
		t.Fatal(err)
	}
	compare(t, filepath.Join(dir, presentStore), old)
	compare(t, filepath.Join(dir, incoming, presentStore), from)
	if err := AdoptCopy(dir, 9); err != nil { // the store is as new as the copy
		t.Fatal(err)
	}
	compare(t, filepath.Join(dir, presentStore), old)

	dir = prepare()
	if err := AdoptCopy(dir, 8); err != nil {
		t.Fatal(err)
	}
	compare(t, filepath.Join(dir, presentStore), from)
	dir = prepare()
	reserved := filepath.Join(dir, presentStore, ballast)
	if err := errors.Join(os.WriteFile(reserved, []byte("x"), 0o644), AdoptCopy(dir, 8), os.Remove(reserved)); err != nil {
		t.Errorf("want the new store to get the ballast: %v", err)
	}
	for stop := 0; ; stop++ {
		dir := prepare()
		if err := os.Rename(filepath.Join(dir, incoming, presentStore), filepath.Join(dir, nextStore)); err != nil {
			t.Fatal(err)
		}
		steps := adoption(dir)
		if stop > len(steps) {
			break
		}
		for _, step := range steps[:stop] {
			if err := step(); err != nil {
				t.Fatal(err)
			}
		}
		if err := FinishCopy(dir); err != nil {
			t.Fatalf("after %d steps: %v", stop, err)
		}
		compare(t, filepath.Join(dir, presentStore), from)
		if left, _ := os.ReadDir(dir); len(left) != 1 {
			t.Errorf("after %d steps there are %v", stop, left)
		}
	}
	if err := AdoptCopy(t.TempDir(), 1); !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

// TestDamagedFile receives a file whose checksum is another file's.
func TestDamagedFile(t *testing.T) {
	x, y := net.Pipe()
	a, b, errA, errB := meet(x, y, key(t, "s"), key(t, "s"))
	if errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}
	go a.Write([]byte("contents" + "checksum"))
	dir := t.TempDir()
	if err := receiveFile(b, dir, copiedFile{Name: "f", Size: 8}); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Error(err)
	}
	if whole, parts := receivedFiles(dir); len(whole)+len(parts) != 0 {
		t.Errorf("%q counts as whole, and %v as begun", whole, parts)
	}
}

// TestForeignNames makes sure that a copy writes nothing outside of its folder.
func TestForeignNames(t *testing.T) {
	for _, name := range []string{"../x", "a/b", "/etc/x", "..", "."} {
		if err := receiveFile(nil, t.TempDir(), copiedFile{Name: name}); err == nil || !strings.Contains(err.Error(), "named") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestClients(t *testing.T) {
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	a.Members([]cluster.Node{b.member()})
	b.Accept(func(c net.Conn) {
		go func() {
			defer c.Close()
			io.Copy(c, c)
		}()
	})
	c, err := a.Dial(2)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte("PING")); err != nil {
		t.Fatal(err)
	}
	if got := make([]byte, 4); true {
		if _, err := io.ReadFull(c, got); err != nil || string(got) != "PING" {
			t.Errorf("%q, %v", got, err)
		}
	}
	if _, err := a.Dial(3); err == nil {
		t.Error("connected to a node that is no member")
	}
}

// crampedNode is a node with little free space.
type crampedNode struct {
	*node
	room int64
}

func (n crampedNode) SnapshotRoom() (int64, bool) { return n.room, true }

func TestCopyThatDoesNotFit(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	a, b := newNode(t, 1, freePort(t), nil), newNode(t, 2, freePort(t), nil)
	a.store = writeStore(t, 2, 3)
	a.Attach(a)
	b.Attach(crampedNode{b, 5<<19 + 1})
	b.Members([]cluster.Node{a.member()})
	if err := b.FetchCopy(1); err == nil || !strings.Contains(err.Error(), "needs 3 MB more free space") {
		t.Fatalf("a snapshot of 5 MB with room for 2.5 MB: %v", err)
	}
	for _, dir := range []string{filepath.Join(a.opts.Dir, outgoing), filepath.Join(b.opts.Dir, incoming)} {
		if left, _ := os.ReadDir(dir); len(left) != 0 {
			t.Errorf("%s keeps %v", dir, left)
		}
	}
	b.Attach(crampedNode{b, 5 << 20})
	if err := b.FetchCopy(1); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyASpareNodeIsOutgrown(t *testing.T) {
	leader := func(change func(v *cluster.View)) *cluster.View {
		v := &cluster.View{Self: 1, Leader: 1, Elected: true,
			Nodes: []cluster.Node{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3, Alive: true}}}
		change(v)
		return v
	}
	if !canSpare(leader(func(*cluster.View) {}), 3) {
		t.Error("two nodes that are up to date cannot spare the third")
	}
	for name, change := range map[string]func(v *cluster.View){
		"the other follower is down":   func(v *cluster.View) { v.Nodes[1].Alive = false },
		"the other follower is behind": func(v *cluster.View) { v.Nodes[1].Behind = 5 * time.Second },
		"the other is a learner":       func(v *cluster.View) { v.Nodes[1].Learner = true },
		"the sender is deposed":        func(v *cluster.View) { v.Leader = 2 },
	} {
		if canSpare(leader(change), 3) {
			t.Errorf("%s, and the node counts as spare", name)
		}
	}
	calls := 0
	n := newNode(t, 3, freePort(t), func(o *Options) { o.Outgrown = func() { calls++ } })
	if err := os.CopyFS(filepath.Join(n.opts.Dir, presentStore), os.DirFS(writeStore(t, 4))); err != nil {
		t.Fatal(err)
	}
	for i, offer := range []struct {
		misfit
		calls int
	}{{misfit{Lacks: 1 << 20}, 0}, {misfit{Lacks: 5 << 20, Spare: true}, 0}, {misfit{Lacks: 1 << 20, Spare: true}, 1}} {
		for range maxMisfits {
			n.considerRejoin(offer.misfit)
		}
		if calls != offer.calls {
			t.Errorf("offer %d: Outgrown was called %d times, want %d", i, calls, offer.calls)
		}
	}
}

package persistence

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence/wal"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// The tables as a replica uses them.

func mustOpenTables(t *testing.T, o Options) *Tables {
	t.Helper()
	tables, err := OpenTables(o)
	if err != nil {
		t.Fatal(err)
	}
	return tables
}

// entries applies n turns as entries, and an empty one after each.
func entries(t *Tables, w *enginetest.Workload, n int) {
	index, _ := t.Applied()
	for range n {
		w.Turn()
		b := newBatch()
		if w.KS.TurnTouched() {
			w.KS.EncodeTurn(b)
			t.Apply(index+1, 3, b.Batch())
		} else {
			w.KS.EncodeTurn(nil)
			t.Apply(index+1, 3, nil)
		}
		t.Apply(index+2, 3, nil)
		index += 2
	}
}

func digestOf(t *testing.T, tables *Tables) (digest [32]byte, index uint64) {
	t.Helper()
	ks := enginetest.New(1)
	index, err := tables.Load(ks, nil)
	if err != nil {
		t.Fatal(err)
	}
	return ks.Digest(), index
}

// TestFromServerToClusterAndBack: the store of a single server becomes that of a node, and a copy of the node's becomes a server's.
func TestFromServerToClusterAndBack(t *testing.T) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	s, ks := mustOpen(t, o), enginetest.New(1)
	w := enginetest.NewWorkload(ks, 1)
	for range 50 {
		w.Turn()
		commitTurn(s, ks)
	}
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	newest := s.wal.Newest()
	o.FS = fs.CrashClone(vfs.CrashCloneCfg{}) // everything is in the log
	mustClose(t, s)

	tables := mustOpenTables(t, o)
	if index, term := tables.Applied(); index != newest || term != 0 {
		t.Errorf("entry %d of term %d, and the newest commit was %d", index, term, newest)
	}
	members := newBatch()
	members.Set([]byte(MembersRow), []byte("all of them"))
	tables.Apply(newest+1, 1, members.Batch())
	entries(tables, w, 50)
	if digest, index := digestOf(t, tables); digest != ks.Digest() || index != newest+101 {
		t.Errorf("entry %d, digests equal: %v", index, digest == ks.Digest())
	}
	if row, err := tables.Row([]byte(MembersRow)); string(row) != "all of them" || err != nil {
		t.Errorf("the members are %q, %v", row, err)
	}
	if err := tables.Checkpoint("copy"); err != nil {
		t.Fatal(err)
	}
	if err := tables.Close(); err != nil {
		t.Fatal(err)
	}
	if report, err := Check(o, enginetest.New(1)); err != nil || len(report.Faults) > 0 {
		t.Errorf("a check of a node's tables: %+v, %v", report, err)
	}
	if _, err := Open(o); err == nil || !strings.Contains(err.Error(), "--cluster") {
		t.Errorf("a server began on a part of a node's data: %v", err)
	}
	tables = mustOpenTables(t, o)
	if index, term := tables.Applied(); index != newest+101 || term != 3 {
		t.Errorf("entry %d of term %d after a restart", index, term)
	}
	if err := tables.Close(); err != nil {
		t.Fatal(err)
	}

	o.Dir = "copy"
	s = mustOpen(t, o)
	if mustLoad(t, s).Digest() != ks.Digest() {
		t.Error("the copy has another state")
	}
	if row, err := s.Row([]byte(MembersRow)); row != nil || err != nil {
		t.Errorf("a server by itself has members: %q, %v", row, err)
	}
	mustClose(t, s)
}

// TestTablesAfterACrash: what Persist has confirmed is there, and no part of an entry.
func TestTablesAfterACrash(t *testing.T) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	tables, ks := mustOpenTables(t, o), enginetest.New(1)
	w := enginetest.NewWorkload(ks, 2)
	states := map[uint64][32]byte{0: ks.Digest()}
	for range 100 {
		entries(tables, w, 1)
		index, _ := tables.Applied()
		states[index] = ks.Digest()
	}
	if !tables.Persist(120) {
		t.Error("not persisted")
	}
	for percent := range 5 {
		o.FS = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 25 * percent, RNG: newCrashRun(uint64(percent)).rng})
		again := mustOpenTables(t, o)
		digest, index := digestOf(t, again)
		if applied, _ := again.Applied(); index < 120 || applied != index || states[index+index%2] != digest {
			t.Errorf("entry %d, applied %d: a state that never was: %v", index, applied, states[index+index%2] != digest)
		}
		if err := again.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if err := tables.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestHasData(t *testing.T) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	expect := func(when string, want bool) {
		t.Helper()
		if has, err := HasData(o); has != want || err != nil {
			t.Errorf("%s: %v, %v", when, has, err)
		}
	}
	expect("no store", false)
	mustClose(t, mustOpen(t, o))
	expect("a new store", false)
	s, ks := mustOpen(t, o), enginetest.New(1)
	ks.BeginTurn(1)
	ks.Begin(false)
	ks.DB(0).SetString([]byte("k"), []byte("v"), engine.NoTTL)
	ks.End()
	waitDurable(s, commitTurn(s, ks))
	o.FS = fs.CrashClone(vfs.CrashCloneCfg{})
	expect("a key in the log", true)
	mustClose(t, s)
	o.FS = fs
	expect("a key in tables", true)
}

// TestReplicaOnAFullDisk: the log of a replica has the ballast's room for what was on its way.
func TestReplicaOnAFullDisk(t *testing.T) {
	sized := &sizedFS{FS: vfs.NewMem()}
	sized.free.Store(1 << 29)
	var full atomic.Bool
	o := testOptions(t, errorfs.Wrap(sized, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWriteAt && full.CompareAndSwap(true, false) {
			sized.free.Store(1 << 20) // what the ballast leaves; with more, the next check would accept writes again
			return syscall.ENOSPC
		}
		return nil
	})))
	o.LowDiskBytes, o.BallastBytes = 10<<20, 1<<20
	tables := mustOpenTables(t, o)
	tables.checkDisk()
	log := wal.New(wal.Options{FS: tables.FS(), Dir: "d"})
	if err := log.Create(1); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	if _, err := log.Append(wal.Record{Kind: wal.Entry}); err != nil || full.Load() {
		t.Errorf("the entry was not written: %v", err)
	}
	if tables.WriteError() == nil || tables.disk.ballast.Load() {
		t.Error("writes are taken, or the ballast is still there")
	}
	if err := errors.Join(log.Close(), tables.Close()); err != nil {
		t.Error(err)
	}
}

// TestCopyAsServerAsNode: a copy serves by itself for a while, and the power fails. Then its store founds another cluster.
func TestCopyAsServerAsNode(t *testing.T) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	tables, ks := mustOpenTables(t, o), enginetest.New(1)
	w := enginetest.NewWorkload(ks, 5)
	entries(tables, w, 20)
	if err := errors.Join(tables.SaveCopy("copies", 0), tables.Close()); err != nil {
		t.Fatal(err)
	}
	names, err := fs.List("copies")
	if err != nil || len(names) != 1 {
		t.Fatal(names, err)
	}
	o.Dir = "copies/" + names[0]
	s := mustOpen(t, o)
	for range 20 {
		w.Turn()
		commitTurn(s, ks)
	}
	if err := s.Sync(); err != nil {
		t.Fatal(err)
	}
	o.FS = fs.CrashClone(vfs.CrashCloneCfg{})
	mustClose(t, s)
	tables = mustOpenTables(t, o)
	if digest, _ := digestOf(t, tables); digest != ks.Digest() {
		t.Error("what the server has written is lost")
	}
	if err := tables.Close(); err != nil {
		t.Fatal(err)
	}
}

// A node that copies the tables of another one goes on behind the newest entry in them, and skips none.
func TestCopyForReplica(t *testing.T) {
	o := Options{Dir: "node", FS: vfs.NewMem()}
	tables := mustOpenTables(t, o)
	for index := uint64(1); index <= 5; index++ {
		tables.Apply(index, 2, nil)
	}
	if err := tables.Checkpoint("copy"); err != nil {
		t.Fatal(err)
	}
	if err := tables.Close(); err != nil {
		t.Fatal(err)
	}
	o.Dir = "copy"
	for range 2 {
		tables = mustOpenTables(t, o)
		if index, term := tables.Applied(); index != 5 || term != 2 {
			t.Errorf("the copy ends with entry %d of term %d, want 5 and 2", index, term)
		}
		if err := tables.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// closedDirFS fails to open one directory.
type closedDirFS struct {
	vfs.FS
	dir string
	err error
}

func (f closedDirFS) OpenDir(name string) (vfs.File, error) {
	if name == f.dir {
		return nil, f.err
	}
	return f.FS.OpenDir(name)
}

func TestBelowUnreadableDirectory(t *testing.T) {
	s := mustOpen(t, Options{Dir: "/home/data", FS: closedDirFS{vfs.NewMem(), "/home", syscall.EACCES}})
	if err := s.SaveCopy("/home/backups", 0); err != nil {
		t.Error(err)
	}
	mustClose(t, s)
	for dir, failure := range map[string]error{"/home": syscall.EIO, "/home/data": syscall.EACCES} {
		if _, err := Open(Options{Dir: "/home/data", FS: closedDirFS{vfs.NewMem(), dir, failure}}); !errors.Is(err, failure) {
			t.Errorf("%s: got %v, want %v", dir, err, failure)
		}
	}
}

package replica

// When a node gives up entries of its log.

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence/raftlog"
	"github.com/evald/evald/tests/testutil/testwait"
)

const lastLogged = 2000

var twoMembers = members{Version: membersVersion, Voters: []uint64{1, 2},
	Nodes: []member{{ID: 1, Host: "a", Port: 1}, {ID: 2, Host: "b", Port: 1}}}

// longLog returns a log of many files, whose entries are all committed, as a start finds it beside tables that end at index.
func longLog(t *testing.T, fs vfs.FS, index uint64) *raftlog.Log {
	return longLogKeeping(t, fs, index, 4<<10)
}

// longLogKeeping is longLog with so many bytes for slow followers.
func longLogKeeping(t *testing.T, fs vfs.FS, index uint64, keep int64) *raftlog.Log {
	o := raftlog.Options{FS: fs, Dir: "log", ID: 1, New: true, FileBytes: 4 << 10, KeepBytes: keep, Index: 1, Term: 1,
		Members: twoMembers.conf()}
	log, err := raftlog.Open(o)
	for i := uint64(2); i <= lastLogged && err == nil; i++ {
		_, err = log.Append(&raftpb.Message{Term: &o.Term, Commit: &i, Entries: []*raftpb.Entry{{Index: &i, Term: &o.Term}}})
	}
	if err != nil || log.Close() != nil {
		t.Fatal("cannot write the log: ", err)
	}
	o.New, o.Index = false, index
	if log, err = raftlog.Open(o); err != nil {
		t.Fatal(err)
	}
	return log
}

type fullTables struct{ *memoryTables }

func (fullTables) Full() bool { return true }

// A snapshot has replaced the tables, and the old log fills the disk.
func TestLogIsReleasedOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		log := longLog(t, fs, lastLogged)
		before, _ := fs.List("log")
		tables := fullTables{&memoryTables{index: lastLogged, term: 1, members: twoMembers.row()}}
		n, err := Open(Options{ID: 1, Log: log, Tables: tables, Transport: alone{}})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		time.Sleep(testwait.Virtual(10 * time.Second))
		if after, _ := fs.List("log"); len(after) > len(before)/4 {
			t.Errorf("the tables have every entry, and the log still has %d of %d files", len(after), len(before))
		}
	})
}

// holdingTap needs the entries from some index on.
type holdingTap struct {
	tapStart
	needed atomic.Uint64
}

func (h *holdingTap) Needed() uint64 { return h.needed.Load() }

func TestLogKeepsWhatTheArchiveLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, tap := longLogKeeping(t, vfs.NewMem(), lastLogged, 1<<20), new(holdingTap)
		tables := &memoryTables{index: lastLogged, term: 1, members: twoMembers.row()}
		n, err := Open(Options{ID: 1, Log: log, Tables: tables, Transport: alone{}, Tap: tap})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		n.lock()
		n.core.setLastApplied(lastLogged) // the server needs no entry
		n.unlock()
		for _, needed := range []uint64{2, 500, 1500} {
			tap.needed.Store(needed)
			time.Sleep(testwait.Virtual(5 * time.Minute))
			if first, _ := log.FirstIndex(); first != needed {
				t.Errorf("the log begins at entry %d, want %d", first, needed)
			}
		}
	})
}

// slowTables wait before the last entry.
type slowTables struct {
	*memoryTables
	proceed chan struct{}
}

func (s slowTables) Apply(index, term uint64, batch, members []byte) {
	if index == lastLogged {
		<-s.proceed
	}
	s.memoryTables.Apply(index, term, batch, members)
}

// Before an election, the Raft library reads the entries that it does not know to be applied. It panics if they are gone.
func TestElectionWhileTheTablesTakeEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := longLog(t, vfs.NewMem(), 1)
		tables := slowTables{&memoryTables{index: 1, term: 1, members: twoMembers.row()}, make(chan struct{})}
		n, err := Open(Options{ID: 1, Log: log, Tables: tables, Transport: alone{}})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		time.Sleep(testwait.Virtual(10 * time.Second))
		n.Step(&raftpb.Message{Type: new(raftpb.MsgTimeoutNow), From: new(uint64(2)), To: new(uint64(1)), Term: new(uint64(1))}, false)
		applied, _ := tables.Applied()
		if first, _ := log.FirstIndex(); first != 2 || applied != lastLogged-1 {
			t.Errorf("the tables are at entry %d of one batch, and the log begins at %d, want 2", applied, first)
		}
		close(tables.proceed)
		time.Sleep(testwait.Virtual(10 * time.Second))
		if first, _ := log.FirstIndex(); first < lastLogged/2 {
			t.Errorf("after the batch, the log still begins at entry %d", first)
		}
	})
}

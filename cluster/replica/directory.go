package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/raftlog"
	"github.com/evald/evald/persistence/wal"
)

// Directory says where a node keeps its tables (store/) and its log (log/), and what they must hold.
type Directory struct {
	Path string
	FS   vfs.FS       // nil: the operating system's
	Self cluster.Node // this node
	// Founder is set for the node that founds its cluster, until it has done so. The cluster begins with what its tables hold.
	// Every other node begins with nothing, and copies.
	Founder bool
	// Member is set if the node has been a member. Then the tables must say of which nodes the cluster consists: a node that
	// has lost them has forgotten what it promised the others.
	Member bool
}

// OpenDirectory starts a node on its directory. o.Log and o.Tables are not used.
func OpenDirectory(d Directory, o Options) (*Node, error) {
	if l, ok := o.Transport.(locator); ok {
		d.Self.PeerPort = l.Node().PeerPort
	}
	t, err := persistence.OpenTables(persistence.Options{Dir: d.Path, FS: d.FS, WillLoad: true, Log: o.Events, Fatal: o.Fatal,
		Abandon: o.Abandon})
	if err != nil {
		return nil, err
	}
	n, err := d.open(directoryTables{Tables: t}, o)
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return n, nil
}

func (d *Directory) open(t directoryTables, o Options) (*Node, error) {
	row := t.Members()
	if row == nil && d.Member {
		return nil, fmt.Errorf("the store in %s is missing, or does not belong to a cluster: "+
			"start with --rejoin, which copies the data from the other nodes", d.Path)
	}
	var m members
	if err := m.read(row); err != nil {
		return nil, err
	}
	index, term := t.Applied()
	isNew := row == nil || d.Founder && m.node(d.Self.ID) == nil // a backup has the members of the cluster that it is of
	if isNew && d.Founder {
		// An entry that no log has. So every other node copies the tables, and the members with them.
		index, term, row = index+1, 1, foundingMembers(d.Self)
		m = members{}
		if err := m.read(row); err != nil {
			return nil, err
		}
	}
	var node atomic.Pointer[Node]
	logDir := filepath.Join(d.Path, "log")
	fileBytes, keepBytes := t.LogSizes()
	log, err := raftlog.Open(raftlog.Options{FS: t.FS(), Dir: logDir, ID: d.Self.ID, New: isNew,
		FileBytes: fileBytes, KeepBytes: keepBytes,
		Index: index, Term: term, Members: m.conf(), Snapshot: func() (*raftpb.Snapshot, error) {
			if n := node.Load(); n != nil {
				return n.core.offer()
			}
			return nil, raft.ErrSnapshotTemporarilyUnavailable
		}})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the log in %s is missing: start with --rejoin, which copies the data from the other nodes", d.Path)
	}
	if err != nil {
		return nil, err
	}
	if d.FS == nil {
		files.RestrictDir(logDir, wal.IsFile)
	}
	if isNew && d.Founder { // after the log: a start without the row begins again
		t.Apply(index, term, nil, row)
		t.Persist(index)
	}
	if o.Tap != nil {
		if err := beginTap(o.Tap, t.Tables, log); err != nil {
			return nil, errors.Join(err, log.Close())
		}
	}
	t.log = log
	o.ID, o.Log, o.Tables = d.Self.ID, log, t
	n, err := Open(o)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	node.Store(n)
	return n, nil
}

// Applied returns the newest entry that the tables have. It may be called after Close.
func (n *Node) Applied() uint64 {
	index, _ := n.tables.Applied()
	return index
}

// directoryTables are the tables as a node uses them.
type directoryTables struct {
	*persistence.Tables
	log *raftlog.Log
}

// Members returns the row of members, nil if there is none.
func (t directoryTables) Members() []byte {
	row, err := t.Row([]byte(persistence.MembersRow))
	if err != nil {
		panic(err)
	}
	return row
}

// Apply writes the members beside the rows of the entry that has changed them, which has no others.
func (t directoryTables) Apply(index, term uint64, rows, members []byte) {
	if members != nil {
		var b batch
		b.reset()
		b.Set([]byte(persistence.MembersRow), members)
		rows = b.Batch()
	}
	t.Tables.Apply(index, term, rows)
}

// Metrics returns the figures of the tables, with the size of the log.
func (t directoryTables) Metrics() persistence.Metrics {
	m := t.Tables.Metrics()
	m.LogBytes = t.log.Bytes()
	return m
}

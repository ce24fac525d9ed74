package replica

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/testwait"
)

// alone is the transport of a node without others.
type alone struct{}

func (alone) Send([]*raftpb.Message)        {}
func (alone) Members([]cluster.Node)        {}
func (alone) FetchCopy(uint64) error        { return net.ErrClosed }
func (alone) Dial(uint64) (net.Conn, error) { return nil, net.ErrClosed }
func (alone) Accept(func(net.Conn))         {}

// TestDirectory founds a cluster, and then takes parts of the directory away.
func TestDirectory(t *testing.T) {
	self := cluster.Node{ID: 7, Host: "a", Port: 1}
	open := func(d Directory) error {
		d.Self = self
		n, err := OpenDirectory(d, Options{Transport: alone{}})
		if err != nil {
			return err
		}
		testwait.For(t, "the node to be a member", func() bool { return n.View().Node(7) != nil })
		if m := n.tables.Metrics(); m.LogBytes == 0 {
			t.Error("the log has no bytes")
		}
		return n.Close()
	}
	found := Directory{Path: t.TempDir(), Founder: true}
	if err := open(found); err != nil {
		t.Fatal(err)
	}
	again := Directory{Path: found.Path, Member: true}
	for _, d := range []Directory{found, again} { // also if it was killed before it noted that it has founded the cluster
		if err := open(d); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := CheckLog(found.Path, self.ID, 100); err != nil {
		t.Errorf("the log is damaged: %v", err)
	}
	if _, err := CheckLog(found.Path, self.ID+1, 100); err == nil {
		t.Error("the log of another node is not refused")
	}
	for _, part := range []string{"log", "store"} {
		if err := os.Rename(filepath.Join(found.Path, part), filepath.Join(found.Path, "away")); err != nil {
			t.Fatal(err)
		}
		if err := open(again); err == nil || !strings.Contains(err.Error(), "--rejoin") {
			t.Errorf("without its %s: %v", part, err)
		}
		if err := os.RemoveAll(filepath.Join(found.Path, part)); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(filepath.Join(found.Path, "away"), filepath.Join(found.Path, part)); err != nil {
			t.Fatal(err)
		}
	}
	if err := open(again); err != nil {
		t.Error(err)
	}
}

// TestFoundAgain kills a founder when it has a log, but no members yet.
func TestFoundAgain(t *testing.T) {
	d := Directory{Path: t.TempDir(), Founder: true, Self: cluster.Node{ID: 7, Host: "a", Port: 1}}
	n, err := OpenDirectory(d, Options{Transport: alone{}})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(d.Path, "store")); err != nil {
		t.Fatal(err)
	}
	if n, err = OpenDirectory(d, Options{Transport: alone{}}); err != nil {
		t.Fatal(err)
	}
	if n.View().Node(7) == nil {
		t.Error("the node has not founded its cluster")
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestFoundFromBackup founds a cluster with a copy of the store of another one.
func TestFoundFromBackup(t *testing.T) {
	d := Directory{Path: t.TempDir(), Founder: true, Self: cluster.Node{ID: 7, Host: "a", Port: 1}}
	n, err := OpenDirectory(d, Options{Transport: alone{}})
	if err != nil {
		t.Fatal(err)
	}
	backup := t.TempDir()
	_, err = n.Checkpoint(backup)
	if err := errors.Join(err, n.Close()); err != nil {
		t.Fatal(err)
	}
	d.Path, d.Self.ID = backup, 8
	if n, err = OpenDirectory(d, Options{Transport: alone{}}); err != nil {
		t.Fatal(err)
	}
	if nodes := n.View().Nodes; len(nodes) != 1 || nodes[0].ID != 8 {
		t.Errorf("the new cluster has the nodes %+v", nodes)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
}

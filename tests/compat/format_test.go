package compat

// Stores and clusters with a format below 10, which the first write raises.

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

var before070 = flag.String("before-0.7.0", "", "a `binary` of an earlier release; default: some that are built from the git history")

// oldBinaries returns the binaries of some commits before 0.7.0.
func oldBinaries(t *testing.T, commits ...string) (bins []string) {
	if *before070 != "" {
		return []string{*before070}
	}
	if !*history {
		t.Skip("run by make upgrade")
	}
	for _, commit := range commits {
		bins = append(bins, buildCommit(t, commit).bin)
	}
	return bins
}

// install makes path a link to a binary.
func install(t *testing.T, path, bin string) string {
	check(t, os.RemoveAll(path))
	check(t, os.Symlink(bin, path))
	return path
}

// A newRow is a write that needs one of the formats 5 to 10, with a read of its result. Of two shards, shard 1 owns all their keys.
type newRow struct{ write, read, want string }

func newRows() []newRow {
	return []newRow{
		{"SETRANGE {a}long 100000 x", "GETRANGE {a}long 100000 -1", "x"},
		{"JSON.SET {a}json $ 7", "JSON.GET {a}json", "7"},
		{"TS.ADD {a}series 1 1", "TYPE {a}series", "TSDB-TYPE"},
		{"ARSET {a}array 9 x", "ARGET {a}array 9", "x"},
		{"R.SETBIT {a}bitmap 9 1", "R.GETBIT {a}bitmap 9", "1"},
		{"HSETEX {a}hash EX 999999 FIELDS 1 f " + strings.Repeat("v", 99), "HSTRLEN {a}hash f", "99"},
	}
}

func writeNewRows(c *proctest.Conn) {
	for _, row := range newRows() {
		c.Do(row.write)
	}
}

func wantNewRows(c *proctest.Conn) {
	for _, row := range newRows() {
		c.Want(row.want, row.read)
	}
	c.WantMatch(`\nstore_format:1[0-4]\r`, "INFO persistence")
}

func TestUpgradeOfAnOldGroupWithAMemberDown(t *testing.T) {
	for _, old := range oldBinaries(t, "9d09ff5", "60d6ef6c") {
		installed := install(t, filepath.Join(t.TempDir(), "evald"), old)
		c := proctest.StartCluster(t, installed, 3, proctest.DefaultTimeouts, "--set", "cluster-secret=the-secret-of-the-upgrade-test")
		c.DialLeader(t).Do("SETRANGE long 100000 x")
		c.AwaitWhole(t)
		restart := func(nodes ...int) *proctest.Conn {
			for _, node := range c.Nodes {
				node.Kill()
			}
			for _, i := range nodes {
				c.Start(t, i)
			}
			return c.DialLeader(t)
		}
		install(t, installed, proctest.Build(t))
		leader := restart(0, 1)
		leader.Do("APPEND long y")
		writeNewRows(leader)
		leader.WantMatch(`\nstore_format:10\r`, "INFO persistence")

		leader = restart(1, 2) // node 2 still has the old format
		leader.Want("xy", "GETRANGE long 100000 -1")
		wantNewRows(leader)

		c.Nodes[1].Kill()
		c.Nodes[2].Kill()
		install(t, installed, old)
		c.Start(t, 1)
		c.Nodes[1].AwaitExit(t, "newer version")
	}
}

func TestUpgradeOfOldShardsWithAMachineDown(t *testing.T) {
	for _, old := range oldBinaries(t, "396e59e4", "60d6ef6c") {
		installed := install(t, filepath.Join(t.TempDir(), "evald"), old)
		s := proctest.StartShards(t, installed, 2, 3, proctest.DefaultTimeouts)
		s.DialLeader(t, 1).Do("SET {a}old kept")
		s.AwaitWhole(t)
		install(t, installed, proctest.Build(t))
		restart := func(machines ...int) *proctest.Conn {
			for _, node := range s.Nodes {
				node.Signal(syscall.SIGTERM)
				<-node.Done
			}
			for _, i := range machines {
				s.Start(t, i)
			}
			c := s.DialLeader(t, 1)
			proctest.Await(t, "the old key", func() bool { return try(c, "GET {a}old").Text == "kept" })
			return c
		}
		writeNewRows(restart(0, 1))
		wantNewRows(restart(1, 2)) // machine 2 still has the old format
	}
}

// A new node that wins an election among older ones must not raise the format, which would stop them.
func TestRollingUpgradeFrom060IsRefused(t *testing.T) {
	installed := install(t, filepath.Join(t.TempDir(), "evald"), oldBinaries(t, "60d6ef6c")[0])
	c, current := proctest.StartCluster(t, installed, 3, proctest.DefaultTimeouts), proctest.Build(t)
	c.DialLeader(t).Do("SET k kept")
	upgraded := (c.Leader(t) + 1) % 3
	c.Nodes[upgraded].Kill()
	install(t, installed, current)
	c.Start(t, upgraded, "--set", "replica-priority=1")
	c.Nodes[upgraded].AwaitLog(t, "a rolling upgrade starts from 0.7.0")
	c.Nodes[upgraded].Kill()
	leader := c.DialLeader(t)
	leader.Want("kept", "GET k")
	leader.WantMatch(`\nstore_format:9\r`, "INFO persistence")
}

// 0.3.0 accepts cluster-port without effect, so its nodes have the default peer port.
func TestUpgradeWithClusterPort(t *testing.T) {
	installed := install(t, filepath.Join(t.TempDir(), "evald"), oldBinaries(t, "396e59e4")[0])
	port := []string{"--set", "cluster-port=" + proctest.FreePort(t)}
	group, shards := proctest.StartCluster(t, installed, 3, port...), proctest.StartShards(t, installed, 2, 1, port...)
	install(t, installed, proctest.Build(t))
	for _, p := range append(group.Nodes[:3:3], shards.Nodes[0]) {
		p.Signal(syscall.SIGTERM)
		<-p.Done
	}
	for i := range group.Nodes {
		group.Start(t, i)
	}
	shards.Start(t, 0)
	group.AwaitWhole(t)
	shards.AwaitWhole(t)
	for _, p := range []*proctest.Process{group.Nodes[0], shards.Nodes[0]} {
		if !strings.Contains(p.Log(), "Ignoring cluster-port") {
			t.Errorf("no warning in the log:\n%s", p.Log())
		}
	}
}

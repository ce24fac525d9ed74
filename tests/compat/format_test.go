package compat

// The store format of a cluster in which some shards run an older release.

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
)

var binary030 = flag.String("0.3.0", "", "a `binary` of 396e59e4; default: built from the git history")

func release030(t *testing.T) string {
	if *binary030 != "" {
		return *binary030
	}
	return buildCommit(t, "396e59e4").bin
}

func awaitInfo(t *testing.T, addr, want string) {
	t.Helper()
	proctest.Await(t, want+" at "+addr, func() bool {
		info, _ := proctest.Do(addr, "INFO", "persistence")
		return strings.Contains(info, want)
	})
}

func TestOldNodeHoldsBackOtherShards(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	const secret = "cluster-secret=the-secret-of-the-upgrade-test"
	old, current, installed := release030(t), proctest.Build(t), filepath.Join(t.TempDir(), "evald")
	first := proctest.StartShards(t, current, 1, 1, "--set", secret)
	check(t, os.Symlink(old, installed))
	late := proctest.NewShards(t, installed, 1, 1, "--set", secret, "--join", first.Addrs[0])
	late.Start(t, 0)
	late.Nodes[0].AwaitExit(t, "upgrade this node")

	// Shard 0 runs 0.3.0, and shard 1 gets half of its slots.
	first = proctest.StartShards(t, installed, 1, 1, "--set", secret)
	second := proctest.StartShards(t, current, 1, 1, "--set", secret, "--join", first.Addrs[0])
	run(t, ".", current, "cluster", "rebalance", "--addr", first.Addrs[0])
	proctest.Await(t, "a time series, which 0.3.0 reads, on shard 1", func() bool {
		c := proctest.Dial(t, second.Addrs[0])
		return try(c, "TS.ADD a * 1").Kind == ':' || try(c, "TS.ADD b * 1").Kind == ':'
	})
	awaitInfo(t, second.Addrs[0], "\nstore_format:11\r\nusable_store_format:7")

	first.Nodes[0].Signal(syscall.SIGTERM)
	<-first.Nodes[0].Done
	check(t, os.Remove(installed))
	check(t, os.Symlink(current, installed))
	first.Start(t, 0)
	awaitInfo(t, second.Addrs[0], "usable_store_format:11")
	awaitInfo(t, first.Addrs[0], "usable_store_format:11")
}

// 0.3.0 accepts cluster-port without effect, and cannot reach a node that has one.
func TestUpgradeWithClusterPort(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	current, installed := proctest.Build(t), filepath.Join(t.TempDir(), "evald")
	check(t, os.Symlink(release030(t), installed))
	port := []string{"--set", "cluster-port=" + proctest.FreePort(t)}
	group, shards := proctest.StartCluster(t, installed, 3, port...), proctest.StartShards(t, installed, 2, 1, port...)
	check(t, os.Remove(installed))
	check(t, os.Symlink(current, installed))
	for _, p := range []*proctest.Process{group.Nodes[0], shards.Nodes[0]} {
		p.Signal(syscall.SIGTERM)
		<-p.Done
	}
	group.Start(t, 0)
	shards.Start(t, 0)
	group.AwaitWhole(t)
	shards.AwaitWhole(t)
	for _, p := range []*proctest.Process{group.Nodes[0], shards.Nodes[0]} {
		if !strings.Contains(p.Log(), "Ignoring cluster-port") {
			t.Errorf("no warning in the log:\n%s", p.Log())
		}
	}
	proctest.Await(t, "a failover", func() bool {
		return proctest.Command(current, "cluster", "failover", "--addr", group.Addrs[1], group.Addrs[0]).Run() == nil
	})
	meet := "CLUSTER MEET 127.0.0.1 " + proctest.FreePort(t) + " " + proctest.FreePort(t)
	if got := try(proctest.Dial(t, group.Addrs[0]), meet).Text; !strings.Contains(got, "upgrade every") {
		t.Errorf("a node with its own peer port: %s", got)
	}
}

// 0.2.0 would store a time series, but could neither serve nor export it.
func TestOldNodeHoldsBackTimeSeries(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	const secret = "cluster-secret=the-secret-of-the-upgrade-test"
	old, current := buildCommit(t, "4a1e00f3").bin, proctest.Build(t)
	first := proctest.StartShards(t, old, 1, 1, "--set", secret)
	second := proctest.StartShards(t, current, 1, 1, "--set", secret, "--join", first.Addrs[0])
	run(t, ".", current, "cluster", "rebalance", "--addr", first.Addrs[0])
	awaitInfo(t, second.Addrs[0], "usable_store_format:6")
	c := proctest.Dial(t, second.Addrs[0])
	if got := try(c, "TS.ADD a 1 1").Text + try(c, "TS.ADD b 1 1").Text; !strings.Contains(got, "needs store format 7") {
		t.Errorf("TS.ADD on either half of the slots: %s", got)
	}
}

package compat

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/internal/testutil/proctest"
)

var unpaged = flag.String("unpaged", "", "a `binary` of 9d09ff5; default: built from the git history")

// TestUpgradeToPages checks that a cluster of 0.1.0 can be upgraded with all nodes stopped, and keeps store format 4 until its last member
// is upgraded.
func TestUpgradeToPages(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	old, current, installed := *unpaged, proctest.Build(t), filepath.Join(t.TempDir(), "evald")
	if old == "" {
		old = buildCommit(t, "9d09ff5").bin
	}
	check(t, os.Symlink(old, installed))
	cluster := proctest.StartCluster(t, installed, 3, proctest.DefaultTimeouts, "--set", "cluster-secret=the-secret-of-the-upgrade-test")
	restart := func(i int, bin string, wipe bool) {
		cluster.Nodes[i].Kill()
		if wipe {
			check(t, os.RemoveAll(cluster.Dir(i)))
			cluster.DialLeader(t).Do("BLPOP nothing 1.5") // until the leader counts it as down
		}
		check(t, os.Remove(installed))
		check(t, os.Symlink(bin, installed))
		cluster.Start(t, i)
		cluster.AwaitWhole(t)
		proctest.Await(t, "a read through the node", func() bool { _, err := cluster.Do(i, "STRLEN", "long"); return err == nil })
	}
	tail := "x"
	cluster.DialLeader(t).Do("SETRANGE long 100000 x")
	// paged makes node i the leader, and reports whether an APPEND logs little there.
	paged := func(i int) bool {
		if leader := cluster.Leader(t); leader != i {
			run(t, ".", current, "cluster", "failover", "--addr", cluster.Addrs[leader], cluster.Addrs[i])
		}
		c := cluster.Dial(t, i)
		logged := func() int {
			c.Do("APPEND long y")
			tail += "y"
			n, _ := strconv.Atoi(regexp.MustCompile(`commit_bytes:(\d+)`).FindStringSubmatch(c.Do("INFO persistence").Text)[1])
			return n
		}
		c.Do("BLPOP nothing 0.5") // the leader hears from every member meanwhile
		before, after := logged(), logged()
		if got := c.Do("GETRANGE long 100000 -1").Text; got != tail {
			t.Fatalf("node %d has %q, want %q", i, got, tail)
		}
		return after-before < 8192
	}
	expect := func(want bool, i int, when string) {
		if paged(i) != want {
			t.Fatalf("%s: node %d writes pages: %v", when, i, !want)
		}
		if _, err := cluster.Do(i, "FCALL", "seq_block@id", "1", "ids", "1"); (err == nil) != want {
			t.Fatalf("%s: a call with an id: %v", when, err)
		}
		if _, err := cluster.Do(i, "ACL", "SETUSER", "u", "-@json"); (err == nil) != want {
			t.Fatalf("%s: a rule with a new category: %v", when, err)
		}
		rdb := redis.NewClient(&redis.Options{Addr: cluster.Addrs[i]})
		defer rdb.Close()
		_, err := client.New(rdb, client.Options{}).Call(t.Context(), "seq_block", []string{"ids"}, 1)
		check(t, err)
	}
	expect(false, 2, "before the upgrade")
	cluster.AwaitWhole(t)
	for _, node := range cluster.Nodes {
		node.Kill()
	}
	cluster.Start(t, 2)
	check(t, os.Remove(installed))
	check(t, os.Symlink(current, installed))
	cluster.Start(t, 0)
	cluster.Start(t, 1)
	cluster.Nodes[0].AwaitLog(t, "it runs an older evald")
	expect(false, cluster.Leader(t), "while the old member is refused")
	restart(2, current, false)
	expect(true, 0, "after the upgrade")
	restart(1, current, true)
	expect(true, 1, "after a snapshot with pages")
	restart(2, current, false)
	expect(true, 2, "after a restart")
}

// Package cluster has tests of real processes that are nodes of one cluster.
package cluster

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var kills = flag.Int("kills", 6, "how often a node is killed while it copies")

// TestNodesComeAndGo kills the leader, brings it back, and empties the directory of another node.
func TestNodesComeAndGo(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t, proctest.Build(t), 3)
	set := func(key string) {
		t.Helper()
		c.Want(t, c.Leader(t), "OK", "SET", key, "v")
	}
	// all makes sure that every node has the keys, once the leader says that it has everything.
	all := func(keys ...string) {
		t.Helper()
		c.AwaitWhole(t)
		for i := range c.Addrs {
			for _, key := range keys {
				c.Want(t, i, "v", "GET", key)
			}
		}
	}
	set("first")
	all("first")
	old := c.Leader(t)
	c.Nodes[old].Kill()
	set("second")
	c.Want(t, c.Leader(t), "v", "GET", "first")
	c.Start(t, old)
	all("first", "second")

	wiped := (c.Leader(t) + 1) % 3
	c.Nodes[wiped].Kill()
	if err := os.RemoveAll(c.Dir(wiped)); err != nil {
		t.Fatal(err)
	}
	c.Start(t, wiped)
	set("third")
	all("first", "second", "third")
	if log := c.Nodes[wiped].Log(); !strings.Contains(log, "copied ") {
		t.Errorf("the emptied node has copied nothing:\n%s", log)
	}
}

// TestKilledWhileCopying empties a node, and kills it at random moments while it joins, copies and takes the copy over. At
// last it must have everything, whatever was left behind.
func TestKilledWhileCopying(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "enable-debug-command=yes")
	leader := c.Leader(t)
	for i := range 20 { // several MB, so that the copy takes a while
		if _, err := c.Do(leader, "EVAL", "for i = 1, 1000 do redis.call('SET', KEYS[1] .. i, redis.sha1hex(ARGV[1] .. i):rep(10)) end", "1",
			"{k}"+strconv.Itoa(i)+":", strconv.Itoa(i)); err != nil {
			t.Fatal(err)
		}
	}
	random := rand.New(rand.NewPCG(testseed.FirstOr(1), 0))
	t.Logf("-seed %d", testseed.FirstOr(1))
	emptied := (leader + 1) % 3
	c.Nodes[emptied].Kill()
	for range *kills {
		if random.IntN(4) == 0 {
			if err := os.RemoveAll(c.Dir(emptied)); err != nil {
				t.Fatal(err)
			}
		}
		c.Start(t, emptied)
		after := time.Duration(random.IntN(1500)) * time.Millisecond
		select {
		case <-time.After(after):
			c.Nodes[emptied].Kill()
		case <-c.Nodes[emptied].Done:
			t.Fatalf("the node has ended by itself:\n%s", c.Nodes[emptied].Log())
		}
	}
	if err := os.RemoveAll(c.Dir(emptied)); err != nil {
		t.Fatal(err)
	}
	c.Start(t, emptied)
	c.AwaitWhole(t)
	// The leader may have spoken of the node's former life.
	proctest.Eventually(t, func() error {
		want, err := c.Do(leader, "DEBUG", "DIGEST")
		got, errGot := c.Do(emptied, "DEBUG", "DIGEST")
		if got == want && err == nil && errGot == nil {
			return nil
		}
		return fmt.Errorf("digest %s, %v; the leader has %s, %v", got, errGot, want, err)
	})
}

// TestRestore begins a new cluster with the backup of another one. Another of its nodes has served alone before, and is empty.
func TestRestore(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	old := proctest.StartCluster(t, bin, 3)
	backup := filepath.Join(t.TempDir(), "backup")
	for _, command := range [][]string{{"SET", "k", "v"}, {"BACKUP", backup}} {
		if reply, err := old.Do(old.Leader(t), command...); reply != "OK" {
			t.Fatalf("%s: %q, %v", command, reply, err)
		}
	}
	for _, p := range old.Nodes {
		p.Kill()
	}
	c := proctest.NewCluster(t, bin, 3)
	if err := os.Rename(backup, c.Dir(1)); err != nil {
		t.Fatal(err)
	}
	single := proctest.StartNode(t, bin, "--dir", c.Dir(0))
	client := single.Dial()
	for range 50 { // its commits have higher numbers than the backup's
		client.Do("SET gone v")
		client.Do("DEL gone")
	}
	single.Kill()
	for i := range c.Nodes {
		c.Start(t, i)
	}
	c.AwaitWhole(t)
	for i := range c.Nodes {
		c.Want(t, i, "v", "GET", "k")
	}
}

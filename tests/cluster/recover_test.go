package cluster

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// TestRecoverFromOneSurvivor follows the runbook in docs/operate/recovery.md after kill -9 of every node.
func TestRecoverFromOneSurvivor(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3, "--set", "databases=20")
	do := func(want string, args ...string) {
		t.Helper()
		c.Want(t, c.Leader(t), want, args...)
	}
	do("3000001", "SETRANGE", "spans entries", "3000000", "x")
	do("lib", "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)")
	for i := range 299 {
		do("OK", "SET", strconv.Itoa(i), "v")
	}
	c.AwaitWhole(t)
	leader := c.Leader(t)
	proctest.Tool(t, bin, "", "cluster", "failover", "--addr", c.Addrs[0], c.Addrs[leader])
	if c.Leader(t) != leader {
		t.Fatal("a failover to the leader has moved leadership away")
	}
	proctest.Tool(t, bin, "!no such node", "cluster", "failover", "--addr", c.Addrs[0], proctest.Start(t, bin))
	survivor := (leader + 1) % 3
	proctest.Tool(t, bin, "!in use", "cluster", "recover", "--from", c.Dir(survivor), "--dir", t.TempDir())
	for _, p := range c.Nodes {
		p.Kill()
	}

	proctest.Tool(t, bin, "!not confirmed", "restore", "--from", c.Dir(survivor), "--dir", t.TempDir())
	proctest.Tool(t, bin, "recovered 300 keys", "cluster", "recover", "--from", c.Dir(leader), "--dir", t.TempDir())

	// A node's store without its log never passes for the whole data.
	bare := t.TempDir()
	if err := os.Rename(filepath.Join(c.Dir(leader), "store"), filepath.Join(bare, "store")); err != nil {
		t.Fatal(err)
	}
	proctest.Tool(t, bin, "!Raft log", "check", bare)
	proctest.Tool(t, bin, "!--skip-log", "restore", "--from", bare, "--dir", t.TempDir())
	proctest.Tool(t, bin, "!evald cluster recover", "serve", "--cluster", strings.Join(c.Addrs, ","), "--addr", c.Addrs[0], "--dir", bare)
	proctest.Tool(t, bin, "!--skip-log", "cluster", "recover", "--from", bare, "--dir", t.TempDir())
	proctest.Tool(t, bin, `\(0 entries replayed`, "cluster", "recover", "--skip-log", "--from", bare, "--dir", t.TempDir())
	proctest.Tool(t, bin, "!still belongs to a cluster node", "cluster", "recover", "--from", c.Dir(survivor), "--dir", c.Dir(leader))

	for i := range c.Nodes {
		if err := os.Rename(c.Dir(i), c.Dir(i)+".old"); err != nil {
			t.Fatal(err)
		}
	}
	proctest.Tool(t, bin, "may be missing: writes acknowledged after 2", "cluster", "recover", "--from", c.Dir(survivor)+".old",
		"--dir", c.Dir(survivor))
	proctest.Tool(t, bin, "intact", "check", c.Dir(survivor)+".old")
	for i := range c.Nodes {
		c.Start(t, i)
	}
	c.AwaitWhole(t)
	c.Nodes[survivor].Kill() // the others must have everything
	do("300", "DBSIZE")
	do("3000001", "STRLEN", "spans entries")
	do("7", "FCALL", "f", "0")
	do("OK", "SET", "new", "v")
}

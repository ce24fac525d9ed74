package cluster

import (
	"flag"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/internal/testutil/certtest"
	"github.com/evald/evald/internal/testutil/proctest"
)

var legacy = flag.String("legacy", "", "path of an evald 0.1 executable, which has only the legacy peer handshake")

// TestLegacyPeers sends Raft messages, snapshots and forwarded clients both ways between the two peer protocols, and
// then switches the legacy one off.
func TestLegacyPeers(t *testing.T) {
	if *legacy == "" {
		t.Skip("needs an old release: make old-peers")
	}
	t.Run("secret", func(t *testing.T) { testLegacyPeers(t) })
	t.Run("certificates", func(t *testing.T) {
		args := []string{"--set", "tls-cluster=yes"}
		for name, value := range certtest.New(t).Parameters() {
			args = append(args, "--set", name+"="+value)
		}
		testLegacyPeers(t, args...)
	})
}

func testLegacyPeers(t *testing.T, args ...string) {
	current, link := proctest.Build(t), t.TempDir()+"/evald"
	c := proctest.NewCluster(t, link, 3, append(args, "--set", "cluster-secret=s")...)
	start := func(i int, bin string, args ...string) {
		if p := c.Nodes[i]; p != nil {
			p.Signal(syscall.SIGTERM)
			<-p.Done
		}
		os.Remove(link)
		if err := os.Symlink(bin, link); err != nil {
			t.Fatal(err)
		}
		c.Start(t, i, args...)
	}
	count := 0
	writeEverywhere := func() {
		t.Helper()
		c.AwaitWhole(t)
		for i := range c.Addrs {
			// The leader may still list a restarted node as caught up, before that node has connected again.
			proctest.Eventually(t, func() error { _, err := c.Do(i, "EXISTS", "n"); return err })
			count++
			c.Want(t, i, strconv.Itoa(count), "INCR", "n")
		}
	}
	logs := func(i int, text string) {
		t.Helper()
		proctest.Await(t, text, func() bool { return strings.Contains(c.Nodes[i].Log(), text) })
	}
	start(0, *legacy)
	start(1, current)
	start(2, current)
	writeEverywhere()
	logs(1, "using the legacy handshake with "+c.Addrs[0])
	start(0, *legacy, "--rejoin")
	logs(0, "copied ")
	proctest.Await(t, "the old node's snapshot", func() bool { got, _ := c.Do(0, "GET", "n"); return got == "3" })
	writeEverywhere()
	for i := range c.Addrs {
		start(i, current, "--set", "cluster-legacy-handshake=no")
		writeEverywhere()
	}
	// The old release cannot open the upgraded store.
	c.Nodes[0].Signal(syscall.SIGTERM)
	<-c.Nodes[0].Done
	if err := os.RemoveAll(c.Dir(0)); err != nil {
		t.Fatal(err)
	}
	start(0, *legacy)
	logs(1, "cluster-legacy-handshake is off")
}

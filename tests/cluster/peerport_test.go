package cluster

import (
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// Every node has a peer port of its own. The last one is added later, and the second one changes its port.
func TestPeerPorts(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	c := proctest.NewCluster(t, bin, 3)
	var list []string
	for _, addr := range c.Addrs {
		list = append(list, addr+"@"+proctest.FreePort(t))
	}
	start := func(i, nodes int, args ...string) {
		c.Start(t, i, append(args, "--cluster", strings.Join(list[:nodes], ","))...)
	}
	stop := func(i int) {
		c.Nodes[i].Signal(syscall.SIGTERM)
		<-c.Nodes[i].Done
	}
	tool := func(args ...string) error {
		return proctest.Command(bin, append([]string{"cluster", args[0], "--addr", c.Addrs[0]}, args[1:]...)...).Run()
	}
	count := 0
	checkAll := func() {
		t.Helper()
		c.AwaitWhole(t)
		for i := range c.Addrs {
			count++
			c.Want(t, i, strconv.Itoa(count), "INCR", "n")
			proctest.Await(t, "the peer ports in CLUSTER NODES", func() bool {
				nodes, _ := c.Do(i, "CLUSTER", "NODES")
				return !slices.ContainsFunc(list, func(addr string) bool { return !strings.Contains(nodes, " "+addr+" ") })
			})
		}
	}
	start(0, 2)
	start(1, 2)
	start(2, 3)
	proctest.Eventually(t, func() error { return tool("add", list[2]) })
	checkAll()

	for i := range c.Nodes {
		c.Nodes[i].Kill()
	}
	for i := range c.Nodes {
		start(i, 3)
	}
	checkAll()

	stop(1)
	list[1] = c.Addrs[1] + "@" + proctest.FreePort(t)
	start(1, 3)
	proctest.Await(t, "the refusal of a new peer port", func() bool { return strings.Contains(c.Nodes[1].Log(), "start once with --rejoin") })
	<-c.Nodes[1].Done
	start(1, 3, "--rejoin")
	checkAll()
	proctest.Eventually(t, func() error { return tool("failover", list[1]) })
	if leader := c.Leader(t); leader != 1 {
		t.Errorf("node %d leads, want node 1", leader)
	}
}

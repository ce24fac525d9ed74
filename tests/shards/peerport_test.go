package shards

import (
	"net"
	"strconv"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// Three machines with two replicated shards, and one more that joins. Each peer port is 4 above its client port, which is in the block of
// ports that proctest holds.
func TestClusterPort(t *testing.T) {
	t.Parallel()
	const secret = "cluster-secret=the-secret-of-the-port-test"
	const distance = 4
	bin := proctest.Build(t)
	peerPort := func(addr string) string {
		_, text, _ := net.SplitHostPort(addr)
		port, _ := strconv.Atoi(text)
		return strconv.Itoa(port + distance)
	}
	withPeerPorts := func(s *proctest.Shards) *proctest.Shards { // reserves them
		for i := range s.Addrs {
			s.Addrs[i] = "127.0.0.1:" + strconv.Itoa(proctest.FreeNodePorts(t, distance+s.Count))
		}
		return s
	}
	s := withPeerPorts(proctest.NewShards(t, bin, 2, 3, "--set", secret))
	added := withPeerPorts(proctest.NewShards(t, bin, 1, 1, "--set", secret, "--join", s.Addrs[0]))
	for range 2 {
		for _, machines := range []*proctest.Shards{s, added} {
			for i, addr := range machines.Addrs {
				machines.Start(t, i, "--set", "cluster-port="+peerPort(addr))
			}
		}
		s.AwaitWhole(t)
		added.AwaitWhole(t)
		c := proctest.DialWhenUp(t, added.Addrs[0])
		for _, addr := range []string{s.Addr(0, 0), s.Addr(1, 2), added.Addrs[0]} {
			c.AwaitMatch(" "+addr+"@"+peerPort(addr)+" ", "CLUSTER NODES")
		}
		s.DialShard(t, 1, 1).WantMatch(peerPort(s.Addr(1, 1)), "CONFIG GET cluster-port")
		c.AwaitMatch("OK", "ACL SETUSER u on") // through shard 0 to all others
		for _, p := range append(s.Nodes[:3:3], added.Nodes...) {
			topoTest{T: t}.stop(p)
		}
	}
	s.Start(t, 0)
	s.Nodes[0].AwaitExit(t, "start it with the old port")
	added.Start(t, 0)
	added.Nodes[0].AwaitExit(t, "start it with the old address")
}

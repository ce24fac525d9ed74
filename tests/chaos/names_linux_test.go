package chaos

// Nodes that have names, while DNS is slow, silent or outdated.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/netlab"
)

func nameOf(machine int) string { return fmt.Sprintf("node%d.test", machine) }

// resolve returns the answers for names that point to these machines.
func (r *run) resolve(at ...int) func(asker, name string) string {
	return func(_, name string) string {
		for i, machine := range at {
			if name == nameOf(i) {
				return r.lab.Host(machine)
			}
		}
		return ""
	}
}

// startNamed starts a machine that finds its own name in --cluster.
func (r *run) startNamed(args ...string) *node {
	n := r.newMachine(args...)
	n.args = append(n.args[:1], n.args[3:]...) // without --addr
	r.restart(n)
	return n
}

func (r *run) restart(n *node) {
	if err := n.run(); err != nil {
		r.t.Fatal(err)
	}
}

func namedRun(t *testing.T, args ...string) (*run, *netlab.DNS) {
	r := emptyRun(t)
	dns := r.lab.ServeDNS()
	dns.Answer(r.resolve(0, 1, 2))
	for range machines {
		r.startNamed(append([]string{"--cluster", "node0.test:6379,node1.test:6379,node2.test:6379"}, args...)...)
	}
	r.groups = [][]*node{r.nodes}
	r.wait("the cluster does not form", func() error { return whole(r.nodes) })
	return r, dns
}

// writesWithin fails unless a write through each of the nodes succeeds in time.
func (r *run) writesWithin(limit time.Duration, after string, nodes ...*node) {
	r.t.Helper()
	began := time.Now()
	for _, n := range nodes {
		r.wait("no write after "+after, func() error { _, err := n.ask("SET", "k", "v"); return err })
	}
	if took := time.Since(began); took > limit {
		r.fail("writes resume %v after %s, want at most %v", took, after, limit)
	}
}

func TestBadDNS(t *testing.T) {
	if !inLab(t) {
		return
	}
	r, dns := namedRun(t)
	_, follower := r.roles()
	dns.Answer(func(_, _ string) string { return netlab.Silence })
	rest(t.Context(), time.Second)
	clients, _ := r.storm(follower, 50)
	closeAll(clients)

	dns.Answer(r.resolve(0, 1, 2))
	dns.DeadFirstServer(true)
	follower.stop()
	r.restart(follower)
	r.wait("the restarted node does not serve", func() error { _, err := follower.ask("SET", "k", "v"); return err })
	r.withoutElection("a dead name server", func() {
		for c, end := r.connect(follower, time.Minute), time.Now().Add(6*time.Second); time.Now().Before(end); {
			if _, err := c.Do("INCR", "n"); err != nil {
				r.fail("a client of the restarted node: %v", err)
			}
			rest(t.Context(), 50*time.Millisecond)
		}
	})
	dns.DeadFirstServer(false)
}

// One node's resolver keeps the old address of another, and the third node stops.
func TestOutdatedAddress(t *testing.T) {
	if !inLab(t) {
		return
	}
	r, dns := namedRun(t)
	leader, moved := r.roles()
	stale := r.nodes[machines-leader.index-moved.index]
	old, now := r.lab.Host(moved.index), r.lab.Host(10)
	dns.Answer(func(asker, name string) string {
		if name == nameOf(moved.index) && asker != r.lab.Host(stale.index) {
			return now
		}
		return r.resolve(0, 1, 2)(asker, name)
	})
	moved.stop()
	r.lab.Run(moved.index, "ip addr del %s/24 dev eth0", old)
	r.lab.Run(moved.index, "ip addr add %s/24 dev eth0", now)
	moved.addr = now + ":6379"
	r.restart(moved)
	r.wait("the node does not return", func() error { return whole(r.nodes) })
	leader.kill()
	r.writesWithin(*recovery, "the end of the leader", stale, moved)
}

func TestSwappedAddresses(t *testing.T) { swapAddresses(t) }

func TestSwappedAddressesOfShards(t *testing.T) { swapAddresses(t, "--shards=1") }

// swapAddresses restarts every directory on the next machine. DNS learns of it later.
func swapAddresses(t *testing.T, args ...string) {
	if !inLab(t) {
		return
	}
	r, dns := namedRun(t, args...)
	r.must(r.nodes[0], "SET", "before", "kept")
	for _, n := range r.nodes {
		n.kill()
	}
	first := r.nodes[0].args
	r.nodes[0].args, r.nodes[2].args, r.nodes[1].args = r.nodes[2].args, r.nodes[1].args, first
	for _, n := range r.nodes {
		r.restart(n)
	}
	r.wait("no call is misdirected", func() error { return errorIf(!strings.Contains(r.nodes[0].log.String(), "which is the node")) })
	dns.Answer(r.resolve(1, 2, 0))
	r.writesWithin(*recovery, "DNS has the new addresses", r.nodes...)
	if got := r.must(r.nodes[0], "GET", "before"); got != "kept" {
		t.Errorf("GET = %q after the swap", got)
	}
}

// A machine of one cluster is gone, and another cluster with the same secret is started at its address.
func TestInheritedAddress(t *testing.T) {
	if !inLab(t, "-shards=1") {
		return
	}
	r := emptyRun(t)
	r.lab.ServeDNS().Answer(r.resolve(0, 1, 1))
	announce := func(i int) []string { return []string{"--shards=1", "--set", "cluster-announce-ip=" + nameOf(i)} }
	first := r.addMachine(announce(0)...)
	heir := r.addMachine(append(announce(1), "--join", nameOf(0)+":6379")...)
	r.groups = [][]*node{{first}, {heir}}
	r.wait("the second shard does not join", func() error { _, err := heir.ask("DBSIZE"); return err })
	heir.kill()
	heir.wipe(t)
	heir.args = append(heir.args[:len(heir.args)-5], announce(2)...)
	r.restart(heir)
	r.wait("the other cluster does not start", func() error { _, err := heir.ask("SET", "k", "v"); return err })
	rest(t.Context(), 2*time.Second)
	r.must(heir, "GET", "k")
	if out, ok := status(heir); !ok {
		t.Errorf("cluster status --check:\n%s", out)
	}
}

package console

// The consoles of a Raft group and of shards, while nodes fail and the network is partitioned.

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

func TestGroupHealth(t *testing.T) {
	t.Parallel()
	browser, bin := newBrowser(t), proctest.Build(t)
	for _, mode := range []string{"auto", "standalone", "sentinel", "cluster"} {
		t.Run(mode, func(t *testing.T) { testGroupInMode(t, browser, bin, mode) })
	}
	t.Run("Partition", func(t *testing.T) { testNodePartition(t, browser, bin) })
	t.Run("Shards", func(t *testing.T) { testDownShard(t, browser, bin) })
}

// consoles has a free port for the console of each node.
type consoles []string

func newConsoles(t *testing.T) consoles {
	return consoles{proctest.FreePort(t), proctest.FreePort(t), proctest.FreePort(t)}
}

func (c consoles) open(t *testing.T, browser context.Context, node int, view string) *tab {
	p := newTab(t, browser)
	p.open("http://127.0.0.1:" + c[node] + "/console/#/" + view)
	return p
}

// nodeRow waits until the Cluster view has a row for a node that matches a regular expression of JavaScript.
func (p *tab) nodeRow(addr, pattern string) {
	p.t.Helper()
	p.awaits(`[...document.querySelectorAll('tbody tr')].some(r => r.innerText.startsWith('` + addr + `') && /` + pattern +
		`/.test(r.innerText))`)
}

func testGroupInMode(t *testing.T, browser context.Context, bin, mode string) {
	c, ports := proctest.NewCluster(t, bin, 3), newConsoles(t)
	for i := range ports {
		c.Start(t, i, "--set", "http-port="+ports[i])
	}
	c.AwaitWhole(t)
	leader := c.Leader(t)
	follower, victim := (leader+1)%3, (leader+2)%3
	c.Want(t, leader, "l", "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('pay', function() error('no') end)")
	c.Want(t, leader, "OK", "CONFIG", "SET", "cluster-client-mode", mode) // the test's own helpers need the mode auto
	keepWriting(t, c.Addrs[leader])

	f := ports.open(t, browser, follower, "functions/pay")
	f.sees("This node is a follower", c.Addrs[leader], "error('no')")
	f.settled()
	f.showsNo("Record failures")
	f.showsNo("Profile lines")
	l := ports.open(t, browser, leader, "functions/pay")
	l.click("Record failures")
	l.sees("Stop recording", "Profile lines")
	l.showsNo("This node is a follower")
	l.awaits(`import('./api.js').then(api => api.command('MSET', 'a', 1, 'b', 2))`) // of two slots

	l.press("gc")
	l.nodeRow(c.Addrs[victim], `\t\d+\t[\d.]+ s\t[\d.]+ s ago\tMake leader`)
	l.press("gn")
	f.press("gn")
	c.Nodes[victim].Kill()
	for _, p := range []*tab{l, f} {
		p.sees("Unreachable: "+c.Addrs[victim], "2 of 3 voters are up")
		p.showsNo(healthy)
	}
	l.awaits(`/lag\n[1-9]/.test(` + chart("Follower lag") + `)`)
	l.press("gc")
	l.nodeRow(c.Addrs[victim], `unreachable.*\t[1-9][\d,]*\t[1-9][\d.]* s\t[1-9][\d.]* s ago\t?$`)

	f.press("gc")
	f.nodeRow(c.Addrs[victim], `unreachable.*\t[1-9][\d.]* s ago`)
	f.click("Make leader …")
	f.click("Make leader")
	f.sees(c.Addrs[follower] + " is the leader. The transfer took")
	f.sees("has been the leader since")
	f.nodeRow(c.Addrs[victim], `unreachable.*s\t–\t`) // a new leader does not know what a silent node has
}

// testNodePartition cuts every link between three nodes. They know each other by an address at which a proxy listens.
func testNodePartition(t *testing.T, browser context.Context, bin string) {
	c, ports := proctest.NewCluster(t, bin, 3), newConsoles(t)
	forward := func(port int) *tcpproxy.Proxy {
		listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.2:", port))
		if err != nil {
			t.Fatal(err)
		}
		return tcpproxy.Start(t, fmt.Sprint("127.0.0.1:", port), tcpproxy.Options{Listener: listener})
	}
	own := slices.Clone(c.Addrs)
	var proxies []*tcpproxy.Proxy
	for i, addr := range own {
		port := int(netip.MustParseAddrPort(addr).Port())
		c.Addrs[i], proxies = forward(port).Addr, append(proxies, forward(port+cluster.PeerOffset))
	}
	for i, addr := range own {
		var err error
		c.Nodes[i], err = proctest.RunAt(bin, addr, "--cluster", strings.Join(c.Addrs, ","), "--dir", c.Dir(i), "--set", "sentinel-port=0",
			"--set", "cluster-election-timeout=2000", "--set", "http-port="+ports[i])
		if err != nil {
			t.Fatal(err)
		}
	}
	c.AwaitWhole(t)
	leader := c.Leader(t)
	keepWriting(t, c.Addrs[leader])
	tabs := []*tab{ports.open(t, browser, leader, "now"), ports.open(t, browser, (leader+1)%3, "now")}
	for _, p := range tabs {
		p.sees("er · ") // leader or follower
	}
	for _, proxy := range proxies {
		proxy.Pause()
	}
	for _, p := range tabs {
		p.sees("No quorum: this node reaches 1 of 3 voters", "This node has no contact with a leader")
		p.showsNo(healthy)
		p.press("gc")
		p.sees("No leader", "unreachable")
		p.showsNo("Make leader")
		p.press("gn")
	}
	for _, proxy := range proxies {
		proxy.Resume()
	}
	for _, p := range tabs {
		p.awaits(`import('./live.js').then(live => live.latest()?.findings.every(f => f.view !== 'cluster'))`)
		p.showsNo("No quorum")
	}
}

// testDownShard suspends a shard, which its supervisor would restart at once after a kill.
func testDownShard(t *testing.T, browser context.Context, bin string) {
	port := proctest.FreePorts(t, 2)
	s := proctest.StartShards(t, bin, 2, 1, "--in-memory", "--set", "http-port="+port)
	keepWriting(t, s.Addr(0, 0))
	p := newTab(t, browser)
	p.open("http://127.0.0.1:" + port + "/console/")
	p.sees(healthy)
	pid := int(s.DialShard(t, 1, 0).Number("process_id"))
	if err := proctest.Suspend(pid); err != nil {
		t.Fatal(err)
	}
	resume := func() { syscall.Kill(pid, syscall.SIGCONT) }
	defer resume()
	p.sees("Down or unreachable: shard 1")
	p.showsNo(healthy)
	p.press("gc")
	p.sees(s.Addr(1, 0) + " unreachable")
	resume()
	p.press("gn")
	p.sees(healthy)
}

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/testwait"
)

// sentinelAddr is where node i answers questions to a Sentinel.
func (c *fakeCluster) sentinelAddr(i int) string {
	return fmt.Sprintf("127.0.0.1:%d", c.nodes[i].port+sentinelOffset)
}

func TestSentinel(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) { o.Config["requirepass"] = "secret" })
	w := newWire(t, dialNet(t, c.sentinelAddr(1)))
	for line, want := range map[string]string{
		"PING":                                 "PONG",
		"SENTINEL get-master-addr-by-name any": `["127.0.0.1" "PORT0"]`,
		"SENTINEL ckquorum any":                "OK 3 usable Sentinels. Quorum and failover authorization can be reached",
		"SENTINEL":                             "-ERR wrong number of arguments for 'sentinel' command",
		"SENTINEL bogus":                       "-ERR unknown subcommand 'bogus'. Try SENTINEL HELP.",
		"GET k":                                "-ERR unknown command 'GET', with args beginning with: 'k' ",
		"CLIENT TRIGGERS OFF":                  "-ERR unknown subcommand 'TRIGGERS'. Try CLIENT HELP.",
		"PUBLISH a b":                          "-ERR unknown command 'PUBLISH', with args beginning with: 'a' 'b' ",
		"ROLE":                                 `["sentinel" ["any"]]`,
		"AUTH wrong":                           "-WRONGPASS invalid username-password pair or user is disabled.",
		"AUTH secret":                          "OK",
	} {
		if line == "ROLE" {
			w.do("SENTINEL master any")
		}
		if got := c.names(w.do(line)); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
	w.do("SUBSCRIBE +switch-master")
	c.elect(2)
	if got := c.names(w.read()); got != `["message" "+switch-master" "any 127.0.0.1 PORT0 127.0.0.1 PORT2"]` {
		t.Error(got)
	}
}

func TestSentinelNamesOfOtherClients(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	dial := func() *wire { return newWire(t, dialNet(t, c.sentinelAddr(1))) }
	other, events := dial(), dial()
	flood := func(w func() *wire) {
		for i := range 120 {
			w().do(fmt.Sprint("SENTINEL get-master-addr-by-name other", i))
		}
	}
	flood(func() *wire { return other })
	dial().do("SENTINEL get-master-addr-by-name app")
	events.do("SUBSCRIBE +switch-master")
	events.do("SUBSCRIBE +slave") // which follows the last +switch-master
	flood(dial)
	other.sendArgs([]byte("SENTINEL"), []byte("get-master-addr-by-name"), []byte("app 127.0.0.1 1 127.0.0.1 2"))
	other.read()
	for _, line := range []string{"SENTINEL masters", "ROLE", "INFO"} {
		if got := dial().do(line); !strings.Contains(got, "mymaster") || strings.Contains(got, "other1") || strings.Contains(got, "app") {
			t.Errorf("%s = %s, want only the configured name", line, got)
		}
	}
	c.elect(2)
	heard := map[string]int{}
	for got := events.read(); strings.Contains(got, "+switch-master"); got = events.read() {
		name, rest, _ := strings.Cut(strings.TrimPrefix(c.names(got), `["message" "+switch-master" "`), " ")
		if heard[name]++; rest != `127.0.0.1 PORT0 127.0.0.1 PORT2"]` {
			t.Errorf("got %s, want one name and the two leaders", got)
		}
	}
	if heard["app"] != 1 || heard["mymaster"] != 1 || len(heard) > 34 {
		t.Errorf("the subscriber heard %v, want app and mymaster once, and few others", heard)
	}
}

func TestSentinelNamesOfOtherAddresses(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	nc, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).Dial("tcp", c.sentinelAddr(1))
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		t.Skip("not applicable: this system has only one loopback address")
	} else if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	newWire(t, nc).do("SENTINEL get-master-addr-by-name other")
	events := newWire(t, dialNet(t, c.sentinelAddr(1)))
	events.do("SUBSCRIBE +switch-master")
	c.elect(2)
	if got, want := c.names(events.read()), `["message" "+switch-master" "mymaster 127.0.0.1 PORT0 127.0.0.1 PORT2"]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSentinelBoundsSubscriptions(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	for _, command := range []string{"SUBSCRIBE", "PSUBSCRIBE", "CLIENT TRACKING ON BCAST PREFIX"} {
		w, accepted := newWire(t, dialNet(t, c.sentinelAddr(1))), 0
		for accepted < 200 && w.do(fmt.Sprintf("%s +failover-state-%03d", command, accepted)) != "-"+errSentinelNames.Error() {
			accepted++
		}
		if accepted < 64 || accepted > 100 {
			t.Errorf("%s accepted %d names, want 64 to 100", command, accepted)
		}
	}
}

// TestFailoverClient: go-redis with the settings for Sentinel follows the lead from node to node.
func TestFailoverClient(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	r := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "main", SentinelAddrs: []string{c.sentinelAddr(0), c.sentinelAddr(1)}, MaxRetries: 20})
	defer r.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for i := range 3 {
		if err := r.Set(ctx, "k", i, 0).Err(); err != nil {
			t.Fatal(err)
		}
		if got, err := r.Get(ctx, "k").Int(); got != i || err != nil {
			t.Fatal(got, err)
		}
		c.elect((i + 1) % 3)
	}
}

// redis-py searches SENTINEL MASTERS for its name, whichever names other clients have asked for.
func TestSentinelListsConfiguredNames(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) { o.Config["sentinel-master-names"] = "prod cache" })
	w := newWire(t, dialNet(t, c.sentinelAddr(1)))
	for _, other := range []string{"other", "prod"} {
		w.do("SENTINEL get-master-addr-by-name " + other)
		got := c.names(w.do("SENTINEL masters"))
		for _, name := range []string{"prod", "cache", other} {
			if strings.Count(got, `"name" "`+name+`" "ip" "127.0.0.1" "port" "PORT0"`) != 1 {
				t.Errorf("%s is not listed once: %s", name, got)
			}
		}
	}
}

func TestSentinelConnectionCommands(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) { o.Config["requirepass"] = "secret" })
	data := newWire(t, dialNet(t, fmt.Sprintf("127.0.0.1:%d", c.nodes[0].port)))
	data.do("AUTH secret")
	data.do("CLIENT SETNAME on-data-port")
	data.do("ACL SETUSER narrow on >pw +client|tracking +acl|whoami")
	id := data.do("CLIENT ID")
	w, other := newWire(t, dialNet(t, c.sentinelAddr(0))), newWire(t, dialNet(t, c.sentinelAddr(0)))
	other.do("CLIENT SETNAME on-sentinel-port")
	for _, step := range [][2]string{ // a command, and a part of its reply
		{"HELLO 2", `"mode" "sentinel" "modules" []`},
		{"CLIENT TRACKING ON OPTIN", "OK"},
		{"CLIENT CACHING YES", "OK"},
		{"CLIENT TRACKINGINFO", `["on" "optin" "caching-yes"]`},
		{"CLIENT GETREDIR", "0"},
		{"CLIENT INFO", "cmd=client|info"},
		{"CLIENT TRACKING OFF", "OK"},
		{"CLIENT TRACKING ON REDIRECT " + id, "does not exist"},
		{"COMMAND COUNT", "14"},
		{"COMMAND INFO sentinel", `"sentinel|masters"`},
		{"COMMAND GETKEYS GET k", "-ERR Invalid command specified"},
		{"ACL WHOAMI", `"default"`},
		{"CLIENT LIST", "-NOAUTH"},
		{"CLIENT KILL TYPE normal", "-NOAUTH"},

		{"AUTH narrow pw", "OK"},
		{"ACL WHOAMI", `"narrow"`},
		{"CLIENT TRACKING ON", "OK"},
		{"CLIENT TRACKING OFF", "OK"},
		{"CLIENT LIST", "-NOPERM User narrow has no permissions to run the 'client|list' command"},
		{"COMMAND COUNT", "-NOPERM"},
		{"SENTINEL ckquorum any", "OK 3 usable"},

		{"AUTH default secret", "OK"},
		{"CLIENT NO-EVICT ON", "OK"},
		{"CLIENT LIST", "name=on-sentinel-port"},
		{"CLIENT KILL ID " + id, "0"},
		{"CLIENT KILL TYPE normal", "1"},
		{"CLIENT PAUSE 100000", "not supported on the Sentinel port"},
		{"ACL SETUSER narrow +@all", "-ERR unknown subcommand"},
		{"SET k v", "-ERR unknown command"},
		{"HELLO 3", "sentinel"},
		{"CLIENT TRACKING ON BCAST", "OK"},
	} {
		if got := w.do(step[0]); !strings.Contains(got, step[1]) || strings.Contains(got, "on-data-port") {
			t.Errorf("%s: got %s, want %s", step[0], got, step[1])
		}
	}
	for _, line := range []string{"SET private v", "FLUSHALL"} {
		if got := data.do(line); got != "OK" {
			t.Errorf("%s on the data port: got %s, want OK", line, got)
		}
		if got := w.do("PING"); got != "PONG" {
			t.Errorf("after %s, the Sentinel port sent %s", line, got)
		}
	}
}

func TestSplitClosesSentinelClients(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := newWire(t, dialNet(t, c.sentinelAddr(1)))
	w.do("SUBSCRIBE +switch-master")
	c.mu.Lock()
	s := c.nodes[1].server
	c.mu.Unlock()
	s.Do(s.closeSentinel)
	if got, err := w.next(); !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("after the split: got %q, %v; want a closed connection", got, err)
	}
}

func TestSentinelAdminCommands(t *testing.T) {
	for _, mode := range []string{"auto", "sentinel"} {
		c := newFakeCluster(t, 3, func(o *Options) { o.Config["requirepass"], o.Config["cluster-client-mode"] = "secret", mode })
		admin := c.dial(0)
		admin.expect("AUTH secret", "OK")
		admin.expect("ACL SETUSER narrow on >pw +@all -cluster|failover", "OK")
		admin.expect("ACL SETUSER oncall on >pw +cluster|failover", "OK")
		for node := range 2 { // the leader, and a follower
			c.elect(0)
			w := newWire(t, dialNet(t, c.sentinelAddr(node)))
			testwait.For(t, "the users and the leader", func() bool {
				return strings.Contains(c.names(w.do("SENTINEL get-primary-addr-by-name any")), "PORT0") &&
					newWire(t, dialNet(t, c.sentinelAddr(node))).do("AUTH oncall pw") == "OK"
			})
			c.nodes[0].server.await(t, "the leader", func() bool { return c.nodes[0].server.member.leads })
			for _, step := range [][2]string{ // a command, and a part of its reply
				{"SENTINEL HELP", "FAILOVER <master-name>"},
				{"SENTINEL CONFIG GET Announce-P* loglevel", `["announce-port" "0" "loglevel" "notice"]`},
				{"SENTINEL CONFIG SET loglevel debug", "-ERR SENTINEL CONFIG SET is not supported"},
				{"SENTINEL FAILOVER any", "-NOAUTH"},
				{"AUTH narrow pw", "OK"},
				{"SENTINEL FAILOVER any", "-NOPERM User narrow has no permissions to run the 'cluster|failover' command"},
				{"AUTH oncall pw", "OK"},
				{"SENTINEL FAILOVER any bogus", "-ERR syntax error"},
				{"SENTINEL FAILOVER typo", "-ERR No such master with that name"},
				{"SENTINEL PRIMARY any", `"port" "PORT0"`},
				{"SENTINEL FAILOVER any", "OK"},
			} {
				if got := c.names(w.do(step[0])); !strings.Contains(got, step[1]) {
					t.Fatalf("mode %s, node %d: %s = %s, want %s", mode, node, step[0], got, step[1])
				}
			}
			if c.nodes[0].View().Leader == c.nodes[0].id {
				t.Fatalf("mode %s, node %d: the leader is the same after SENTINEL FAILOVER", mode, node)
			}
		}
	}
}

func TestSentinelShowsWhoIsDown(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w, events := newWire(t, dialNet(t, c.sentinelAddr(0))), newWire(t, dialNet(t, c.sentinelAddr(0)))
	events.do("PSUBSCRIBE ?sdown")
	for _, step := range []struct {
		channel string
		down    int
	}{{"+sdown", 1}, {"-sdown", 0}} {
		c.cut(2, step.down == 1)
		want := `"` + step.channel + `" "slave ADDR2 127.0.0.1 PORT2 @ mymaster 127.0.0.1 PORT0"`
		if got := c.names(events.read()); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
		events.read() // of its Sentinel
		if got := w.do("SENTINEL replicas mymaster"); strings.Count(got, "s-down-time") != step.down {
			t.Errorf("after %s: got %s, want %d with s-down-time", step.channel, got, step.down)
		}
	}
}

package server

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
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
		"CLIENT LIST":                          "-ERR unknown subcommand 'LIST'. Try CLIENT HELP.",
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

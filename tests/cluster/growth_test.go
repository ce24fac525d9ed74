package cluster

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
)

// TestGrowth measures the CPU time of defining many objects of each kind: on the leader, on a follower, and when that
// follower restarts. Ten times the objects should take at most ten times as long.
func TestGrowth(t *testing.T) {
	if !*measure {
		t.Skip("a measurement: make bench-growth")
	}
	bin := proctest.Build(t)
	for _, kind := range [][]string{
		{"libraries", "FUNCTION", "LOAD", "#!lua name=l$\nredis.register_function('f$', function() end)"},
		{"commands", "FUNCTION", "LOAD", "#!lua name=l$\nredis.register_command{name='c.$', callback=function() end}"},
		{"scripts", "SCRIPT", "LOAD", "return $"},
		{"users", "ACL", "SETUSER", "u$", "on", ">pw", "~$:*", "+@read"},
		{"channels", "SUBSCRIBE", "c$"},
		{"patterns", "PSUBSCRIBE", "c$:*"},
		{"watches", "WATCH", "k$"},
	} {
		for _, n := range []int{2_000, 20_000} {
			t.Run(kind[0], func(t *testing.T) { grow(t, proctest.StartCluster(t, bin, 3), n, kind[1:]) })
		}
	}
}

func grow(t *testing.T, c *proctest.Cluster, n int, template []string) {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	cpu := func(node int) (seconds float64) {
		info, err := c.Do(node, "INFO", "cpu")
		must(err)
		for _, m := range regexp.MustCompile(`used_cpu_(?:sys|user):([\d.]+)`).FindAllStringSubmatch(info, -1) {
			s, _ := strconv.ParseFloat(m[1], 64)
			seconds += s
		}
		return seconds
	}
	leader := c.Leader(t)
	follower := (leader + 1) % 3
	conn, err := respclient.Dial(t.Context(), c.Addrs[leader])
	must(err)
	defer conn.Close()
	onLeader, onFollower := cpu(leader), cpu(follower)
	const pipeline = 100
	for i := 0; i < n; i += pipeline {
		for k := range pipeline {
			conn.Send(strings.Split(strings.ReplaceAll(strings.Join(template, "|"), "$", strconv.Itoa(i+k)), "|")...)
		}
		must(conn.Flush())
		for range pipeline {
			_, err := conn.Receive()
			must(err)
		}
	}
	c.AwaitWhole(t)
	onLeader, onFollower = cpu(leader)-onLeader, cpu(follower)-onFollower
	c.Nodes[follower].Kill()
	c.Start(t, follower)
	must(c.Nodes[follower].Ready(time.Minute))
	_, err = c.Do(follower, "DBSIZE") // waits until the node has caught up
	must(err)
	t.Logf("%6d: leader %.2f s, follower %.2f s, restart %.2f s", n, onLeader, onFollower, cpu(follower))
}

package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/zonetest"
)

// The first use of each feature that has needed a new store format works while a node is down.
func TestNewClusterToleratesAFailure(t *testing.T) {
	bin := proctest.Build(t)
	for name, fail := range map[string]func(*testing.T, *proctest.Cluster){
		"follower": func(t *testing.T, c *proctest.Cluster) {
			leader := c.Leader(t)
			follower := (leader + 1) % 3
			c.Nodes[follower].Kill()
			proctest.Await(t, "the leader to miss the follower", func() bool {
				info, _ := c.Do(leader, "INFO", "replication")
				return strings.Contains(info, c.Addrs[follower]+" is silent")
			})
		},
		"leader, and a restart of the others": func(t *testing.T, c *proctest.Cluster) {
			leader := c.Leader(t)
			for _, node := range c.Nodes {
				node.Kill()
			}
			c.Start(t, (leader+1)%3)
			c.Start(t, (leader+2)%3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := proctest.StartCluster(t, bin, 3)
			fail(t, c)
			leader := c.Leader(t)
			for _, call := range [][]string{
				{"FCALL", "seq_block@id", "1", "ids", "1"},
				{"JSON.SET", "json", "$", "{}"},
				{"BF.ADD", "filter", "a"},
				{"TS.ADD", "series", "1", "1"},
				{"FT.CREATE", "index", "FILTER", "@age>16", "SCHEMA", "age", "NUMERIC"},
				{"FUNCTION", "LOAD", "#!lua name=lib\nlocal t = redis.register_timer{name = 't', callback = function() end}\n" +
					"redis.register_function('f', function() return t.after('k', 1e6) end)"},
				{"FCALL", "f", "0"},
				{"TZDATA", "LOAD", zonetest.Packed("2999a", map[string]time.Duration{"Asia/Tokyo": 10 * time.Hour})},
			} {
				if _, err := c.Do(leader, call...); err != nil {
					t.Errorf("%s: %.200v", call[0], err)
				}
			}
		})
	}
}

package cluster

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// A subscriber that does not read loses its connection to the follower, whichever node's limit it has reached.
func TestStalledSubscriberOfAFollower(t *testing.T) {
	for _, tt := range []struct {
		name, leaderLimit, followerLimit string
	}{
		{"output limit of the leader", "pubsub 2mb 0 0", "0"},
		{"maxmemory-clients of the follower", "pubsub 0 0 0", "200kb"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := proctest.StartCluster(t, proctest.Build(t), 3)
			i := (c.Leader(t) + 1) % 3
			c.Nodes[i].Kill()
			c.Start(t, i, "--set", "maxmemory-clients="+tt.followerLimit)
			c.AwaitWhole(t)
			leader, follower, subscriber, healthy := c.DialLeader(t), c.Dial(t, i), c.Dial(t, i), c.Dial(t, i)
			leader.Want("OK", "CONFIG SET client-output-buffer-limit", tt.leaderLimit)
			subscriber.Do("SUBSCRIBE c")
			healthy.Want("OK", "SET k v")
			message := strings.Repeat("x", 64<<10)
			for range 500 { // more than the kernel's buffers take
				leader.Do("PUBLISH c", message)
			}
			proctest.Await(t, "the follower to close the subscriber", func() bool { return follower.Info("relayed_clients") == "1" })
			healthy.Want("v", "GET k")
		})
	}
}

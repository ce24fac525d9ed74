package cluster

import (
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
)

func TestCallIDSurvivesFailoverAndRestart(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3)
	leader := c.Leader(t)
	do := func(args ...string) (got string) {
		proctest.Await(t, "a reply through another node", func() bool {
			var err error
			got, err = c.Do((leader+1)%3, args...)
			return err == nil
		})
		return got
	}
	incr := do("SCRIPT", "LOAD", "return redis.call('INCR', 'n')")
	publish := do("SCRIPT", "LOAD", "redis.call('PUBLISH', 'news', 'x') return redis.call('TIME')[2]")
	var published string
	proctest.Await(t, "a message that reaches other nodes", func() bool {
		published = do("EVALSHA", publish+"@p", "0")
		return published == do("EVALSHA", publish+"@p", "0")
	})
	expect := func(id, want string) {
		t.Helper()
		if got := do("EVALSHA", incr+"@"+id, "0"); got != want {
			t.Fatalf("id %s: got %s, want %s", id, got, want)
		}
	}
	expect("a", "1")
	c.Nodes[leader].Kill()
	expect("a", "1")
	expect("b", "2")
	for _, node := range c.Nodes {
		node.Kill()
	}
	for i := range c.Nodes {
		c.Start(t, i)
	}
	expect("a", "1")
	expect("b", "2")
	if do("EVALSHA", publish+"@p", "0") != published {
		t.Error("a message for other nodes' subscribers was published twice")
	}
}

package replica

import (
	"strings"
	"testing"
)

func TestMembersBeforeFormat10AreRefused(t *testing.T) {
	c := newTestCluster(t, 3)
	for _, n := range c.nodes {
		n.format = 9
	}
	var log string
	for range 10 * electionTicks {
		c.pass(1)
		for _, n := range c.nodes {
			if log += strings.Join(n.lines, "\n"); n.offersLead() {
				t.Fatalf("node %d may serve with followers of format 9", n.id)
			}
			n.lines = nil
		}
	}
	if !strings.Contains(log, "a rolling upgrade starts from 0.7.0") {
		t.Errorf("the log lacks the refusal: %s", log)
	}

	for _, n := range c.nodes {
		n.format = 10
	}
	leader := c.elect()
	if c.pass(2 * heartbeatTicks); !leader.offersLead() || leader.commonFormat() != 10 {
		t.Errorf("with followers of format 10: may serve = %v, common format = %d", leader.offersLead(), leader.commonFormat())
	}
}

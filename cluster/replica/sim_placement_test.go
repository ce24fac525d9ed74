package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testseed"
)

func settledCluster(t *testing.T, seed uint64) (*world, *simCluster) {
	w := newWorld(plan{seed: seed, healthy: true})
	c := newSimCluster(w)
	for range 200 {
		if w.runFor(100 * time.Millisecond); c.leader() != nil && !c.changing(nil) {
			return w, c
		}
	}
	t.Fatalf("seed %d: the cluster does not form", seed)
	return nil, nil
}

func (c *simCluster) anyFollower() *machine {
	return c.machines[(c.leader().m.number+1)%len(c.machines)]
}

// A preferred node that keeps failing gets leadership less and less often, and the others elect a leader although all have priority 0.
func TestSimulatePriorities(t *testing.T) {
	withoutChance(t)
	for seed := range testseed.Range(uint64(3)) {
		w, c := settledCluster(t, seed)
		c.quiet = true
		preferred := c.anyFollower()
		for _, m := range c.machines {
			m.process.core.placement.priority = 0
		}
		preferred.process.core.placement.priority = 1
		var waits []time.Duration
		for range 3 {
			wait := time.Duration(0)
			for ; c.leader() != preferred.process && wait < time.Minute; wait += time.Second {
				w.runFor(time.Second)
			}
			waits = append(waits, wait)
			preferred.stop(3*time.Second, false)
			w.runFor(2900 * time.Millisecond)
			if !slices.ContainsFunc(c.machines, func(m *machine) bool { return m != preferred && m.process.core.leads() }) {
				t.Fatalf("seed %d: the nodes with priority 0 have elected no leader", seed)
			}
			w.runFor(300 * time.Millisecond) // the former leader resumes, and steps down
		}
		if waits[0] > 5*time.Second || waits[1] < 6*time.Second || waits[2] < 16*time.Second || waits[2] > 25*time.Second {
			t.Errorf("seed %d: the preferred node became the leader after %v", seed, waits)
		}
		if c.finish(); len(w.failed) > 0 {
			t.Errorf("seed %d: %s", seed, w.failed[0])
		}
	}
}

func TestSimulateRequestedTransferLasts(t *testing.T) {
	withoutChance(t)
	w, c := settledCluster(t, 1)
	c.quiet = true
	worst := c.anyFollower().process
	for _, m := range c.machines {
		m.process.core.placement.priority = 1
	}
	worst.core.placement.priority = 2
	w.runFor(5 * time.Second)
	old := c.leader()
	old.run(func() { old.core.transfer(worst.core.id, func(error) {}) })
	if w.runFor(30 * time.Second); c.leader() != worst {
		t.Error("leadership has moved on at once")
	}
}

func TestSimulateGivingUpTheVote(t *testing.T) {
	withoutChance(t)
	w, c := settledCluster(t, 2)
	node := c.leader().core
	node.placement.noVote = true
	if w.runFor(10 * time.Second); c.leader().core.members.votes(node.id) || node.applied+100 < c.leader().core.commit {
		t.Errorf("the node still votes, or does not follow%s", c.describe())
	}
	node.placement.noVote = false
	if c.finish(); len(w.failed) > 0 {
		t.Error(w.failed[0])
	}
}

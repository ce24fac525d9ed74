package replica

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/cluster"
)

// A large batch goes out in parts, a few at a time, and nothing gets between them. It is applied whole, or not at all.
func TestLargeBatch(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	n.lead.batch.size = 100
	before, _ := n.log.LastIndex()
	others := func(cut bool) {
		for _, o := range c.nodes {
			o.cut = cut && o != n
		}
	}

	others(true)
	n.turn(1, strings.Repeat("a", 2000))
	c.run()
	if last, _ := n.log.LastIndex(); last != before+maxInFlight {
		t.Errorf("%d parts are on their way, want %d", last-before, maxInFlight)
	}
	n.turn(2, "b")
	var refused error
	n.changeCluster(cluster.Change{Remove: n.id%3 + 1}, func(err error) { refused = err })
	c.run()
	if !errors.Is(refused, errChanging) {
		t.Errorf("a change of the members between the parts: %v", refused)
	}
	others(false)
	c.pass(heartbeatTicks)
	if n.lead.durable != 2 || n.large.left() || !n.drained() {
		t.Errorf("turn %d is durable, want 2", n.lead.durable)
	}
	for _, o := range c.nodes {
		if len(o.rows) != 2 || len(o.rows[0]) < 2000 {
			t.Errorf("node %d has %d batches, want 2", o.id, len(o.rows))
		}
	}

	n.turn(3, strings.Repeat("c", 2000))
	w := n.ready() // with the first part
	n.appends = append(n.appends, w.appends...)
	for _, m := range w.messages {
		c.node(m.GetTo()).step(c.now, m)
	}
	n.cut = true
	next := c.elect()
	next.turn(1, "d")
	c.run()
	n.cut = false
	c.pass(2 * electionTicks)
	for _, o := range c.nodes {
		if len(o.rows) != 3 || len(o.rows[2]) > 50 || !strings.HasSuffix(string(o.rows[2]), "d") {
			t.Errorf("node %d has %d batches, want 3, and the newest without the parts of a lost one", o.id, len(o.rows))
		}
	}
}

// The library refuses proposals while the lead is being given away. A large batch that waits for that is not durable, and reads that
// came after it wait, too. If the lead is lost then, so is the batch.
func TestLargeBatchWaits(t *testing.T) {
	c := newTestCluster(t, 3)
	n := c.elect()
	n.lead.batch.size = 100
	to := c.node(n.id%3 + 1)
	to.cut = true
	n.raw.TransferLeader(to.id)
	n.turn(1, strings.Repeat("a", 2000))
	c.run()
	n.begin()
	n.commitTurn(c.now, 2, 0)
	c.run()
	if n.lead.durable != 0 || !n.large.left() {
		t.Errorf("turn %d is durable, but no entry has the batch", n.lead.durable)
	}
	n.step(c.now, &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &to.id, To: &n.id, Term: new(n.term + 1)})
	c.run()
	if clean, _ := n.stepDown(); clean {
		t.Error("the batch is lost, and the server goes on with its rows")
	}
}

// A leadership transfer asks from another goroutine, while the server may be writing rows.
func TestOpenTurnIsNotDrained(t *testing.T) {
	var c core
	if c.lead.batch.reset(); !c.drained() {
		t.Fatal("a node without turns is not drained")
	}
	if c.begin(); c.drained() {
		t.Error("a turn that has begun counts as committed")
	}
}

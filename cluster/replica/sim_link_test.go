package replica

// This file has links as TCP makes them appear: nothing is lost or overtaken within a connection, but a large message takes its time, and
// a lost packet holds up everything behind it.

import (
	"math/rand/v2"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// links replaces the delays of the network while rate is not 0. Its chance is its own, so that it leaves the other runs as they are.
type links struct {
	rng       *rand.Rand
	rate      int // bytes per second
	roundTrip time.Duration
	loss      float64                            // of packets
	sent      [maxMachines][maxMachines][2]int64 // when a connection has sent what it was given
	arrives   [maxMachines][maxMachines][2]int64 // when the last of that arrives
	shared    bool                               // the planted bug: heartbeats wait behind entries
	bytes     int
}

// delay returns how long a message takes.
func (l *links) delay(now int64, from, to int, m *raftpb.Message) time.Duration {
	class, size := 0, proto.Size(m)
	if t := m.GetType(); l.shared || t == raftpb.MsgApp || t == raftpb.MsgAppResp || t == raftpb.MsgSnap {
		class = 1
	}
	l.bytes += size
	sent := &l.sent[from][to][class]
	*sent = max(*sent, now) + int64(size)*int64(time.Second)/int64(l.rate)
	at := *sent + int64(l.roundTrip/2)
	if class == 0 { // it waits in the router's queue
		at += min(max(0, l.sent[from][to][1]-now), int64(100*time.Millisecond))
	}
	for range size/1500 + 1 {
		if l.rng.Float64() < l.loss {
			at += int64(100*time.Millisecond + l.roundTrip*3/2)
			break
		}
	}
	l.arrives[from][to][class] = max(at, l.arrives[from][to][class])
	return time.Duration(l.arrives[from][to][class] - now)
}

// slowLinks makes the links slow, but healthy.
func (c *simCluster) slowLinks() {
	l := &c.net.links
	l.rate, l.loss = 50_000+l.rng.IntN(150_000), 0.01*float64(l.rng.IntN(2))
	l.roundTrip = []time.Duration{2, 30, 200}[l.rng.IntN(3)] * time.Millisecond
	c.w.note("network   carries %d bytes a second, in a round trip of %v, and loses %v", l.rate, l.roundTrip, l.loss)
}

// electionTimeout returns the parameter of a process. In every fourth run the nodes disagree about it.
func (w *world) electionTimeout() time.Duration {
	if w.seed%4 != 3 || !w.varied {
		return 0
	}
	return []time.Duration{0, 0, 700, 1500}[w.net.links.rng.IntN(4)] * time.Millisecond
}

// simulateSlowLinks runs a cluster without faults, in which some writes take seconds on the links, and clients come in storms.
func simulateSlowLinks(seed uint64, shared bool) *world {
	w := newWorld(plan{seed: seed, healthy: true})
	c := newSimCluster(w)
	c.keptLog = 1 << 30
	for _, m := range c.machines {
		m.process.core.lead.batch.size = 64 << 10
	}
	for range 100 {
		if w.runFor(100 * time.Millisecond); c.leader() != nil && !c.changing(nil) {
			break
		}
	}
	c.slowLinks()
	c.net.links.shared = shared
	w.runFor(time.Second)
	term := c.leader().core.term
	for range 3 {
		c.largeWrite = 2 * c.net.links.rate
		for range 40 {
			(&client{c: c, leader: c.leader().m, once: true}).next()
		}
		w.runFor(3 * time.Second)
		if p := c.leader(); p == nil || p.core.term != term {
			w.violation("a healthy link has seen an election%s", c.describe())
			return w
		}
	}
	c.finish()
	return w
}

func TestSimulateSlowLinks(t *testing.T) {
	testtier.Slow(t)
	withoutChance(t)
	deposed := false
	for seed := range testseed.Range(uint64(30)) {
		if w := simulateSlowLinks(seed, false); len(w.failed) > 0 {
			t.Errorf("seed %d: %s", seed, w.failed[0])
		}
		deposed = deposed || len(simulateSlowLinks(seed, true).failed) > 0 // about one seed in ten shows the planted bug
	}
	if !deposed && testseed.AtLeast(30) {
		t.Error("heartbeats that wait behind entries depose no leader, so the links are not slow enough")
	}
}

// A follower returns while a large entry is waiting for it. The leader must not send that again at each heartbeat.
func TestSimulateProbeOnSlowLink(t *testing.T) {
	withoutChance(t)
	w := newWorld(plan{seed: 2, healthy: true})
	c := newSimCluster(w)
	c.reading = true
	w.runFor(3 * time.Second)
	leader := c.leader()
	leader.core.lead.batch.size = 1 << 20
	c.net.links.rate, c.net.links.roundTrip, c.largeWrite, c.reading = 100_000, 200*time.Millisecond, 200_000, false
	for c.largeWrite > 0 {
		w.runFor(time.Millisecond)
	}
	w.runFor(300 * time.Millisecond) // the entry is on its way
	for _, m := range c.machines {
		leader.core.unreachable(m.id)
	}
	w.runFor(3 * time.Second)
	if sent, most := c.net.links.bytes, (len(c.machines)-1)*500_000; sent > most || len(w.failed) > 0 {
		t.Errorf("%d bytes were sent, want at most %d; %v", sent, most, w.failed)
	}
}

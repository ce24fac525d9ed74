package replica

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/tests/testutil/enginetest"
)

// This file is a whole run: a cluster with its clients works while things break, then all is mended, and what the clients
// saw is compared with what the machines hold.

// simCluster is the cluster of a world.
type simCluster struct {
	w          *world
	net        network
	machines   []*machine // in the cluster, or on their way into it
	numbers    []*machine // all there ever were
	ops        []*operation
	open       int  // requests without an answer
	quiet      bool // clients send nothing more
	reading    bool // clients write nothing for a while
	largeWrite int  // bytes of the next write; 0: as usual

	keptLog   int64 // bytes of log for slow followers
	entrySize int   // bytes; longer entries are cut
	trueWalls bool  // all wall clocks are right
	times     timeWatch
	suspends  bool // whole machines are suspended, so that their clocks stand. Leases do not bear that: there are none
}

func newSimCluster(w *world) *simCluster {
	c := &simCluster{w: w, keptLog: int64(w.rng.IntN(200 << 10)), entrySize: 1<<10 + w.rng.IntN(20<<10), suspends: w.chance(15)}
	c.net = network{w: w, deliver: c.deliver, links: links{rng: rand.New(rand.NewPCG(w.seed, 16))}}
	w.simCluster = c
	c.trueWalls = w.chance(30) && !c.suspends
	founders := members{Version: membersVersion}
	size := []int{3, 3, 3, 5}[w.rng.IntN(4)]
	joining := 0
	if w.chance(25) { // as every cluster begins: one node founds it, and the others join
		size, joining = 1, 2
	}
	for range size {
		m := c.newMachine()
		founders.Voters = append(founders.Voters, m.id)
		founders.Nodes = append(founders.Nodes, member{ID: m.id, Host: "machine", Port: m.number})
	}
	for _, m := range c.machines {
		m.tables.rows = position{index: 1, term: 1, members: founders.row()}
		m.tables.persist()
	}
	for range joining {
		c.newMachine().empty()
	}
	for _, m := range c.machines {
		m.restart()
	}
	for range 4 {
		(&client{c: c, leader: c.machines[0]}).next()
	}
	return c
}

func (c *simCluster) newMachine() *machine {
	m := &machine{w: c.w, number: len(c.numbers), id: c.w.unique(), disk: newSimDisk(), tables: &tables{}}
	drift := 1 + float64(c.w.rng.IntN(91)-45)/1000
	m.clock = machineClock{drift: drift, rate: drift, base: c.w.rng.Int64N(1e12)}
	m.clock.wall = 1_700_000_000e9 - m.clock.base + c.w.rng.Int64N(2e9)
	c.machines, c.numbers = append(c.machines, m), append(c.numbers, m)
	return m
}

func (c *simCluster) drop(m *machine) {
	c.machines = slices.DeleteFunc(c.machines, func(o *machine) bool { return o == m })
}

func (c *simCluster) byID(id uint64) *machine {
	i := slices.IndexFunc(c.machines, func(m *machine) bool { return m.id == id })
	if i < 0 {
		return nil
	}
	return c.machines[i]
}

// deliver gives a message to the process that runs on a machine now.
func (c *simCluster) deliver(to int, m *raftpb.Message) {
	if p := c.numbers[to].process; p != nil && c.numbers[to].id == m.GetTo() {
		p.run(func() { p.receive(m) })
	}
}

// run is the whole life of the cluster.
func (c *simCluster) run() {
	w := c.w
	if w.seed%8 == 5 && w.varied {
		c.slowLinks()
	}
	c.fault()
	if w.runFor(w.between(2*time.Second, 5*time.Second)); len(w.failed) > 0 {
		return
	}
	c.finish()
}

// finish ends all faults, and checks the cluster when it has come to rest.
func (c *simCluster) finish() {
	w := c.w
	c.mend()
	for range 150 {
		if w.runFor(100 * time.Millisecond); len(w.failed) > 0 {
			return
		}
		if c.open == 0 && c.settled() {
			c.check()
			return
		}
	}
	w.violation("the cluster does not come to rest: %d requests are open%s", c.open, c.describe())
}

// mend ends all faults and lets the clients finish.
func (c *simCluster) mend() {
	c.w.note("all is mended")
	c.quiet = true
	c.net.heal()
	c.net.weather(0, 0, 0, 0)
	c.net.links.rate, c.net.links.roundTrip = 0, 0
	for _, m := range c.machines {
		m.stopped, m.stalled = 0, 0
		m.clock.setRate(c.w.now, m.clock.drift)
		m.restart()
	}
}

// settled reports whether a server leads, and all machines have applied all there is.
func (c *simCluster) settled() bool {
	p := c.leader()
	if p == nil || p.server.ks == nil || !p.server.leads() || !p.core.lead.batch.Empty() || p.core.unproposed() > 0 ||
		len(p.core.lead.flights) > 0 {
		return false
	}
	for _, m := range slices.Clone(c.machines) {
		if !m.joining && p.core.members.node(m.id) == nil {
			m.end() // its removal was committed after all
			c.drop(m)
		}
	}
	if len(p.core.members.Nodes) != len(c.machines) {
		return false
	}
	newest, _ := p.log.LastIndex()
	for _, m := range c.machines {
		if s := m.process.server; m.joining || m.tables.rows.index != newest || s.ks == nil || s != p.server && (s.leads() || s.feed.index != newest) {
			return false
		}
	}
	return true
}

// describe says what state each machine is in.
func (c *simCluster) describe() string {
	text := ""
	for _, m := range c.machines {
		p := m.process
		last, _ := p.log.LastIndex()
		text += fmt.Sprintf("\nmachine %d: %v in term %d, log to %d, committed %d, tables %d, joining %v, server leads %v with %d, "+
			"transferring to %x, %d flights, members %s",
			m.number, p.core.state, p.core.term, last, p.core.commit, m.tables.rows.index, m.joining, p.server.ks != nil && p.server.leads(),
			p.server.feed.index, p.core.transferring.to, len(p.core.lead.flights), p.core.members.row())
	}
	return text
}

// check compares the machines with each other and with what the clients saw.
func (c *simCluster) check() {
	first := c.machines[0].process.server.ks
	for _, m := range c.machines[1:] {
		if ks := m.process.server.ks; ks.Digest() != first.Digest() {
			c.w.violation("machines 0 and %d differ:\n%s", m.number, enginetest.Diff(first, ks))
		}
	}
	for g := range groups {
		order, err := groupOrder(first.DB(clientDB), g)
		if err == nil {
			err = checkHistory(c.ofGroup(g), order)
		}
		if err != nil {
			c.w.violation("%v", err)
		}
	}
}

func (c *simCluster) ofGroup(g int) []*operation {
	var ops []*operation
	for _, o := range c.ops {
		if o.group == g {
			ops = append(ops, o)
		}
	}
	return ops
}

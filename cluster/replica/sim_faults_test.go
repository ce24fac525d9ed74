package replica

import (
	"slices"
	"time"

	"github.com/evald/evald/cluster"
)

// This file breaks and changes things, at random instants until all is mended.

// fault does something to the cluster, and comes back for more.
func (c *simCluster) fault() {
	w := c.w
	c.later(w.between(0, 500*time.Millisecond), func() {
		defer c.fault()
		if w.often != nil && w.chance(50) {
			w.often(c)
			return
		}
		m := c.machines[w.rng.IntN(len(c.machines))]
		faults := [...]func(){
			c.split, c.split, c.strand, c.strand, c.strand, c.forget, c.net.heal, c.net.heal, c.net.heal,
			func() { c.net.weather(w.rng.IntN(30), w.rng.IntN(20), w.rng.IntN(20), 0) },
			func() { c.net.weather(0, 0, 0, w.between(0, 200*time.Millisecond)) },
			func() { c.net.weather(0, 0, 0, 0) },
			c.crashAny, c.crashAny, c.crashAny, c.outage,
			func() { m.stop(w.between(0, 2*time.Second), c.suspends && w.chance(50)) },
			func() { m.stall(w.between(0, 3*time.Second)) },
			func() { m.clock.wall += int64(w.between(-time.Hour, time.Hour)) },
			c.transfer, c.transfer,
			func() { c.wipe(m) }, c.wipeAgain,
			c.grow, m.fillDisk,
			func() { c.remove(m) },
		}
		faults[w.rng.IntN(len(faults))]()
	})
}

// fillDisk makes a disk low on space for a while, and full for a part of that time.
func (m *machine) fillDisk() {
	d := m.w.between(0, 3*time.Second)
	m.low, m.full = m.w.now+int64(d), m.w.now+int64(d)/2
	m.w.note("machine %d is low on disk space for %v", m.number, d)
}

func (c *simCluster) split() { c.net.split(len(c.numbers)) }

// strand cuts the leader off. Now and then it is asked to give the lead away at that moment, or the network was slow until then.
func (c *simCluster) strand() {
	p := c.leader()
	if p == nil {
		return
	}
	at := c.w.between(0, 2*time.Millisecond)
	switch c.w.rng.IntN(3) {
	case 0:
		c.transfer()
	case 1:
		c.net.weather(0, 0, 0, c.w.between(100*time.Millisecond, 300*time.Millisecond))
		at = c.w.between(0, time.Second)
	}
	c.later(at, func() {
		c.net.strand(p.m.number, len(c.numbers))
		if c.net.lag > 0 {
			c.net.weather(0, 0, 0, 0)
		}
	})
}

// forget lets a node lose sight of the leader. Then those that still follow the leader start anew, and have forgotten it. The clients
// only read meanwhile. So the lost node still has all that is committed, and could be elected.
func (c *simCluster) forget() {
	p, lost := c.leader(), c.machines[c.w.rng.IntN(len(c.machines))]
	if p == nil || p.m == lost {
		return
	}
	c.net.cut[p.m.number][lost.number], c.net.cut[lost.number][p.m.number] = true, true
	c.w.note("network   the link %d - %d breaks", p.m.number, lost.number)
	c.reading = true
	c.w.after(2*time.Second, func() { c.reading = false })
	c.later(c.w.between(300*time.Millisecond, 1500*time.Millisecond), func() {
		for _, m := range c.machines {
			if m != p.m && m != lost && m.process != nil {
				m.crash(100)
				c.w.after(c.w.between(0, 20*time.Millisecond), m.restart)
			}
		}
	})
}

// later does f after a while, unless all was mended before.
func (c *simCluster) later(d time.Duration, f func()) {
	c.w.after(d, func() {
		if !c.quiet {
			f()
		}
	})
}

// crashAny ends a machine's process, and starts it again soon or after a while.
func (c *simCluster) crashAny() {
	m := c.machines[c.w.rng.IntN(len(c.machines))]
	if m.process == nil {
		return
	}
	m.crash([...]int{0, 10, 50, 90, 100, 100}[c.w.rng.IntN(6)])
	down := c.w.between(0, 1500*time.Millisecond)
	if c.w.chance(50) {
		down = c.w.between(0, 50*time.Millisecond)
	}
	c.w.after(down, m.restart)
}

// leader returns a process that leads, or nil. There may be another one that has not heard of it.
func (c *simCluster) leader() *process {
	for _, m := range c.machines {
		if m.process != nil && m.process.core.leads() {
			return m.process
		}
	}
	return nil
}

// transfer gives the lead to another node, as SHUTDOWN and CLUSTER FAILOVER do.
func (c *simCluster) transfer() {
	if p := c.leader(); p != nil {
		p.run(func() {
			c.w.note("machine %d is asked to give the lead away", p.m.number)
			before := p.core.reads
			p.core.transfer(0, func(err error) { c.w.note("machine %d has given the lead away: %v", p.m.number, err) })
			p.pump()
			if c.w.bug == leaseInTransfer {
				p.core.reads.lease, p.core.reads.ended = before.lease, before.ended
			}
		})
	}
}

// changing reports whether a change of the members is under way. If other is not nil, the changes of that machine do not count.
func (c *simCluster) changing(other *machine) bool {
	return slices.ContainsFunc(c.machines, func(m *machine) bool { return m != other && (m.joining || m.leaving) })
}

// wipe takes all data from a machine, perhaps for the second time before it has a vote again. It comes back as a new replica, with the
// address of the old one. A majority must be left whatever becomes of the change of the members that is under way.
func (c *simCluster) wipe(m *machine) {
	p := c.leader()
	if p == nil || c.changing(m) || m.leaving {
		return
	}
	others := 0
	for _, id := range p.core.members.Voters {
		if n := p.core.members.node(id); n.Port != m.number {
			others++
		}
	}
	if others < 2 {
		return
	}
	c.w.note("machine %d loses its disk", m.number)
	m.end()
	id := m.id
	if m.empty(); c.w.bug == reusedID {
		m.id, m.joining = id, false
	}
	c.w.after(c.w.between(0, time.Second), m.restart)
}

// wipeAgain takes the data of a machine that has lost them lately and has no vote yet.
func (c *simCluster) wipeAgain() {
	if i := slices.IndexFunc(c.machines, func(m *machine) bool { return m.joining }); i >= 0 {
		c.wipe(c.machines[i])
	}
}

// loseMore is a bad moment: machine m has just taken the place of another one, the power fails everywhere, and one of the others
// loses its disk.
func (c *simCluster) loseMore(m *machine) {
	lost := c.machines[c.w.rng.IntN(len(c.machines))]
	if lost == m || c.leader() == nil {
		return
	}
	c.wipe(lost)
	for _, o := range c.machines {
		if o != lost && o.process != nil {
			o.crash(0)
			c.w.after(c.w.between(0, 100*time.Millisecond), o.restart)
		}
	}
}

// grow adds a machine.
func (c *simCluster) grow() {
	if len(c.numbers) < maxMachines && !c.changing(nil) {
		m := c.newMachine()
		m.empty()
		m.restart()
	}
}

// remove takes a machine out of the cluster, for good.
func (c *simCluster) remove(m *machine) {
	p := c.leader()
	if p == nil || p.m == m || len(c.machines) <= 3 || c.changing(nil) {
		return
	}
	m.leaving = true
	c.w.note("machine %d is to leave", m.number)
	p.core.changeCluster(cluster.Change{Remove: m.id}, func(err error) {
		c.w.note("machine %d has left: %v", m.number, err)
		m.leaving = false
		if err == nil {
			m.end()
			c.drop(m)
		}
	})
	p.pump()
}

// join asks the leader again and again to take this process's replica into the cluster.
func (p *process) join() {
	if !p.m.joining {
		return
	}
	if l := p.w.leader(); l != nil && !p.w.net.cut[p.m.number][l.m.number] && !p.w.net.cut[l.m.number][p.m.number] {
		l.run(func() {
			add := cluster.Node{ID: p.m.id, Host: "machine", Port: p.m.number}
			l.core.changeCluster(cluster.Change{Add: add}, func(error) {})
			l.pump()
			if l.core.members.votes(p.m.id) && l.core.membersSettled() {
				p.w.note("machine %d has joined", p.m.number)
				if p.m.joining = false; p.w.chance(20) {
					p.w.later(0, func() { p.w.loseMore(p.m) })
				}
			}
		})
	}
	p.after(200*time.Millisecond, p.join)
}

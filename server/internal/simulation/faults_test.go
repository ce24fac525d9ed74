package simulation

// The faults. Each lasts for a time that the seed chooses on either side of the servers' timeouts.

import (
	"fmt"
	"math/rand/v2"
	"time"
)

type fault struct {
	name string
	// inject affects machine i, and returns the function that ends the fault.
	inject func(w *world, r *rand.Rand, i int) (end func())
}

var plannedFailover = fault{"planned failover", (*world).failOver}

var faults = []fault{
	plannedFailover,
	{"isolation", func(w *world, _ *rand.Rand, i int) func() {
		a, b := (i+1)%machines, (i+2)%machines
		return all(w.net.cut(i, a), w.net.cut(a, i), w.net.cut(i, b), w.net.cut(b, i))
	}},
	{"loss of the majority", func(w *world, _ *rand.Rand, _ int) func() {
		var heal []func()
		for from := range machines {
			heal = append(heal, w.net.cut(from, (from+1)%machines), w.net.cut(from, (from+2)%machines))
		}
		return all(heal...)
	}},
	{"loss of its input", func(w *world, _ *rand.Rand, i int) func() {
		return all(w.net.cut((i+1)%machines, i), w.net.cut((i+2)%machines, i))
	}},
	{"loss of its output", func(w *world, _ *rand.Rand, i int) func() {
		return all(w.net.cut(i, (i+1)%machines), w.net.cut(i, (i+2)%machines))
	}},
	{"loss of one link", func(w *world, r *rand.Rand, i int) func() { return w.net.cut(i, (i+1+r.IntN(2))%machines) }},
	{"slow link", (*world).slowLink},
	{"stalled loop", (*world).stall},
	{"stalled disk", (*world).stallDisk},
	{"kill", func(w *world, r *rand.Rand, i int) func() {
		return w.restart(i, func(p *process) { p.kill(50 * r.IntN(3)) })
	}},
	{"clean stop", func(w *world, _ *rand.Rand, i int) func() { return w.restart(i, (*process).stop) }},
}

func all(list ...func()) func() {
	return func() {
		for _, f := range list {
			f()
		}
	}
}

// The timeouts are 0.2 s for a relay, 0.4 s for the lease, 0.5 s to 1 s for an election, 2 s for a parked command and a silent node, and
// 5 s for a relay without a leader.
var faultTimes = []time.Duration{30 * time.Millisecond, 300 * time.Millisecond, 800 * time.Millisecond, 1200 * time.Millisecond,
	1200 * time.Millisecond, 2500 * time.Millisecond, 4 * time.Second, 7 * time.Second}

// about returns a time between three and five quarters of d.
func about(r *rand.Rand, d time.Duration) time.Duration {
	return d*3/4 + time.Duration(r.Int64N(int64(d/2)+1))
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// inject causes one fault after another until the deadline. Most hit the leader.
func (w *world) inject(r *rand.Rand, enabled []fault, deadline time.Time) {
	for time.Now().Before(deadline) && !w.failed.Load() {
		f, target, lasts := pick(r, enabled...), r.IntN(machines), about(r, pick(r, faultTimes...))
		if leader := w.leader(); r.IntN(3) > 0 && leader >= 0 {
			target = leader
		}
		w.logf("faults", "%s at node %d", f.name, target)
		if end := f.inject(w, r, target); end != nil {
			sleep(lasts)
			w.logf("faults", "end of %s at node %d", f.name, target)
			end()
		}
		w.reach(f.name)
		sleep(about(r, pick(r, 100*time.Millisecond, 400*time.Millisecond, time.Second)))
	}
}

// leader returns the machine that was elected last, or -1.
func (w *world) leader() int {
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	leader, term := -1, uint64(0)
	for i, m := range w.machines {
		if p := m.process; p != nil && p.node != nil {
			if v := p.node.View(); v.Leader == v.Self && v.Term > term {
				leader, term = i, v.Term
			}
		}
	}
	return leader
}

// failOver passes the leadership on. In a calm run that must succeed.
func (w *world) failOver(r *rand.Rand, _ int) func() {
	if !w.passLeadership(1+r.IntN(machines-1)) && w.calm {
		w.failf("a planned failover has failed without a fault")
	}
	return nil
}

// passLeadership makes the machine lead that is so many places after the leader, and reports whether it does.
func (w *world) passLeadership(places int) bool {
	from, c := w.leader(), w.newClient("operator", 0)
	defer c.close()
	if from < 0 || !c.connectTo(from) {
		return false
	}
	to := (from + places) % machines
	got := c.do(words(fmt.Sprintf("CLUSTER FAILOVER TO %016x%024d", member(to).ID, 0)))
	return len(got) > 0 && got[0].Text == "OK" && w.leader() == to
}

func (w *world) slowLink(r *rand.Rand, i int) func() {
	more := about(r, pick(r, 50*time.Millisecond, 300*time.Millisecond))
	l := &w.net.links[i][(i+1+r.IntN(2))%machines]
	add := func(d time.Duration) {
		w.net.mu.Lock()
		defer w.net.mu.Unlock()
		l.delay += d
	}
	add(more)
	return func() { add(-more) }
}

// stall keeps the loop from its next turn. The Raft node and the relays continue.
func (w *world) stall(r *rand.Rand, i int) func() {
	lasts := about(r, pick(r, faultTimes[:6]...))
	w.net.mu.Lock()
	if p := w.machines[i].process; p != nil {
		p.stalledUntil = time.Now().Add(lasts)
	}
	w.net.mu.Unlock()
	sleep(lasts)
	return nil
}

// restart ends the process of a machine, and returns the function that starts the next one.
func (w *world) restart(i int, end func(*process)) func() {
	w.net.mu.Lock()
	m := &w.machines[i]
	p, taken := m.process, m.faulty
	m.faulty = true
	w.net.mu.Unlock()
	if taken {
		return nil
	}
	end(p)
	return func() {
		w.start(i)
		w.net.mu.Lock()
		defer w.net.mu.Unlock()
		m.faulty = false
	}
}

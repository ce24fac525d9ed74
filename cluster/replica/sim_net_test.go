package replica

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// This file is the network between the simulated nodes: messages are late, lost, doubled and overtaken, and links break in
// one direction or in both.

// network is the state of all links. Nodes are known by their machine's number, which stays when a wiped node gets a new id.
type network struct {
	w       *world
	deliver func(to int, m *raftpb.Message) // to a machine, by its number
	cut     [maxMachines][maxMachines]bool  // from, to
	lost    int                             // percent of messages
	doubled int                             // percent
	slow    int                             // percent of messages that take up to slowest
	lag     time.Duration                   // that all messages have
	links   links
}

const (
	maxMachines = 7 // in a run, with those that have left
	slowest     = 400 * time.Millisecond
)

// send takes a message from one machine to another, sooner or later, or never.
func (n *network) send(from, to int, m *raftpb.Message) {
	copies := 1
	if n.w.chance(n.doubled) {
		copies = 2
	}
	for range copies {
		if n.cut[from][to] || n.w.chance(n.lost) {
			n.w.note("lost      %d -> %d  %s", from, to, describe(m))
			continue
		}
		late := n.lag + n.w.between(50*time.Microsecond, 900*time.Microsecond)
		if n.w.chance(n.slow) {
			late = n.w.between(0, slowest)
		}
		tcp, receiver := n.links.rate != 0, n.w.numbers[to].process
		if tcp {
			late = n.links.delay(n.w.now, from, to, m)
		}
		n.w.after(late, func() {
			if tcp && receiver != n.w.numbers[to].process { // a connection's backlog of seconds does not reach the next process
				n.w.note("reset     %d -> %d  %s, sent %v ago", from, to, describe(m), late)
			} else if !n.cut[from][to] {
				n.deliver(to, m)
			}
		})
	}
}

// split cuts the links between two random sides. Now and then only one direction breaks, or a single link.
func (n *network) split(machines int) {
	var side [maxMachines]bool
	for i := range machines {
		side[i] = n.w.chance(50)
	}
	oneWay, single := n.w.chance(30), n.w.chance(20)
	if single {
		a, b := n.w.rng.IntN(machines), n.w.rng.IntN(machines)
		n.cut[a][b], n.cut[b][a] = a != b, a != b && !oneWay
		n.w.note("network   the link %d -> %d breaks, one way: %v", a, b, oneWay)
		return
	}
	for a := range machines {
		for b := range machines {
			if side[a] != side[b] && (side[a] || !oneWay) {
				n.cut[a][b] = true
			}
		}
	}
	n.w.note("network   splits: %v, one way: %v", side[:machines], oneWay)
}

// strand cuts a machine off: it hears nobody, or nobody hears it, or both.
func (n *network) strand(machine, machines int) {
	deaf, mute := true, true
	switch n.w.rng.IntN(3) {
	case 0:
		deaf = false
	case 1:
		mute = false
	}
	for other := range machines {
		n.cut[other][machine] = deaf && other != machine
		n.cut[machine][other] = mute && other != machine
	}
	n.w.note("network   strands machine %d, deaf: %v, mute: %v", machine, deaf, mute)
}

// heal joins all links. Messages may still be lost.
func (n *network) heal() {
	n.cut = [maxMachines][maxMachines]bool{}
	n.w.note("network   is whole")
}

// weather sets how unreliable the links are.
func (n *network) weather(lost, doubled, slow int, lag time.Duration) {
	n.lost, n.doubled, n.slow, n.lag = lost, doubled, slow, lag
	n.w.note("network   loses %d%%, doubles %d%%, delays %d%% of the messages, and all by %v", lost, doubled, slow, lag)
}

// describe gives what matters of a message in a few words.
func describe(m *raftpb.Message) string {
	return m.GetType().String()
}

package replica

import (
	"time"
)

// This file has the simulated clients. Each runs one script after the other, at the machine that it takes for the leader.

// client is one client.
type client struct {
	c      *simCluster
	leader *machine // that has answered last
	once   bool     // it leaves after one request
}

// patience is how long a client waits for a reply.
const patience = 3 * time.Second

// next sends a new request after a while.
func (c *client) next() {
	w := c.c.w
	w.after(w.between(0, 50*time.Millisecond), func() {
		if !c.c.quiet {
			c.send()
		}
	})
}

func (c *client) send() {
	w := c.c.w
	o := &operation{id: len(c.c.ops) + 1, group: w.rng.IntN(groups), write: !c.c.reading && w.chance(60), asked: w.now}
	c.c.ops = append(c.c.ops, o)
	c.c.open++
	ended := false
	end := func(f func()) func() { // whatever comes first ends the request
		return func() {
			if !ended {
				ended = true
				f()
				c.c.open--
				if !c.once {
					c.next()
				}
			}
		}
	}
	at := c.leader
	r := request{op: o}
	r.reply = func(version, saw int) {
		w.after(w.between(10*time.Microsecond, time.Millisecond), end(func() {
			o.replied, o.version, o.saw = w.now, version, saw
			w.note("%s replied by machine %d", o, at.number)
		}))
	}
	elsewhere := func() { c.leader = c.c.machines[w.rng.IntN(len(c.c.machines))] }
	r.refuse = func() { w.after(time.Millisecond, end(func() { o.refused = true; elsewhere() })) }
	r.close = func() { w.after(time.Millisecond, end(elsewhere)) }
	w.after(w.between(10*time.Microsecond, time.Millisecond), func() {
		if p := at.process; p == nil {
			r.refuse()
		} else {
			p.server.ask(r)
		}
	})
	w.after(patience, end(elsewhere))
}

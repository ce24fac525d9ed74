package replica

// Signs of life other than Raft messages, and since when this node has been able to notice any.

import "time"

// A pulse says that the process of a node is alive. Followers hear nothing else of each other. The transport polls for pulses, so it may
// report one half an election timeout after it arrived: that long after the node has died.
type pulse struct{ arrived, reported int64 }

func (c *core) pulse(now int64, id uint64, age time.Duration) {
	c.now, c.pulses[id] = now, pulse{arrived: max(now-int64(age), c.pulses[id].arrived), reported: now}
}

// listen is called at a tick that is gap after the previous one.
func (c *core) listen(gap time.Duration) {
	if gap >= pauseTime {
		clear(c.listening)
	}
	for _, n := range c.members.Nodes {
		if _, ok := c.listening[n.ID]; !ok {
			c.listening[n.ID] = c.now
		}
	}
}

// listened returns for how long this node has known another one and has run without a pause.
func (c *core) listened(id uint64) time.Duration {
	since, ok := c.listening[id]
	if !ok || time.Duration(c.now-c.lastTick) >= pauseTime {
		return 0
	}
	return time.Duration(c.now - since)
}

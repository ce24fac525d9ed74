package server

import "github.com/evald/evald/engine"

// prefetch warms the CPU cache for the commands that follow in c's pipeline. It returns after how many commands to call it
// again. The pipelined rows of make bench are slower without it.
func prefetch(c *conn) int {
	if c.in.Pending() > 0 && c.db.OutgrowsCache() {
		if keys, commands := c.in.PeekKeys(make([][]byte, 0, engine.PrefetchBatch)); commands > 0 {
			c.db.Prefetch(keys)
			return commands
		}
	}
	return engine.PrefetchBatch
}

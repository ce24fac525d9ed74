package server

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/resp"
)

// prefetch warms the CPU cache for the commands that follow in c's pipeline. It returns after how many commands to call it
// again. The pipelined rows of make bench are slower without it.
func prefetch(c *conn) int {
	if c.in.Pending() > 0 && c.DB.OutgrowsCache() {
		if keys, commands := c.in.PeekKeys(make([][]byte, 0, engine.PrefetchBatch)); commands > 0 {
			c.DB.Prefetch(keys)
			return commands
		}
	}
	return engine.PrefetchBatch
}

// prefetchFirst does the same for the first command of each client in a batch, which helps clients without a pipeline. The rows with
// millions of keys in make bench NAME=io-threads are slower without it.
func prefetchFirst(batch []*conn) {
	if len(batch) < 2 || !batch[0].DB.OutgrowsCache() {
		return
	}
	keys := make([][]byte, 0, 2*engine.PrefetchBatch)
	for _, c := range batch[:min(len(batch), engine.PrefetchBatch)] {
		keys = appendFirstKeys(keys, &c.in)
	}
	prefetchKeys(batch[0].DB, keys)
}

// prefetchArrivals is prefetchFirst for streams, such as a leader's proxied clients.
func prefetchArrivals(batch []arrival) {
	if len(batch) < 2 || !batch[0].c.DB.OutgrowsCache() {
		return
	}
	keys := make([][]byte, 0, 2*engine.PrefetchBatch)
	for _, a := range batch[:min(len(batch), engine.PrefetchBatch)] {
		if a.c.flags&closed == 0 {
			var in resp.Reader
			in.Feed(a.data)
			keys = appendFirstKeys(keys, &in)
		}
	}
	prefetchKeys(batch[0].c.DB, keys)
}

// appendFirstKeys appends up to two keys, for which there must be room.
func appendFirstKeys(keys [][]byte, in *resp.Reader) [][]byte {
	n := len(keys)
	first, _ := in.PeekKeys(keys[n : n : n+2])
	return keys[:n+len(first)]
}

// prefetchKeys takes any number of keys. One that belongs to another database only wastes a lookup.
func prefetchKeys(db *engine.DB, keys [][]byte) {
	for i := 0; i < len(keys); i += engine.PrefetchBatch { // slices.Chunk would move keys to the heap
		db.Prefetch(keys[i:min(len(keys), i+engine.PrefetchBatch)])
	}
}

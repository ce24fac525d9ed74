package client

// A server without free memory or disk refuses every function that may take a lease. This file reads its fresh entries without one.

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
)

// peekConcurrency is how many entries of one GetMany are read at once.
const peekConcurrency = 8

// isFull reports whether the server has refused a write for lack of space.
func isFull(err error) bool {
	reply, ok := errors.AsType[redis.Error](err)
	if !ok {
		return false
	}
	code, _, _ := strings.Cut(reply.Error(), " ")
	return code == "OOM" || code == "MISCONF" || code == "NOCALLID"
}

// peek reads an entry without a lease. The outcome is nil unless the entry is fresh and can be decoded.
func (c *Cache[T]) peek(ctx context.Context, entry string) (v T, _ *outcome) {
	sent := c.flights.tick()
	r, err := c.ask(ctx, 2, "cache_get_xfetch", []string{entry}, 0)
	if err != nil {
		return v, nil
	}
	text, cached := r.next().(string)
	switch {
	case r.int() == 0:
		return v, nil
	case !cached:
		return v, &outcome{err: ErrNotFound, current: sent}
	}
	if v, err = c.decode(text); err != nil {
		c.undecodable(err)
		return v, nil
	}
	return v, &outcome{text: text, current: sent}
}

// peekMany puts the values of fresh entries into found, and returns the keys that must be loaded.
func (c *Cache[T]) peekMany(ctx context.Context, group string, keys []string, found map[string]T) (missing []string) {
	for batch := range slices.Chunk(keys, peekConcurrency) {
		values, outcomes := make([]T, len(batch)), make([]*outcome, len(batch))
		var wg sync.WaitGroup
		for i, entry := range c.entries(group, batch) {
			wg.Go(func() { values[i], outcomes[i] = c.peek(ctx, entry) })
		}
		wg.Wait()
		for i, key := range batch {
			if outcomes[i] == nil {
				missing = append(missing, key)
			} else if outcomes[i].err == nil {
				found[key] = values[i]
			}
		}
	}
	return missing
}

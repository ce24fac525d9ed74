package client

// This file lets the goroutines that want the same cache entry share one lookup, and keeps the lease of a load.

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// flights are the running lookups of one cache.
type flights struct {
	clock   atomic.Int64 // logical: it orders calls and requests
	mu      sync.Mutex
	running map[string]*flight
}

// flight is one lookup. The first caller runs it, and the others wait until it is released.
type flight struct {
	of       *flights
	key      string
	released chan struct{}
	outcome  *outcome // nil: the waiters must start again
}

// outcome is the result of a lookup.
type outcome struct {
	text string
	err  error
	// current is when the value was last known to be current. A caller that asked later may have seen an
	// invalidation, by any process, that the value predates.
	current int64
}

func (o *outcome) failed() bool { return o.err != nil && !errors.Is(o.err, ErrNotFound) }

// serves reports whether a caller that asked at that time can take the outcome.
func (o *outcome) serves(asked int64) bool {
	if o == nil || errors.Is(o.err, context.Canceled) || errors.Is(o.err, context.DeadlineExceeded) {
		return false
	}
	return o.failed() || o.current > asked
}

func (fs *flights) tick() int64 { return fs.clock.Add(1) }

// join returns the flight of a key, and whether it is new.
func (fs *flights) join(key string) (*flight, bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f, found := fs.running[key]
	if !found {
		f = &flight{of: fs, key: key, released: make(chan struct{})}
		fs.running[key] = f
	}
	return f, !found
}

// forget makes callers start another lookup of a key instead of waiting for the running one.
func (fs *flights) forget(key string) {
	fs.mu.Lock()
	f := fs.running[key]
	fs.mu.Unlock()
	if f != nil {
		f.release(nil)
	}
}

// release wakes the waiters. Only the first call counts.
func (f *flight) release(found *outcome) {
	f.of.mu.Lock()
	defer f.of.mu.Unlock()
	if f.of.running[f.key] == f {
		delete(f.of.running, f.key)
		f.outcome = found
		close(f.released)
	}
}

// longestLoad ends the renewals, so that a loader that hangs does not block its key forever.
func (c *Cache[T]) longestLoad() time.Duration { return max(6*c.o.Lease, time.Minute) }

// renew extends leases in the background until stop is called. It calls lost if it has none left, or gives up.
func (c *Cache[T]) renew(ctx context.Context, entries []string, owner string, lost func()) (stop func()) {
	stopped, start := make(chan struct{}), time.Now()
	go func() {
		for held := true; held && time.Since(start) < c.longestLoad(); {
			select {
			case <-stopped:
				return
			case <-time.After(min(c.o.Lease/3, time.Second)):
			}
			c.guard.run(context.WithoutCancel(ctx), func(ctx context.Context) error {
				n, err := c.c.integer(ctx, "cache_renew", entries, owner, ms(c.o.Lease))
				held = err != nil || n > 0
				return err
			})
		}
		lost()
	}()
	return func() { close(stopped) }
}

// abandon gives leases back. After an error the rest are left to run out.
func (c *Cache[T]) abandon(ctx context.Context, entries []string, owner string) {
	for _, entry := range entries {
		if _, err := c.ask(context.WithoutCancel(ctx), 0, "cache_abandon", []string{entry}, owner); err != nil {
			return
		}
	}
}

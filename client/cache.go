package client

import (
	"context"
	"encoding/json"
	"fmt"
	mathrand "math/rand/v2"
	"time"
)

// CacheOptions are the options of a cache. A field that is zero has the value named beside it.
// Durations are capped at ten years.
type CacheOptions struct {
	Prefix   string        // of the keys: "cache"
	TTL      time.Duration // a value is fresh for so long: 1 min
	Stale    time.Duration // then it may be served for so long while it is reloaded: not at all
	Negative time.Duration // "not found" is kept for so long: a tenth of TTL
	Lease    time.Duration // others take over a load so long after its process died: 10 s
	Jitter   float64       // share of TTL that is random, so that entries do not expire together: 0.1; negative: none
	// Group keeps all entries in one cluster slot, named after it. By default each key decides its own slot.
	// Stats can count only with a Group. Sample says that one Get in so many is counted, 0 that none is.
	Group  string
	Sample int
	// Name keeps this cache's entries apart from those of others. It is required, unless Prefix does that.
	Name string
	// Timeout is how long one request waits for the server: 500 ms. Then reads call the loader, and writes fail.
	Timeout time.Duration
}

// Cache keeps the values that a loader returns. If several callers ask for a missing entry at once, in any
// process, one of them loads it. The others wait for it, or get the stale value if Stale allows. A value that was loaded
// before an invalidation is never stored after it.
//
// A load renews its lease for up to six times Lease, and at least a minute. Hits and misses both return a decoded copy.
type Cache[T any] struct {
	c       *Client
	o       CacheOptions
	given   CacheOptions // without defaults, for WithTTL
	encode  func(T) (string, error)
	decode  func(string) (T, error)
	guard   *guard
	flights *flights
}

// NewCache returns a cache of values kept as JSON. It panics if the cache has no name.
func NewCache[T any](c *Client, o CacheOptions) *Cache[T] {
	return NewCacheOf(c, o,
		func(v T) (string, error) { b, err := json.Marshal(v); return string(b), err },
		func(s string) (v T, err error) { err = json.Unmarshal([]byte(s), &v); return v, err })
}

// NewCacheOf returns a cache with an encoding of its own. It panics if the cache has no name.
func NewCacheOf[T any](c *Client, o CacheOptions, encode func(T) (string, error), decode func(string) (T, error)) *Cache[T] {
	o.Prefix = namespace("cache", o.Prefix, o.Name)
	if o.Lease <= 0 {
		o.Lease = 10 * time.Second
	}
	o.Lease, o.Stale = min(o.Lease, maxDuration), min(max(0, o.Stale), maxDuration)
	o.Sample = min(o.Sample, 1_000_000) // the most that the server takes
	if o.Jitter == 0 {
		o.Jitter = 0.1
	}
	if o.TTL <= 0 {
		o.TTL = time.Minute
	}
	cache := &Cache[T]{c: c, given: o, encode: encode, decode: decode, flights: &flights{running: map[string]*flight{}},
		guard: c.newGuard("the cache "+o.Prefix+" is unavailable, so values are loaded", o.Timeout)}
	return cache.WithTTL(o.TTL)
}

// WithTTL returns the same cache with another TTL for the values that it stores: cache.WithTTL(time.Hour).Get(...).
// Negative follows it unless the options set it. A ttl of 0 or less is that of the options.
func (c *Cache[T]) WithTTL(ttl time.Duration) *Cache[T] {
	view := *c
	view.o = c.given
	if ttl > 0 {
		view.o.TTL = ttl
	}
	if view.o.Negative <= 0 {
		view.o.Negative = max(view.o.TTL/10, time.Millisecond)
	}
	view.o.TTL, view.o.Negative = min(view.o.TTL, maxDuration), min(view.o.Negative, maxDuration)
	return &view
}

// Get returns the value of key, and loads it if need be. A loader returns ErrNotFound if there is no such
// thing, and this is kept, too. Other errors are not kept, and the next caller tries again. If the server
// does not answer, Get logs that and loads: a cache that is down makes a service slower but does not stop it.
func (c *Cache[T]) Get(ctx context.Context, key string, load func(ctx context.Context) (T, error)) (v T, err error) {
	asked := c.flights.tick()
	for {
		f, first := c.flights.join(key)
		if first {
			defer f.release(nil) // if load panics
			var found outcome
			v, found = c.get(ctx, f, load)
			f.release(&found)
			return v, found.err
		}
		select {
		case <-ctx.Done():
			return v, ctx.Err()
		case <-f.released:
		}
		if found := f.outcome; found.serves(asked) {
			if found.err != nil {
				return v, found.err
			}
			return c.decode(found.text)
		}
	}
}

func (c *Cache[T]) key(key string) string {
	if c.o.Group != "" {
		return tagged(c.o.Prefix, c.o.Group, "one", key)
	}
	return tagged(c.o.Prefix, key)
}

func (c *Cache[T]) channel(key string) string { return c.key(key) + ":filled" }

// ask calls a function that the cache can do without, and logs its failure.
func (c *Cache[T]) ask(ctx context.Context, n int, name string, keys []string, args ...any) (*reply, error) {
	r, err := c.call(ctx, c.guard, n, name, keys, args)
	if err != nil && ctx.Err() == nil && !isOutage(err) {
		c.c.logFailure("evald: the cache "+c.o.Prefix+" failed, so values are loaded", err)
	}
	return r, err
}

// require calls a function whose failure goes to the caller. Its guard is new, so that the request is always sent.
func (c *Cache[T]) require(ctx context.Context, n int, name string, keys []string, args ...any) (*reply, error) {
	return c.call(ctx, c.c.newGuard("the cache "+c.o.Prefix+" is unavailable", c.o.Timeout), n, name, keys, args)
}

// call returns a reply of at least n values, or with n = 0 none.
func (c *Cache[T]) call(ctx context.Context, g *guard, n int, name string, keys []string, args []any) (r *reply, err error) {
	err = g.run(ctx, func(ctx context.Context) error {
		if n > 0 {
			r, err = c.c.array(ctx, n, name, keys, args...)
		} else {
			_, err = c.c.Call(ctx, name, keys, args...)
		}
		return err
	})
	return r, err
}

// get asks the server until there is a value or the lease to load one.
func (c *Cache[T]) get(ctx context.Context, f *flight, load func(ctx context.Context) (T, error)) (T, outcome) {
	var zero T
	var w *listener
	key, owner := f.key, randomToken()
	keys, args := []string{c.key(key)}, []any{owner, ms(c.o.Lease), max(1, c.o.Sample), ms(c.o.Stale)}
	if c.o.Group != "" && c.o.Sample > 0 {
		keys = append(keys, c.stats())
	}
	for {
		sent := c.flights.tick()
		r, err := c.ask(ctx, 5, "cache_get_or_lease", keys, args...)
		if err != nil {
			if !isFull(err) {
				go c.abandon(ctx, keys[:1], owner) // the request may have taken the lease
			} else if v, found := c.peek(ctx, keys[0]); found != nil {
				return v, *found
			}
			if ctx.Err() != nil {
				return zero, outcome{err: ctx.Err()}
			}
			return c.load(ctx, key, load)
		}
		state := r.str()
		text, cached := r.next().(string)
		lease, wait := r.int() == 1, r.ms()
		switch {
		case r.err != nil:
			return zero, outcome{err: r.err}
		case state == "negative":
			return zero, outcome{err: ErrNotFound, current: sent}
		case cached:
			v, err := c.decode(text)
			if err == nil {
				if lease {
					go c.refresh(ctx, key, owner, load)
				}
				return v, outcome{text: text, current: sent}
			}
			c.undecodable(err)
			if !lease {
				return c.load(ctx, key, load)
			}
		}
		if lease {
			return c.fill(ctx, key, owner, load, func() { f.release(nil) })
		}
		if w == nil {
			w = c.c.newListener(c.channel(key), "")
			defer w.close()
		}
		select {
		case <-ctx.Done():
			return zero, outcome{err: ctx.Err()}
		case <-time.After(max(time.Millisecond, min(wait, 20*time.Millisecond+mathrand.N(30*time.Millisecond)))):
		case <-w.listen(ctx):
		}
	}
}

// undecodable logs an entry that another version of the program may have stored.
func (c *Cache[T]) undecodable(err error) {
	c.c.logFailure("evald: the cache "+c.o.Prefix+" cannot decode an entry, so its value is loaded", err)
}

// load calls the loader.
func (c *Cache[T]) load(ctx context.Context, key string, load func(ctx context.Context) (T, error)) (T, outcome) {
	found := outcome{current: c.flights.tick()}
	v, err := load(ctx)
	if err == nil {
		v, found.text, err = c.roundTrip(key, v)
	}
	found.err = err
	return v, found
}

// roundTrip returns a value as a hit would, and its encoding.
func (c *Cache[T]) roundTrip(key string, v T) (T, string, error) {
	text, err := c.encode(v)
	if err != nil {
		return v, "", fmt.Errorf("encode %s for the cache: %w", key, err)
	}
	if v, err = c.decode(text); err != nil {
		return v, "", fmt.Errorf("decode %s as the cache encoded it: %w", key, err)
	}
	return v, text, nil
}

// refresh loads a value in the background after the stale one was served.
func (c *Cache[T]) refresh(ctx context.Context, key, owner string, load func(ctx context.Context) (T, error)) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.longestLoad())
	defer cancel()
	if _, found := c.fill(ctx, key, owner, load, func() {}); found.failed() { // the next reader tries again
		c.c.logFailure("evald: the cache "+c.o.Prefix+" could not refresh a value, so it serves the stale one", found.err)
	}
}

// fill loads a value and stores it, or gives the lease back. It calls lost if the lease ends during the load.
func (c *Cache[T]) fill(ctx context.Context, key, owner string, load func(ctx context.Context) (T, error), lost func()) (T, outcome) {
	entry, answered := []string{c.key(key)}, false
	stop := c.renew(ctx, entry, owner, lost)
	defer func() { // also when load panics
		stop()
		if !answered {
			c.abandon(ctx, entry, owner)
		}
	}()
	start := time.Now()
	v, found := c.load(ctx, key, load)
	if found.failed() {
		return v, found
	}
	negative, ttl, stale := 0, c.o.TTL, c.o.Stale
	if found.err != nil {
		negative, ttl, stale = 1, c.o.Negative, 0
	}
	sent := c.flights.tick()
	// An error does not matter to the caller: the value was loaded after the caller asked.
	r, err := c.ask(ctx, 2, "cache_fill", append(entry, c.channel(key)), owner, found.text, c.jittered(ttl), ms(stale), negative,
		ms(time.Since(start)))
	if answered = err == nil; answered && r.int() == 1 {
		found.current = sent
	}
	return v, found
}

func (c *Cache[T]) jittered(ttl time.Duration) int64 {
	return max(1, ms(ttl-time.Duration(float64(ttl)*max(0, c.o.Jitter)*mathrand.Float64())))
}

// Set stores a value. A load in progress is not stored. It stores under a lease, so that a request that arrives after
// Set has failed cannot replace a later value or invalidation.
func (c *Cache[T]) Set(ctx context.Context, key string, v T) error {
	_, text, err := c.roundTrip(key, v)
	if err != nil {
		return err
	}
	defer c.flights.forget(key)
	keys, owner := []string{c.key(key), c.channel(key)}, randomToken()
	defer func() {
		if err != nil && ctx.Err() != nil { // readers would wait for the lease
			go c.abandon(ctx, keys[:1], owner)
		}
	}()
	if _, err = c.require(ctx, 0, "cache_take_lease", keys[:1], owner, ms(2*min(c.o.Lease/2, c.guard.timeout))); err != nil {
		return err
	}
	_, err = c.require(ctx, 0, "cache_fill", keys, owner, text, c.jittered(c.o.TTL), ms(c.o.Stale), 0, 0)
	return err
}

// Invalidate says that the source has changed. A load in progress is not stored, and the next Get loads
// again. With soft the old value may be served meanwhile, until its TTL and Stale have passed.
func (c *Cache[T]) Invalidate(ctx context.Context, key string, soft bool) error {
	mode := "hard"
	if soft {
		mode = "soft"
	}
	defer c.flights.forget(key)
	_, err := c.require(ctx, 0, "cache_invalidate", []string{c.key(key)}, mode, ms(c.o.Lease))
	return err
}

// Tagged reads and stores values that depend on tags. All tags belong to one group, which decides the slot.
// Bump makes all values with a tag stale at once.
func (c *Cache[T]) Tagged(ctx context.Context, group, key string, tags []string, load func(ctx context.Context) (T, error)) (T, error) {
	keys := []string{tagged(c.o.Prefix, group, "entry", key)}
	for _, t := range tags {
		keys = append(keys, tagged(c.o.Prefix, group, "tag", t))
	}
	r, err := c.ask(ctx, 2+len(tags), "cache_tag_get", keys)
	if err != nil && ctx.Err() != nil {
		var zero T
		return zero, ctx.Err()
	}
	if err == nil {
		if hit, text := r.int() == 1, r.str(); hit {
			v, err := c.decode(text)
			if err == nil {
				return v, nil
			}
			c.undecodable(err)
		}
	}
	v, found := c.load(ctx, key, load)
	if err != nil || found.err != nil {
		return v, found.err
	}
	args := []any{found.text, ms(c.o.TTL)}
	for range tags {
		args = append(args, r.str())
	}
	c.ask(ctx, 0, "cache_tag_set", keys, args...) // not stored: loaded again next time
	return v, r.err
}

// Bump makes every value with one of the tags stale.
func (c *Cache[T]) Bump(ctx context.Context, group string, tags ...string) error {
	var keys []string
	for _, t := range tags {
		keys = append(keys, tagged(c.o.Prefix, group, "tag", t))
	}
	_, err := c.require(ctx, 0, "cache_tag_bump", keys, ms(min(c.o.TTL+c.longestLoad(), maxDuration)))
	return err
}

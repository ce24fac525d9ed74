package client

import (
	"context"
	"errors"
	mathrand "math/rand/v2"
	"time"

	"github.com/evald/evald/internal/ctxtime"
)

// GetMany returns the values of up to 1000 keys of one group, which decides the cluster slot. Keys that do
// not exist are missing from the result.
//
// load gets, all at once, the keys that nobody else is loading. It leaves out those that do not exist. It
// is called again for keys that another process was loading and did not store. Get does not see the entries
// of GetMany.
func (c *Cache[T]) GetMany(ctx context.Context, group string, keys []string, load func(ctx context.Context, keys []string) (map[string]T, error)) (map[string]T, error) {
	found := make(map[string]T, len(keys))
	owner := randomToken()
	for {
		leased, waiting, err := c.lookMany(ctx, group, keys, owner, found)
		if err != nil {
			if !isFull(err) {
				go c.abandon(ctx, c.entries(group, keys), owner) // the request may have taken leases
			} else if keys = c.peekMany(ctx, group, keys, found); len(keys) == 0 {
				return found, nil
			}
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			if _, err := c.loadMany(ctx, keys, found, load); err != nil {
				return nil, err
			}
			return found, nil
		}
		if len(leased) > 0 {
			if err := c.fillMany(ctx, group, leased, owner, found, load); err != nil {
				return nil, err
			}
		}
		if len(waiting) == 0 {
			return found, nil
		}
		keys = waiting
		if !ctxtime.Sleep(ctx, 10*time.Millisecond+time.Duration(mathrand.Int64N(int64(20*time.Millisecond)))) {
			return nil, ctx.Err()
		}
	}
}

func (c *Cache[T]) entries(group string, keys []string) []string {
	out := make([]string, len(keys))
	for i, k := range keys {
		out[i] = tagged(c.o.Prefix, group, "many", k)
	}
	return out
}

// lookMany puts the cached values into found. It returns the keys that this caller must load, and those
// that another caller is loading.
func (c *Cache[T]) lookMany(ctx context.Context, group string, keys []string, owner string, found map[string]T) (leased, waiting []string, err error) {
	if len(keys) == 0 {
		return nil, nil, nil
	}
	r, err := c.ask(ctx, 5*len(keys), "cache_mget_or_lease", c.entries(group, keys), owner, ms(c.o.Lease), ms(c.o.Stale))
	if err != nil {
		return nil, nil, err
	}
	for _, key := range keys {
		state := r.str()
		text, cached := r.next().(string)
		lease := r.int() == 1
		r.ms()  // until the lease of another runs out
		r.int() // version
		if r.err != nil {
			return nil, nil, r.err
		}
		switch {
		case lease:
			leased = append(leased, key)
		case state == "negative":
		case !cached:
			waiting = append(waiting, key)
		default:
			v, err := c.decode(text)
			if err != nil {
				c.undecodable(err)
				leased = append(leased, key) // loaded, though not stored
				continue
			}
			found[key] = v
		}
	}
	return leased, waiting, nil
}

// loadMany loads keys and puts their values into found. It returns the encodings.
func (c *Cache[T]) loadMany(ctx context.Context, keys []string, found map[string]T,
	load func(ctx context.Context, keys []string) (map[string]T, error)) (map[string]string, error) {
	values, err := load(ctx, keys)
	if err != nil && !errors.Is(err, ErrNotFound) {
		return nil, err
	}
	texts := make(map[string]string, len(values))
	for _, key := range keys {
		if v, ok := values[key]; ok {
			if found[key], texts[key], err = c.roundTrip(key, v); err != nil {
				return nil, err
			}
		}
	}
	return texts, nil
}

// fillMany loads keys, stores them, and puts them into found.
func (c *Cache[T]) fillMany(ctx context.Context, group string, keys []string, owner string, found map[string]T, load func(ctx context.Context, keys []string) (map[string]T, error)) error {
	entries, stored := c.entries(group, keys), false
	stop := c.renew(ctx, entries, owner, func() {})
	defer func() { // also when load panics
		stop()
		if !stored {
			c.abandon(ctx, entries, owner)
		}
	}()
	start := time.Now()
	texts, err := c.loadMany(ctx, keys, found, load)
	if err != nil {
		return err
	}
	// Values and missing keys have different TTLs, so there are two calls.
	var here, gone []string
	var hereArgs, goneArgs []any
	for i, key := range keys {
		text, ok := texts[key]
		if !ok {
			gone, goneArgs = append(gone, entries[i]), append(goneArgs, "", 1)
			continue
		}
		here, hereArgs = append(here, entries[i]), append(hereArgs, text, 0)
	}
	took := ms(time.Since(start))
	fill := func(entries []string, ttl, stale time.Duration, args []any) bool {
		if len(entries) == 0 {
			return true
		}
		_, err := c.ask(ctx, 0, "cache_mfill", entries, append([]any{owner, ms(ttl), ms(stale), took}, args...)...)
		return err == nil
	}
	ok := fill(here, c.o.TTL, c.o.Stale, hereArgs)
	stored = fill(gone, c.o.Negative, 0, goneArgs) && ok
	return nil
}

// InvalidateMany says that keys of a group have changed, as Invalidate does.
func (c *Cache[T]) InvalidateMany(ctx context.Context, group string, keys ...string) error {
	for _, e := range c.entries(group, keys) {
		if _, err := c.require(ctx, 0, "cache_invalidate", []string{e}, "hard", ms(c.o.Lease)); err != nil {
			return err
		}
	}
	return nil
}

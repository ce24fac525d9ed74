package client

// This file keeps the middleware limiting while the server answers but refuses writes. The requests of that time are counted in this
// process, on top of the count that the server has. Counting them on a full server would let callers with many ids grow it without bound.

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// localGeneration is how many of the most recent keys localCounts remembers at least. It holds at most twice as many.
const localGeneration = 50_000

// refusesWrites reports whether the server is full, is not the key's primary or lacks replicas.
func refusesWrites(err error) bool {
	is := func(code string) bool { return redis.HasErrorPrefix(err, code+" ") }
	return isFull(err) || is("READONLY") || is("MOVED") || is("NOREPLICAS")
}

// allowOrCountLocally is AllowN for the middleware.
func (l *Limiter) allowOrCountLocally(ctx context.Context, id string, limit Limit, n int64) (Result, error) {
	res, err := l.AllowN(ctx, id, limit, n)
	if !refusesWrites(err) {
		return res, err
	}
	if n < 0 {
		return Result{}, fmt.Errorf("the cost %d is negative", n)
	}
	l.c.watchdog.Progress()
	l.c.logFailure("evald: the rate limit "+l.base+" cannot write to the server, so this process counts its own requests", err)
	units, window := limit.asWindow()
	stored, err := l.Peek(ctx, id, limit)
	if err != nil { // a full Redis also refuses to load the library
		stored = Result{Remaining: units}
	}
	stored.Limit = units
	return l.c.local.take(l.key(limit, id), stored, window, n), nil
}

func (l FixedWindow) asWindow() (int64, time.Duration)    { return l.Limit, l.Window }
func (l SlidingLog) asWindow() (int64, time.Duration)     { return l.Limit, l.Window }
func (l SlidingCounter) asWindow() (int64, time.Duration) { return l.Limit, l.Window }
func (l TokenBucket) asWindow() (int64, time.Duration) {
	return l.Capacity, time.Duration((l.Capacity+l.Refill-1)/l.Refill) * l.Interval
}
func (l GCRA) asWindow() (int64, time.Duration) {
	return l.Burst, time.Duration(float64(l.Period) * float64(l.Burst) / float64(l.Count))
}

// localCounts has a fixed window for each recently used key. It is safe for concurrent use.
type localCounts struct {
	mu            sync.Mutex
	recent, older map[[sha256.Size]byte]localWindow // by digest, because a caller may choose a long id
}

type localWindow struct {
	used int64
	ends time.Time
}

// take counts n units, if they fit into what the server's count leaves.
func (c *localCounts) take(key string, stored Result, window time.Duration, n int64) Result {
	digest, now := sha256.Sum256([]byte(key)), time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	w, found := c.recent[digest]
	if !found {
		w = c.older[digest]
		if c.recent == nil || len(c.recent) >= localGeneration {
			c.recent, c.older = map[[sha256.Size]byte]localWindow{}, c.recent
		}
	}
	if !now.Before(w.ends) {
		w = localWindow{ends: now}
	}
	res := Result{Allowed: n <= max(0, stored.Remaining-w.used), Limit: stored.Limit}
	if res.Allowed && n > 0 {
		if w.used == 0 {
			w.ends = now.Add(window)
		}
		w.used += n
	}
	c.recent[digest] = w
	res.Remaining, res.ResetAfter = max(0, stored.Remaining-w.used), max(stored.ResetAfter, w.ends.Sub(now))
	if n > res.Limit {
		res.RetryAfter = Never
	} else if !res.Allowed {
		res.RetryAfter = res.ResetAfter
	}
	return res
}

package patterns

import (
	"strconv"
	"testing"
)

// aheadOfTheClock is a fence counter as it is after the clock was set back. It has as many digits as any fence.
const aheadOfTheClock int64 = 8_000_000_000_000_000

const fenceCounter = "counter:{a}"

// eachIssuer runs test for every function that issues fences. acquire repeats the owner's call; take frees the lock first.
func eachIssuer(t *testing.T, test func(t *testing.T, c *caller, take, acquire func() int64)) {
	const lock = "lock:{a}"
	for name, call := range map[string]struct {
		keys  []string
		args  []any
		fence int // its place in the reply
	}{
		"lock_acquire":     {keys(lock, fenceCounter), []any{"me", 60000}, 1},
		"lock_force":       {keys(lock, fenceCounter), []any{"me", 60000}, 0},
		"leader_campaign":  {keys(lock, fenceCounter), []any{"me", 60000}, 1},
		"fairlock_acquire": {keys(lock, "queue:{a}", "alive:{a}", fenceCounter), []any{"me", 60000, 1000}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			each(t, func(t *testing.T, c *caller) {
				acquire := func() int64 { return c.call(name, call.keys, call.args...).([]any)[call.fence].(int64) }
				test(t, c, func() int64 {
					c.rdb.Del(ctx, lock)
					c.tick(1)
					return acquire()
				}, acquire)
			})
		})
	}
}

func TestFencesRiseWhenTheCounterIsRewound(t *testing.T) {
	eachIssuer(t, func(t *testing.T, c *caller, take, _ func() int64) {
		saved := take()
		for what, rewind := range map[string]func(){
			"restored":              func() { c.rdb.Set(ctx, fenceCounter, saved, 0) },
			"of an earlier release": func() { c.rdb.Set(ctx, fenceCounter, 3, 0) },
			"lost":                  func() { c.rdb.Del(ctx, fenceCounter) },
		} {
			take()
			issued := take()
			rewind()
			next := take()
			if stored := c.rdb.Get(ctx, fenceCounter).Val(); next <= issued || stored != strconv.FormatInt(next, 10) {
				t.Errorf("counter %s: fence %d after %d, stored as %s", what, next, issued, stored)
			}
		}
	})
}

func TestFencesRiseWhenTheClockIsSetBack(t *testing.T) {
	eachIssuer(t, func(t *testing.T, c *caller, take, acquire func() int64) {
		c.rdb.Set(ctx, fenceCounter, aheadOfTheClock, 0)
		for want := aheadOfTheClock + 1; want < aheadOfTheClock+4; want++ {
			if got, again := take(), acquire(); got != want || again != want {
				t.Fatalf("fence %d, and %d when the call is repeated, want %d", got, again, want)
			}
		}
	})
}

func TestHolderKeepsAFenceWhenTheCounterIsLost(t *testing.T) {
	eachIssuer(t, func(t *testing.T, c *caller, take, acquire func() int64) {
		held := take()
		c.rdb.Del(ctx, fenceCounter)
		if again := acquire(); again < held {
			t.Errorf("the holder of fence %d is told %d", held, again)
		}
	})
}

package client

import (
	"context"
	"slices"
	"time"
)

// Limit is one rate limit: FixedWindow, SlidingLog, SlidingCounter, TokenBucket or GCRA.
type Limit interface {
	// describe returns the algorithm's name and its parameters, three at most.
	describe() (algorithm string, params []any)
	// asWindow returns the units that it admits at once, and the time in which it regains them all.
	asWindow() (units int64, window time.Duration)
}

// FixedWindow admits Limit units per window. It is the cheapest, but up to twice the limit can pass around
// a window's edge.
type FixedWindow struct {
	Limit   int64
	Window  time.Duration
	Aligned bool // windows start at multiples of their length, not at the first call
}

// SlidingLog admits Limit units (up to 10,000) in any window, exactly, at about 100 bytes per unit.
type SlidingLog struct {
	Limit  int64
	Window time.Duration
}

// SlidingCounter admits about Limit units in any window, in constant space.
type SlidingCounter struct {
	Limit  int64
	Window time.Duration
}

// TokenBucket admits bursts of up to Capacity, then Refill units every Interval, in steps.
type TokenBucket struct {
	Capacity, Refill int64
	Interval         time.Duration
}

// GCRA admits Count units per Period, evenly, with bursts of up to Burst units at once (1 or more).
type GCRA struct {
	Burst, Count int64
	Period       time.Duration
}

func (l FixedWindow) describe() (string, []any) {
	aligned := 0
	if l.Aligned {
		aligned = 1
	}
	return "fixed", []any{l.Limit, ms(l.Window), aligned}
}
func (l SlidingLog) describe() (string, []any) { return "sliding_log", []any{l.Limit, ms(l.Window), 0} }
func (l SlidingCounter) describe() (string, []any) {
	return "sliding_counter", []any{l.Limit, ms(l.Window), 0}
}
func (l TokenBucket) describe() (string, []any) {
	return "token_bucket", []any{l.Capacity, l.Refill, ms(l.Interval)}
}
func (l GCRA) describe() (string, []any) { return "gcra", []any{l.Burst - 1, l.Count, ms(l.Period)} }

// Result is the result of a call against a limit.
type Result struct {
	Allowed   bool
	Limit     int64 // units that can be admitted at once
	Remaining int64
	// RetryAfter is the time after which the same call is admitted if nobody else calls. It is 0 if the
	// call was admitted, and Never if it cannot be.
	RetryAfter time.Duration
	ResetAfter time.Duration // time until nothing that was taken counts any more
}

// Never is the RetryAfter of a call that costs more than the limit.
const Never = time.Duration(-1)

func (r *reply) result() (Result, error) {
	limited := r.int() == 1
	res := Result{Allowed: !limited, Limit: r.int(), Remaining: r.int()}
	retry := r.int()
	switch {
	case !limited:
	case retry < 0:
		res.RetryAfter = Never
	default:
		res.RetryAfter = time.Duration(retry) * time.Millisecond
	}
	res.ResetAfter = r.ms()
	return res, r.err
}

// Limiter checks limits. The caller chooses the id: a user, an address, a route. A limiter keeps one count per id,
// whichever Limit a call passes, so give each purpose its own name.
type Limiter struct {
	c    *Client
	name string
	base string // what its keys begin with
}

// NewNamedLimiter returns a limiter that counts apart from those with other names. Its keys are
// rl:name:algorithm:{id}, so a change of algorithm starts a new count. It panics if the name is empty.
func NewNamedLimiter(c *Client, name string) *Limiter {
	return &Limiter{c: c, name: name, base: namespace("rl", "", name)}
}

// key returns the key of a limit, or one that belongs to it.
func (l *Limiter) key(limit Limit, id string, parts ...string) string {
	if l.name == Unnamed {
		return tagged(l.base, id, parts...)
	}
	algorithm, _ := limit.describe()
	return tagged(l.base+":"+algorithm, id, parts...)
}

// Allow takes one unit if the limit admits it. A call that is denied costs nothing.
func (l *Limiter) Allow(ctx context.Context, id string, limit Limit) (Result, error) {
	return l.AllowN(ctx, id, limit, 1)
}

// AllowN takes n units or none. With n = 0 it only looks.
func (l *Limiter) AllowN(ctx context.Context, id string, limit Limit, n int64) (Result, error) {
	return l.take(ctx, []string{l.key(limit, id)}, limit, n)
}

// AllowOnce is AllowN for an operation with an id. A repeated call, as after a timeout, charges nothing
// more. Refund can give the units back.
func (l *Limiter) AllowOnce(ctx context.Context, id string, limit Limit, n int64, operation string) (Result, error) {
	return l.take(ctx, []string{l.key(limit, id), l.key(limit, id, "op", operation)}, limit, n)
}

func (l *Limiter) take(ctx context.Context, keys []string, limit Limit, n int64) (Result, error) {
	algorithm, p := limit.describe()
	args := []any{p[0], p[1], p[2], n}
	switch algorithm {
	case "fixed":
		args = []any{p[0], p[1], n, p[2]}
	case "sliding_log", "sliding_counter":
		args = []any{p[0], p[1], n}
	}
	r, err := l.c.array(ctx, 5, "rl_"+algorithm, keys, args...)
	if err != nil {
		return Result{}, err
	}
	return r.result()
}

// Refund gives back the units that an operation took by AllowOnce. It does so once, however often it is called.
func (l *Limiter) Refund(ctx context.Context, id string, limit Limit, operation string) (Result, error) {
	algorithm, p := limit.describe()
	r, err := l.c.array(ctx, 5, "rl_refund", []string{l.key(limit, id), l.key(limit, id, "op", operation)},
		append([]any{algorithm}, p...)...)
	if err != nil {
		return Result{}, err
	}
	return r.result()
}

// Peek reads the state of a limit without taking units. It works on a replica, too.
func (l *Limiter) Peek(ctx context.Context, id string, limit Limit) (Result, error) {
	algorithm, p := limit.describe()
	r, err := l.c.array(ctx, 5, "rl_peek", []string{l.key(limit, id)}, append([]any{algorithm}, p...)...)
	if err != nil {
		return Result{}, err
	}
	return r.result()
}

// Reset forgets what an id has used.
func (l *Limiter) Reset(ctx context.Context, id string) error {
	var keys []string
	for _, limit := range []Limit{FixedWindow{}, SlidingLog{}, SlidingCounter{}, TokenBucket{}, GCRA{}} {
		keys = append(keys, l.key(limit, id))
	}
	keys = slices.Compact(keys)
	size := len(keys)
	if slices.ContainsFunc(keys, func(key string) bool { return slotOf(l.c.prefixed(key)) != slotOf(l.c.prefixed(keys[0])) }) {
		size = 1 // without a usable hash tag, each algorithm has its own slot
	}
	for batch := range slices.Chunk(keys, size) {
		if _, err := l.c.Call(ctx, "rl_reset", batch); err != nil {
			return err
		}
	}
	return nil
}

// AtMost takes as many units as a GCRA limit has now, up to most, and returns how many.
func (l *Limiter) AtMost(ctx context.Context, id string, limit GCRA, most int64) (int64, Result, error) {
	_, p := limit.describe()
	r, err := l.c.array(ctx, 6, "rl_at_most", []string{l.key(limit, id)}, append(p, most)...)
	if err != nil {
		return 0, Result{}, err
	}
	granted := r.int()
	res, err := r.result()
	return granted, res, err
}

// Named is one of several limits on the same id.
type Named struct {
	Name  string // unique among the id's limits, such as "second" or "day"
	Limit Limit
	Cost  int64 // 0 only looks
}

// AllowAll checks several limits of one id in one call: all are charged, or none. index is the limit that
// decides. This is the one with the longest wait or, if all admit the call, the one with the fewest units left.
func (l *Limiter) AllowAll(ctx context.Context, id string, limits ...Named) (res Result, index int, err error) {
	var keys []string
	var args []any
	for _, n := range limits {
		algorithm, p := n.Limit.describe()
		keys = append(keys, l.key(n.Limit, id, n.Name))
		args = append(append(append(args, algorithm), p...), n.Cost)
	}
	r, err := l.c.array(ctx, 7, "rl_multi", keys, args...)
	if err != nil {
		return Result{}, 0, err
	}
	r.int()
	index = int(r.int()) - 1
	res, err = r.result()
	return res, index, err
}

// Delay spaces calls out. It returns how long to wait before running. If that is more than most, allowed is
// false, and wait is the time after which the call would be accepted.
func (l *Limiter) Delay(ctx context.Context, id string, rate int64, period, most time.Duration) (wait time.Duration, allowed bool, err error) {
	r, err := l.c.array(ctx, 3, "rl_leaky", []string{tagged(l.base, id, "queue")}, rate, ms(period), ms(most), 1)
	if err != nil {
		return 0, false, err
	}
	allowed = r.int() == 0
	return r.ms(), allowed, r.err
}

// Strike counts a strike, such as a failed login. After limit strikes the id is blocked for base, then for
// twice as long with each further strike, up to most. Strikes are forgotten after a window without one.
// During a block no strike counts.
func (l *Limiter) Strike(ctx context.Context, id string, limit int64, window, base, most time.Duration) (Blocked, error) {
	return l.penalty(ctx, id, limit, window, base, most, 1)
}

// Blocked reads whether an id is blocked. Its arguments are those of Strike.
func (l *Limiter) Blocked(ctx context.Context, id string, limit int64, window, base, most time.Duration) (Blocked, error) {
	return l.penalty(ctx, id, limit, window, base, most, 0)
}

// Blocked is the state of an id's penalty.
type Blocked struct {
	Blocked    bool
	Strikes    int64
	RetryAfter time.Duration
}

func (l *Limiter) penalty(ctx context.Context, id string, limit int64, window, base, most time.Duration, cost int) (Blocked, error) {
	r, err := l.c.array(ctx, 3, "rl_penalty", []string{tagged(l.base, id, "strikes"), tagged(l.base, id, "block")}, limit,
		ms(window), ms(base), ms(most), cost)
	if err != nil {
		return Blocked{}, err
	}
	return Blocked{Blocked: r.int() == 1, Strikes: r.int(), RetryAfter: max(0, r.ms())}, r.err
}

// Enter counts a call in progress. An id may have only so many (most) at once. The call ends by Leave, or
// after the lease if its process dies. To enter the same call again renews its lease.
func (l *Limiter) Enter(ctx context.Context, id, call string, most int64, lease time.Duration) (Result, error) {
	r, err := l.c.array(ctx, 5, "rl_concurrency", []string{tagged(l.base, id, "calls")}, call, most, ms(lease))
	if err != nil {
		return Result{}, err
	}
	return r.result()
}

// Leave ends a call in progress. It returns ErrLost if its lease had run out.
func (l *Limiter) Leave(ctx context.Context, id, call string) error {
	n, err := l.c.integer(ctx, "sem_release", []string{tagged(l.base, id, "calls")}, call)
	if err == nil && n < 0 {
		err = ErrLost
	}
	return err
}

package client

// This file has the holds on a token bucket.

import (
	"context"
	"fmt"
	"time"
)

// Budget returns the token bucket of an id as an Account. Amounts are tokens, up to 10^9. A settled hold is known for 10 minutes.
// To reserve its id again begins new work, which is charged too.
func (l *Limiter) Budget(id string, bucket TokenBucket) *Account {
	return &Account{budgetCalls{l, id, bucket}}
}

// Reserve takes an estimate from a token bucket before the real use is known. Settle or Cancel ends the
// hold. If neither comes in time, the units go back to the bucket. A repeat extends the hold.
// [Limiter.Budget] has holds that renew themselves.
func (l *Limiter) Reserve(ctx context.Context, id string, bucket TokenBucket, operation string, estimate int64,
	hold time.Duration) (Result, error) {
	return budgetCalls{l, id, bucket}.take(ctx, operation, "", estimate, hold)
}

// Settle charges the units that were really used, also if the hold has expired. It returns ErrNotFound, and charges nothing, if the
// hold was settled or cancelled before, or expired more than 30 days ago.
func (l *Limiter) Settle(ctx context.Context, id string, bucket TokenBucket, operation string, actual int64) (remaining int64, err error) {
	r, err := l.c.array(ctx, 3, "rl_settle", l.reserveKeys(id), operation, actual, bucket.Capacity, bucket.Refill,
		ms(bucket.Interval))
	if err != nil {
		return 0, err
	}
	found := r.int() == 1
	r.int()
	remaining = r.int()
	if !found && r.err == nil {
		r.err = fmt.Errorf("settle %s: %w", operation, ErrNotFound)
	}
	return remaining, r.err
}

// Cancel ends a hold of which nothing was used. It returns ErrNotFound if the hold was ended before, or ran out.
func (l *Limiter) Cancel(ctx context.Context, id string, bucket TokenBucket, operation string) error {
	held, err := budgetCalls{l, id, bucket}.cancel(ctx, operation, "")
	if err == nil && !held {
		return fmt.Errorf("cancel %s: %w", operation, ErrNotFound)
	}
	return err
}

func (l *Limiter) reserveKeys(id string) []string {
	key := l.key(TokenBucket{}, id)
	return []string{key, key + ":holds", key + ":costs"}
}

type budgetCalls struct {
	l      *Limiter
	owner  string
	bucket TokenBucket
}

func (b budgetCalls) take(ctx context.Context, id, token string, amount int64, ttl time.Duration) (Result, error) {
	args := withToken(token, id, amount, b.bucket.Capacity, b.bucket.Refill, ms(b.bucket.Interval), ms(ttl))
	r, err := b.l.c.array(ctx, 5, "rl_reserve", b.l.reserveKeys(b.owner), args...)
	if err != nil {
		return Result{}, err
	}
	return r.result()
}

func (b budgetCalls) reserve(ctx context.Context, id, token string, amount int64, ttl time.Duration) (int64, error) {
	res, err := b.take(ctx, id, token, amount, ttl)
	if err == nil && !res.Allowed {
		err = &InsufficientError{Available: res.Remaining, RetryAfter: res.RetryAfter}
	}
	return res.Remaining, err
}

func (b budgetCalls) extend(ctx context.Context, id string, ttl time.Duration) (bool, error) {
	n, err := b.l.c.integer(ctx, "rl_extend", b.l.reserveKeys(b.owner), id, b.bucket.Capacity, b.bucket.Refill, ms(b.bucket.Interval), ms(ttl))
	return n == 1, err
}

func (b budgetCalls) settle(ctx context.Context, id, token string, amount int64) (outcome, remaining int64, err error) {
	args := withToken(token, id, amount, b.bucket.Capacity, b.bucket.Refill, ms(b.bucket.Interval))
	r, err := b.l.c.array(ctx, 4, "rl_settle", b.l.reserveKeys(b.owner), args...)
	if err != nil {
		return 0, 0, err
	}
	r.int()
	r.int()
	remaining = r.int()
	return r.int(), remaining, r.err
}

func (b budgetCalls) cancel(ctx context.Context, id, token string) (bool, error) {
	args := withToken(token, id, b.bucket.Capacity, b.bucket.Refill, ms(b.bucket.Interval))
	r, err := b.l.c.array(ctx, 3, "rl_cancel", b.l.reserveKeys(b.owner), args...)
	if err != nil {
		return false, err
	}
	return r.int() == 1, r.err
}

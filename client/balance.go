package client

// This file has the prepaid balance.

import (
	"cmp"
	"context"
	"time"
)

// BalanceOptions are the options of a Balance.
type BalanceOptions struct {
	// Retention is how long a settled id is known: 24 hours if it is 0, and at least a minute. All users of a balance should agree on it.
	Retention time.Duration
}

// Balance is a prepaid [Account], which does not refill and never expires. Amounts are whole numbers up to 10^15, such as cents.
// A hold returns ErrSettled if its id has been charged, and ErrConflict if the id has a hold of another amount.
type Balance struct {
	Account
	calls balanceCalls
}

// BalanceState is what Get reads.
type BalanceState struct {
	Balance   int64 // top-ups minus charges; negative: a debt
	Held      int64
	Available int64 // Balance minus Held
}

// NewBalance returns the balance of that name, which is 0 until its first top-up; no request is made.
func NewBalance(c *Client, name string, o BalanceOptions) *Balance {
	keys := []string{tagged("prepaid", name), tagged("prepaid", name, "holds"), tagged("prepaid", name, "costs")}
	calls := balanceCalls{c, keys, cmp.Or(o.Retention, 24*time.Hour)}
	return &Balance{Account{calls}, calls}
}

// TopUp adds an amount once for each id, such as that of a payment, and returns the balance. applied is false for a repeat.
// It returns ErrConflict if the id was used with another amount.
func (b *Balance) TopUp(ctx context.Context, id string, amount int64) (applied bool, balance int64, err error) {
	r, err := b.calls.c.array(ctx, 2, "balance_top_up", b.calls.keys[:1], id, amount)
	if err != nil {
		return false, 0, classifyBalanceError(err)
	}
	return r.int() == 1, r.int(), r.err
}

// Get reads the balance.
func (b *Balance) Get(ctx context.Context) (BalanceState, error) {
	for {
		r, err := b.calls.c.array(ctx, 4, "balance_get", b.calls.keys)
		if err != nil {
			return BalanceState{}, err
		}
		state := BalanceState{Balance: r.int(), Held: r.int(), Available: r.int()}
		if backlog := r.int(); backlog == 0 {
			return state, r.err
		}
		if err := b.calls.reap(ctx); err != nil {
			return BalanceState{}, err
		}
	}
}

func classifyBalanceError(err error) error {
	switch {
	case failedWith(err, "CONFLICT "):
		return classified{err, ErrConflict}
	case failedWith(err, "SETTLED "):
		return classified{err, ErrSettled}
	}
	return err
}

type balanceCalls struct {
	c         *Client
	keys      []string // account, holds, costs
	retention time.Duration
}

// reap releases expired holds, if there are more than a call does in passing.
func (b balanceCalls) reap(ctx context.Context) error {
	_, err := b.c.integer(ctx, "balance_reap", b.keys)
	return err
}

func (b balanceCalls) reserve(ctx context.Context, id string, amount int64, ttl time.Duration) (int64, error) {
	for {
		r, err := b.c.array(ctx, 3, "balance_reserve", b.keys, id, amount, ms(ttl))
		if err != nil {
			return 0, classifyBalanceError(err)
		}
		held, available, backlog := r.int() == 1, r.int(), r.int()
		switch {
		case held || r.err != nil:
			return available, r.err
		case backlog == 0:
			return available, &InsufficientError{Available: available, RetryAfter: Never}
		}
		if err := b.reap(ctx); err != nil {
			return 0, err
		}
	}
}

func (b balanceCalls) extend(ctx context.Context, id string, ttl time.Duration) (bool, error) {
	n, err := b.c.integer(ctx, "balance_extend", b.keys, id, ms(ttl))
	return n == 1, err
}

func (b balanceCalls) settle(ctx context.Context, id string, amount int64) (outcome, remaining int64, err error) {
	r, err := b.c.array(ctx, 2, "balance_settle", b.keys, id, amount, ms(b.retention))
	if err != nil {
		return 0, 0, classifyBalanceError(err)
	}
	return r.int(), r.int(), r.err
}

func (b balanceCalls) cancel(ctx context.Context, id string) (bool, error) {
	n, err := b.c.integer(ctx, "balance_cancel", b.keys, id)
	return n == 1, err
}

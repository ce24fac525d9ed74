package client

// This file has the prepaid balance.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// BalanceOptions are the options of a Balance.
type BalanceOptions struct {
	// Retention is how long the id of a charge is known, and so how long it can be refunded: 24 hours if it is 0, at least a minute, and
	// at most ten years. All users of a balance should agree on it.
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
	Balance   int64 // top-ups and refunds minus charges; negative: a debt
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

// Charge takes an amount once for each id, or returns an *InsufficientError. It returns ErrConflict if the id was charged, or has a
// hold, with another amount.
func (b *Balance) Charge(ctx context.Context, id string, amount int64) (s Settlement, err error) {
	err = b.calls.whenCovered(ctx, func() (covered bool, r *reply, err error) {
		if r, err = b.calls.array(ctx, 4, "balance_charge", id, amount, ms(b.calls.retention)); err != nil {
			return false, nil, err
		}
		outcome, balance := r.int(), r.int()
		if outcome >= 0 {
			s = Settlement{map[int64]SettleOutcome{0: SettleRepeat, 1: SettleCharged}[outcome], balance}
		}
		return outcome >= 0, r, nil
	})
	return s, err
}

// Refund is the result of a refund.
type Refund struct {
	Applied  bool  // false: a repeat, which added nothing
	Refunded int64 // the sum of the charge's refunds
	Balance  int64
}

// Refund gives back what is left of a charge, settlement or checkout. It returns ErrLost if the id was not charged within the retention.
func (b *Balance) Refund(ctx context.Context, charge string) (Refund, error) {
	return b.refund(ctx, charge)
}

// RefundPart gives back an amount of a charge, once for each id. It returns ErrConflict if less is left of the charge, or if the id was
// used with another amount.
func (b *Balance) RefundPart(ctx context.Context, charge, id string, amount int64) (Refund, error) {
	return b.refund(ctx, charge, amount, id)
}

func (b *Balance) refund(ctx context.Context, charge string, part ...any) (Refund, error) {
	r, err := b.calls.array(ctx, 3, "balance_refund", append([]any{charge}, part...)...)
	if err != nil {
		return Refund{}, err
	}
	outcome := r.int()
	if outcome < 0 {
		return Refund{}, classified{fmt.Errorf("%s was not charged, or its retention has passed, so nothing was refunded", charge), ErrLost}
	}
	return Refund{outcome == 1, r.int(), r.int()}, r.err
}

// BalanceEntry is one change of a balance.
type BalanceEntry struct {
	Kind    string // "top_up", "charge" or "refund"
	ID      string // of the top-up or the charge; a refund has that of its charge
	Amount  int64
	Balance int64 // after it
	At      time.Time
}

// History returns the last 100 changes of the balance, newest first.
func (b *Balance) History(ctx context.Context) ([]BalanceEntry, error) {
	r, err := b.calls.c.array(ctx, 0, "balance_history", b.calls.keys[:1])
	if err != nil {
		return nil, err
	}
	var entries []BalanceEntry
	for r.more() && r.err == nil {
		entries = append(entries, BalanceEntry{r.str(), r.str(), r.int(), r.int(), time.UnixMilli(r.int())})
	}
	return entries, r.err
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

// array calls a function that has the balance's three keys.
func (b balanceCalls) array(ctx context.Context, n int, name string, args ...any) (*reply, error) {
	r, err := b.c.array(ctx, n, name, b.keys, args...)
	return r, classifyBalanceError(err)
}

// whenCovered makes a call that needs funds, whose reply continues with what is available and the backlog of expired holds. It repeats
// the call while releasing these can help. It sends nothing if the retention is invalid, which the server would say only after the work.
func (b balanceCalls) whenCovered(ctx context.Context, call func() (covered bool, r *reply, err error)) error {
	if b.retention < time.Minute || ms(b.retention) > maxMillis {
		return errors.New("the retention of a balance must be at least a minute, and at most ten years")
	}
	for {
		covered, r, err := call()
		if err != nil {
			return err
		}
		available, backlog := r.int(), r.int()
		switch {
		case covered || r.err != nil:
			return r.err
		case backlog == 0:
			return &InsufficientError{Available: available, RetryAfter: Never}
		}
		if err := b.reap(ctx); err != nil {
			return err
		}
	}
}

func (b balanceCalls) reserve(ctx context.Context, id, token string, amount int64, ttl time.Duration) (available int64, err error) {
	err = b.whenCovered(ctx, func() (covered bool, r *reply, err error) {
		if r, err = b.array(ctx, 3, "balance_reserve", withToken(token, id, amount, ms(ttl))...); err != nil {
			return false, nil, err
		}
		available, _ = r.list[1].(int64)
		return r.int() == 1, r, nil
	})
	return available, err
}

func (b balanceCalls) extend(ctx context.Context, id string, ttl time.Duration) (bool, error) {
	n, err := b.c.integer(ctx, "balance_extend", b.keys, id, ms(ttl))
	return n == 1, err
}

func (b balanceCalls) settle(ctx context.Context, id, token string, amount int64) (outcome, remaining int64, err error) {
	r, err := b.array(ctx, 2, "balance_settle", withToken(token, id, amount, ms(b.retention))...)
	if err != nil {
		return 0, 0, err
	}
	return r.int(), r.int(), r.err
}

func (b balanceCalls) cancel(ctx context.Context, id, token string) (bool, error) {
	n, err := b.c.integer(ctx, "balance_cancel", b.keys, withToken(token, id)...)
	return n == 1, err
}

package client

// This file has what budgets and prepaid balances share: holds and their settlement.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrSettled means that a balance has already charged the id, so its work must not be done again.
var ErrSettled = errors.New("already charged")

// InsufficientError means that an account cannot cover a hold. It is an ErrTaken.
type InsufficientError struct {
	Available  int64
	RetryAfter time.Duration // until a budget covers the hold; Never for a balance, or a hold above the capacity
}

func (e *InsufficientError) Error() string { return fmt.Sprintf("only %d is available", e.Available) }

// Unwrap returns ErrTaken.
func (e *InsufficientError) Unwrap() error { return ErrTaken }

// classified is an error that errors.Is also takes for its class. It keeps its own text.
type classified struct {
	error
	class error
}

func (e classified) Unwrap() []error { return []error{e.class, e.error} }

// SettleOutcome tells which call has charged an id.
type SettleOutcome string

// The outcomes of a settlement. With each of them the amount has been charged exactly once.
const (
	SettleCharged SettleOutcome = "charged" // by this call
	SettleLate    SettleOutcome = "late"    // by this call, after the hold had ended
	SettleRepeat  SettleOutcome = "repeat"  // by an earlier call, or an attempt whose reply was lost
)

// Settlement is the result of a charge.
type Settlement struct {
	Outcome   SettleOutcome
	Remaining int64 // a budget's free tokens, or a balance, which includes what is on hold and may be negative
}

// accountCalls are the functions of one kind of account. A token names one attempt among those that share a hold, and "" is none.
type accountCalls interface {
	reserve(ctx context.Context, id, token string, amount int64, ttl time.Duration) (available int64, err error)
	extend(ctx context.Context, id string, ttl time.Duration) (held bool, err error)
	// settle returns the outcome as the function numbers it.
	settle(ctx context.Context, id, token string, amount int64) (outcome, remaining int64, err error)
	cancel(ctx context.Context, id, token string) (held bool, err error)
}

// withToken returns the arguments of a call whose last one is an optional token.
func withToken(token string, args ...any) []any {
	if token == "" {
		return args
	}
	return append(args, token)
}

// Account is what work is charged to: a [Limiter.Budget] or a [Balance]. A hold sets an estimate aside under an id, such as an order
// number, and a settlement charges the actual amount once. Use Do or Hold for work in this process, and Reserve, Settle and Cancel
// if another process ends the hold. A ttl of 0 means 10 s.
type Account struct{ calls accountCalls }

// Reserve holds an amount for ttl, and returns what is still available, or an *InsufficientError. A repeat holds nothing more,
// and extends the hold.
func (a *Account) Reserve(ctx context.Context, id string, amount int64, ttl time.Duration) (available int64, err error) {
	return a.reserve(ctx, id, "", amount, ttl)
}

func (a *Account) reserve(ctx context.Context, id, token string, amount int64, ttl time.Duration) (int64, error) {
	if amount < 1 {
		return 0, errors.New("the amount of a hold must be at least 1")
	}
	return a.calls.reserve(ctx, id, token, amount, LockOptions{TTL: ttl}.withDefaults().TTL)
}

// Settle charges the actual amount of a hold, which may exceed it. It returns ErrConflict if the id was settled with another amount.
// It returns ErrLost, and charges nothing, if the id is unknown: its hold was cancelled or expired more than 30 days ago, or its
// settlement is forgotten.
func (a *Account) Settle(ctx context.Context, id string, amount int64) (Settlement, error) {
	return a.settle(ctx, id, "", amount)
}

func (a *Account) settle(ctx context.Context, id, token string, amount int64) (Settlement, error) {
	outcome, remaining, err := a.calls.settle(ctx, id, token, amount)
	switch {
	case err != nil:
		return Settlement{}, err
	case outcome == 1:
		return Settlement{SettleCharged, remaining}, nil
	case outcome == 2:
		return Settlement{SettleLate, remaining}, nil
	case outcome == 0:
		return Settlement{SettleRepeat, remaining}, nil
	case outcome == -2:
		return Settlement{}, settledOtherwise(id)
	}
	return Settlement{}, classified{fmt.Errorf("the hold %s is unknown, so this call charged nothing", id), ErrLost}
}

func settledOtherwise(id string) error {
	return classified{fmt.Errorf("CONFLICT the hold %s was settled with another amount", id), ErrConflict}
}

// Cancel ends a hold without a charge, and reports whether it was still held. It leaves a settlement alone. Work that runs
// under the hold loses it, and is still charged if it settles.
func (a *Account) Cancel(ctx context.Context, id string) (held bool, err error) {
	return a.calls.cancel(ctx, id, "")
}

// Hold is Reserve for a hold that renews itself until it is settled or cancelled. It stays for ttl after this process has died.
// Holds with the same id share the amount, and are charged once. One of them cannot cancel the others.
func (a *Account) Hold(ctx context.Context, id string, amount int64, ttl time.Duration) (*Hold, error) {
	o, token, start := LockOptions{TTL: ttl}.withDefaults(), randomToken(), time.Now()
	if _, err := a.reserve(ctx, id, token, amount, o.TTL); err != nil {
		return nil, err
	}
	lease := &Lock{
		token: token,
		renew: func(ctx context.Context) (bool, error) { return a.calls.extend(ctx, id, o.TTL) },
		free:  func(context.Context) (bool, error) { return true, nil }, // only ends the renewals: Hold settles or cancels
	}
	if _, _, err := lease.hold(ctx, o, start, nil); err != nil {
		return nil, err
	}
	return &Hold{account: a, id: id, used: amount, lease: lease}, nil
}

// Do runs f under a Hold, which f settles with the actual amount. If it does not, Do charges the whole hold when f succeeds, and
// cancels it when f fails. f's context ends when ctx does or when the hold is lost. Work that succeeds in spite of that is charged,
// and Do returns nil.
func (a *Account) Do(ctx context.Context, id string, amount int64, ttl time.Duration,
	f func(ctx context.Context, h *Hold) error) (err error) {
	h, err := a.Hold(ctx, id, amount, ttl)
	if err != nil {
		return err
	}
	work, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(h.Context(), func() {
		if cause := context.Cause(h.Context()); errors.Is(cause, ErrLost) {
			cancel(cause)
		}
	})
	succeeded := false // stays so if f panics
	defer func() {
		stop()
		cancel(nil)
		if finishErr := h.finish(ctx, succeeded); err == nil {
			err = finishErr
		}
	}()
	err = f(work, h)
	succeeded = err == nil
	return err
}

package client

// This file has the hold that renews itself.

import (
	"context"
	"errors"
	"sync"
	"time"
)

// settleTimeout is how long a settlement is repeated. It is longer than for a release, because no expiry makes up for a missed one.
const settleTimeout = 30 * time.Second

// Hold is an amount of an [Account] that is set aside for running work. It renews itself like a [Lock], and is safe for use by
// many goroutines.
type Hold struct {
	account *Account
	id      string
	lease   *Lock

	mu        sync.Mutex
	used      int64       // the last amount passed to Settle, or else that of the hold
	attempted bool        // Settle was called
	settled   *Settlement // the server's confirmation
	cancelled bool
}

// Context ends when the hold is settled, cancelled or lost. If it was lost, context.Cause returns ErrLost: other work may then
// spend its amount. Stop, and settle what was used.
func (h *Hold) Context() context.Context { return h.lease.ctx }

// Settle charges the actual amount once, also if the hold was lost. It works when ctx has ended. During an outage it retries for
// 30 s, and then returns an ErrUnknownOutcome: repeat it. Its other errors are those of [Account.Settle].
func (h *Hold) Settle(ctx context.Context, amount int64) (Settlement, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.settle(ctx, amount)
}

func (h *Hold) settle(ctx context.Context, amount int64) (s Settlement, err error) {
	if h.settled != nil {
		if amount != h.used {
			return s, settledOtherwise(h.id)
		}
		return Settlement{SettleRepeat, h.settled.Remaining}, nil
	}
	h.lease.end(context.Canceled)
	h.used, h.attempted = amount, true
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleTimeout)
	defer cancel()
	_, _, err = untilAnswered(ctx, func(ctx context.Context) (_ bool, err error) {
		s, err = h.account.settle(ctx, h.id, h.lease.token, amount)
		return true, err
	})
	if err == nil {
		h.settled = &s
	} else if isOutage(err) && !errors.Is(err, ErrUnknownOutcome) { // an earlier attempt may have charged
		err = &UnknownOutcomeError{Err: err}
	}
	return s, err
}

// Cancel ends the hold without a charge. It does nothing if the hold is lost or Settle has been called, so it can be deferred.
// The amount stays on hold for other attempts with the same id. If Cancel fails, the hold expires.
func (h *Hold) Cancel(ctx context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.cancel(ctx)
}

func (h *Hold) cancel(ctx context.Context) error {
	h.cancelled = true
	if h.lease.ctx.Err() != nil { // its work may still settle what it has used
		return nil
	}
	h.lease.end(context.Canceled)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_, err := h.account.calls.cancel(ctx, h.id, h.lease.token)
	return err
}

// finish ends the hold after its work, and completes a settlement that has failed.
func (h *Hold) finish(ctx context.Context, succeeded bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.attempted && (h.cancelled || !succeeded) {
		return h.cancel(ctx)
	}
	_, err := h.settle(ctx, h.used)
	return err
}

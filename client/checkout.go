package client

// This file has the checkout: a request with an idempotency key, whose price is held and charged with it.

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// CheckoutOptions are the options of [Balance.Checkout]. A field that is zero has the value named beside it.
type CheckoutOptions struct {
	// Fingerprint says what is ordered. A repeat of the id with another fingerprint is a conflict, and one with the same keeps the
	// first price. Without a fingerprint, another price is a conflict.
	Fingerprint string
	// Lease is how long repeats get ErrTaken after this process has died: 30 s.
	Lease time.Duration
	// Hold is how long after that the price stays on hold, so that a retry is funded: 15 minutes.
	Hold time.Duration
}

// Checkout sells something once for each order id. It holds the price, runs deliver, and then charges the price and stores deliver's
// response in one step. For the balance's retention, every repeat gets that response.
//
// Before deliver runs, it returns an *InsufficientError, ErrTaken while another attempt is delivering, or ErrConflict if the id was used
// with another fingerprint. If deliver fails, nothing is charged, so it must fail only if it had no effect. If it cannot tell, it
// returns an ErrUnknownOutcome, and the price stays on hold for a retry.
//
// deliver's context has the values of ctx, but never ends: a delivery that was interrupted could not be charged. deliver runs again if an
// attempt dies or loses the server for longer than its lease, so it must deliver each order id once.
//
// During an outage the charge is retried until ctx ends, and for one lease more. If it fails, the response comes with ErrNotStored.
// Repeat the checkout then, as after any outage.
func (b *Balance) Checkout(ctx context.Context, id string, price int64, o CheckoutOptions,
	deliver func(ctx context.Context) (status, body string, err error)) (status, body string, err error) {
	lease, hold := cmp.Or(o.Lease, 30*time.Second), cmp.Or(o.Hold, 15*time.Minute)
	c, token := b.calls.c, randomToken()
	keys := append(slices.Clip(b.calls.keys), b.calls.keys[0]+":order:"+keySegment(id))
	call := func(ctx context.Context, name string, args ...any) (bool, error) {
		n, err := c.integer(ctx, name, keys, append([]any{id, token}, args...)...)
		return n == 1, err
	}
	return request{
		lease: lease,
		grace: max(lease, releaseTimeout),
		begin: func(ctx context.Context) (state string, stored response, err error) {
			err = b.calls.whenCovered(ctx, func() (covered bool, r *reply, err error) {
				if r, err = c.array(ctx, 5, "balance_checkout", keys, id, price, token, o.Fingerprint, ms(lease), ms(hold)); err != nil {
					return false, nil, classifyBalanceError(err)
				}
				state, stored = r.str(), response{r.str(), r.str()}
				return state != "insufficient", r, nil
			})
			return state, stored, err
		},
		extend: func(ctx context.Context) (bool, error) {
			return call(ctx, "balance_checkout_extend", ms(lease), ms(hold))
		},
		abort: func(ctx context.Context) (bool, error) { return call(ctx, "balance_checkout_abort") },
		complete: func(ctx context.Context, own *response) (bool, error) {
			r, err := c.array(ctx, 3, "balance_checkout_complete", keys, id, price, token, o.Fingerprint, own.status, own.body,
				ms(b.calls.retention))
			if err != nil || r.int() < 0 {
				return false, classifyBalanceError(err)
			}
			*own = response{r.str(), r.str()}
			return true, r.err
		},
	}.run(ctx, func(ctx context.Context) (string, string, error) { return deliver(context.WithoutCancel(ctx)) })
}

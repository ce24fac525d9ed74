package client

// This file runs requests once, under idempotency keys. The TypeScript and Python clients follow the same rules.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrNotStored means that the work of [Client.Idempotent] has run, but its response was not stored, or may not have been.
var ErrNotStored = errors.New("the work has run, but its response was not stored")

// Idempotent runs a request that must take effect once. The first caller with a key runs f, and its status
// and body are kept for ttl. Whoever repeats the request gets them.
//
// It returns ErrTaken while the first caller is still running f. It returns ErrConflict if the key was used
// for another request, which has another fingerprint: a digest of method, path and body. If f fails,
// nothing is kept and the request may be tried again. So f must return an error only if it had no effect.
//
// The key is leased for the time lock, and renewed while f runs. f's context ends when ctx does, or with the cause ErrLost when
// the lease is lost. If the lease has passed when the server's reply arrives, f does not run and the error is ErrLost.
//
// The response of f is stored even after that, unless another caller has started. During an outage that is retried until ctx
// ends, and for 5 s more. If it fails, the response comes with ErrNotStored, and also ErrLost if another caller has the key.
func (c *Client) Idempotent(ctx context.Context, key, fingerprint string, lock, ttl time.Duration,
	f func(ctx context.Context) (status, body string, err error)) (status, body string, err error) {
	if ms(ttl) < 1 || ms(ttl) > maxMillis { // the server would refuse it only after f has run
		return "", "", errors.New("the ttl of an idempotency key must be above 0, and at most ten years")
	}
	record, o, token, ran := []string{tagged("idem", key)}, LockOptions{TTL: lock}, randomToken(), false
	call := func(ctx context.Context, name string, args ...any) (bool, error) {
		n, err := c.integer(ctx, name, record, append([]any{token}, args...)...)
		return n == 1, err
	}
	l := &Lock{
		token: token,
		renew: func(ctx context.Context) (bool, error) { return call(ctx, "idem_extend", ms(lock)) },
		free: func(ctx context.Context) (bool, error) {
			if ran { // f had its effect: never give the key back now
				return true, nil
			}
			return call(ctx, "idem_abort")
		},
	}
	start := time.Now()
	// The record need not outlive its lease, because the completion has the fingerprint.
	r, err := c.array(ctx, 4, "idem_begin", record, token, fingerprint, ms(lock), 0)
	if err != nil {
		l.abandon(ctx, o)
		return "", "", err
	}
	switch state, _ := r.str(), r.int(); state {
	case "done":
		return r.str(), r.str(), r.err
	case "in_flight":
		return "", "", ErrTaken
	case "mismatch":
		return "", "", ErrConflict
	}
	hold := func(ctx context.Context) (*Lock, error) {
		l, _, err := l.hold(ctx, o, start, r.err)
		return l, err
	}
	err = do(ctx, hold, func(ctx context.Context, _ *Lock) (err error) {
		status, body, err = f(ctx)
		ran = err == nil
		if errors.Is(err, context.Canceled) && errors.Is(context.Cause(ctx), ErrLost) {
			return fmt.Errorf("%w: %w", ErrLost, err)
		}
		return err
	})
	if !ran {
		return "", "", err
	}
	return status, body, storeResponse(ctx, func(ctx context.Context) (bool, error) {
		return call(ctx, "idem_complete", status, body, ms(ttl), fingerprint)
	})
}

// storeResponse repeats a completion until the server replies, or until releaseTimeout after the end of ctx.
func storeResponse(ctx context.Context, complete func(ctx context.Context) (bool, error)) error {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(releaseTimeout, cancel) })()
	switch stored, _, err := untilAnswered(longer, complete); {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	case !stored:
		return fmt.Errorf("%w: %w", ErrNotStored, ErrLost)
	}
	return nil
}

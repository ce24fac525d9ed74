package client

// This file runs requests once, under idempotency keys. The TypeScript and Python clients follow the same rules.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrNotStored means that the work of [Client.Idempotent] or [Balance.Checkout] has run,
// but its response was not stored, or may not have been.
var ErrNotStored = errors.New("the work has run, but its response was not stored")

// Idempotent runs a request that must take effect once. The first caller with a key runs f, and its status
// and body are kept for ttl. Whoever repeats the request gets them.
//
// It returns ErrTaken while the first caller is still running f. It returns ErrConflict if the key was used
// for another request, which has another fingerprint: a digest of method, path and body. If f fails,
// nothing is kept and the request may be tried again. So f must return an error only if it had no effect. After a panic or an
// ErrUnknownOutcome of f, the key stays taken until its lease ends. An empty key is an error.
//
// The key is leased for the time lock, and renewed while f runs. f's context ends when ctx does, or with the cause ErrLost when
// the lease is lost. If the lease has passed when the server's reply arrives, f does not run and the error is ErrLost.
//
// The response of f is stored even after that, unless another caller has started. During an outage that is retried until ctx
// ends, and for 5 s more. If it fails, the response comes with ErrNotStored, and also ErrLost if another caller has the key.
func (c *Client) Idempotent(ctx context.Context, key, fingerprint string, lock, ttl time.Duration,
	f func(ctx context.Context) (status, body string, err error)) (status, body string, err error) {
	if key == "" { // all requests without a key would share one response
		return "", "", errors.New("an idempotency key must not be empty")
	}
	if ms(ttl) < 1 || ms(ttl) > maxMillis { // the server would refuse it only after f has run
		return "", "", errors.New("the ttl of an idempotency key must be above 0, and at most ten years")
	}
	record, token := []string{tagged("idem", key)}, randomToken()
	call := func(ctx context.Context, name string, args ...any) (bool, error) {
		n, err := c.integer(ctx, name, record, append([]any{token}, args...)...)
		return n == 1, err
	}
	return request{
		lease: lock,
		grace: releaseTimeout,
		begin: func(ctx context.Context) (string, response, error) {
			// The record need not outlive its lease, because the completion has the fingerprint.
			r, err := c.array(ctx, 4, "idem_begin", record, token, fingerprint, ms(lock), 0)
			if err != nil {
				return "", response{}, err
			}
			state, _ := r.str(), r.int()
			return state, response{r.str(), r.str()}, r.err
		},
		extend: func(ctx context.Context) (bool, error) { return call(ctx, "idem_extend", ms(lock)) },
		abort:  func(ctx context.Context) (bool, error) { return call(ctx, "idem_abort") },
		complete: func(ctx context.Context, r *response) (bool, error) {
			return call(ctx, "idem_complete", r.status, r.body, ms(ttl), fingerprint)
		},
	}.run(ctx, f)
}

type response struct{ status, body string }

// A request is one attempt at work that must take effect once. Its calls share a token.
type request struct {
	lease time.Duration
	grace time.Duration // how long a completion is repeated after the caller's context has ended
	// begin returns the function's state, and with "done" the stored response.
	begin         func(ctx context.Context) (state string, stored response, err error)
	extend, abort func(ctx context.Context) (bool, error)
	// complete reports whether a response is stored. It replaces r if that is another attempt's.
	complete func(ctx context.Context, r *response) (bool, error)
}

func (q request) run(ctx context.Context, f func(ctx context.Context) (status, body string, err error)) (status, body string, err error) {
	o, start := LockOptions{TTL: q.lease}, time.Now()
	ran, mayHaveEffect := false, false
	l := &Lock{renew: q.extend, free: func(ctx context.Context) (bool, error) {
		if mayHaveEffect {
			return true, nil
		}
		return q.abort(ctx)
	}}
	state, r, err := q.begin(ctx)
	switch {
	case errors.Is(err, ErrUnknownOutcome): // it may have started
		l.abandon(ctx, o)
		return "", "", err
	case err != nil:
		return "", "", err
	case state == "done":
		return r.status, r.body, nil
	case state == "in_flight":
		return "", "", ErrTaken
	case state == "mismatch":
		return "", "", ErrConflict
	}
	hold := func(ctx context.Context) (*Lock, error) {
		l, _, err := l.hold(ctx, o, start, nil)
		return l, err
	}
	err = do(ctx, hold, func(ctx context.Context, _ *Lock) (err error) {
		mayHaveEffect = true // stays so if f panics
		r.status, r.body, err = f(ctx)
		ran = err == nil
		mayHaveEffect = ran || errors.Is(err, ErrUnknownOutcome)
		if errors.Is(err, context.Canceled) && errors.Is(context.Cause(ctx), ErrLost) {
			return fmt.Errorf("%w: %w", ErrLost, err)
		}
		return err
	})
	if !ran {
		return "", "", err
	}
	err = q.store(ctx, &r)
	return r.status, r.body, err
}

// store repeats the completion until the server replies, or until q.grace after the end of ctx.
func (q request) store(ctx context.Context, r *response) error {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(q.grace, cancel) })()
	switch stored, _, err := untilAnswered(longer, func(ctx context.Context) (bool, error) { return q.complete(ctx, r) }); {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNotStored, err)
	case !stored:
		return fmt.Errorf("%w: %w", ErrNotStored, ErrLost)
	}
	return nil
}

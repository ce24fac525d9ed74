package client

import (
	"context"
	"time"

	"github.com/evald/evald/internal/ctxtime"
)

// Idempotent runs a request that must take effect once. The first caller with a key runs f, and its status
// and body are kept for ttl. Whoever repeats the request gets them.
//
// It returns ErrTaken while the first caller is still running f. It returns ErrConflict if the key was used
// for another request, which has another fingerprint: a digest of method, path and body. If f fails,
// nothing is kept and the request may be tried again. So f must return an error only if it had no effect.
//
// The key is reserved for the time lock, without renewal: choose it longer than f can take. If that time has passed
// when the server's reply arrives, f does not run and the error is ErrLost.
func (c *Client) Idempotent(ctx context.Context, key, fingerprint string, lock, ttl time.Duration, f func(ctx context.Context) (status, body string, err error)) (status, body string, err error) {
	record, token := []string{tagged("idem", key)}, randomToken()
	start := time.Now()
	r, err := c.array(ctx, 4, "idem_begin", record, token, fingerprint, ms(lock))
	if err != nil {
		return "", "", err
	}
	state := r.str()
	r.int()
	status, body = r.str(), r.str()
	switch state {
	case "done":
		return status, body, r.err
	case "in_flight":
		return "", "", ErrTaken
	case "mismatch":
		return "", "", ErrConflict
	}
	completed := false
	defer func() { // also when f panics
		if !completed {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			c.Call(ctx, "idem_abort", record, token)
		}
	}()
	if time.Since(start) >= validity(lock) {
		return "", "", ErrLost
	}
	if status, body, err = f(ctx); err != nil {
		return "", "", err
	}
	completed = true // f had its effect: never give the key back now
	for {
		_, err = c.Call(context.WithoutCancel(ctx), "idem_complete", record, token, status, body, ms(ttl)) // safe to repeat
		if err == nil || ctx.Err() != nil {
			return status, body, err
		}
		ctxtime.Sleep(ctx, 20*time.Millisecond)
	}
}

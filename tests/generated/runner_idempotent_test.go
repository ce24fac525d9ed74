package generated

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/evald/evald/client"
)

// A call is a request with an idempotency key that runs in the background, until it is told to finish.
type call struct {
	working, finish, done chan struct{}
	lost                  atomic.Bool // its work was told so
	result                any
	err                   error
}

func idempotentOperations() map[string]operation {
	type options struct {
		Key, Fingerprint, Body string
		Lease                  millis
		TTL                    *millis
		Fail, Unknown, Obey    bool  // the work fails; it cannot tell whether it had an effect; it stops when its lease is lost
		Price                  int64 // makes it a checkout
		User                   *string
	}
	run := func(ctx context.Context, a *app, o options, work func(context.Context) error) (any, error) {
		ttl := 24 * time.Hour
		if o.TTL != nil {
			ttl = o.TTL.duration()
		}
		f := func(ctx context.Context) (string, string, error) { return "201", o.Body, work(ctx) }
		if o.Price != 0 {
			wallet := client.NewBalance(a.Client, *cmp.Or(o.User, new("ann")), client.BalanceOptions{})
			options := client.CheckoutOptions{Fingerprint: o.Fingerprint, Lease: o.Lease.duration()}
			status, body, err := wallet.Checkout(ctx, o.Key, o.Price, options, f)
			return object{"status": status, "body": body}, err
		}
		status, body, err := a.Idempotent(ctx, o.Key, o.Fingerprint, cmp.Or(o.Lease, 30_000).duration(), ttl, f)
		return object{"status": status, "body": body}, err
	}
	return map[string]operation{
		"connect.idempotent": op(func(ctx context.Context, a *app, o options) (any, error) {
			return run(ctx, a, o, func(context.Context) error {
				if o.Unknown {
					return client.ErrUnknownOutcome
				}
				if o.Fail {
					return errors.New("declined")
				}
				return nil
			})
		}),
		// call returns when the work has started.
		"connect.call": op(func(ctx context.Context, a *app, o options) (any, error) {
			c := &call{working: make(chan struct{}), finish: make(chan struct{}), done: make(chan struct{})}
			go func() {
				defer close(c.done)
				c.result, c.err = run(ctx, a, o, func(work context.Context) error {
					close(c.working)
					select {
					case <-c.finish:
						return nil
					case <-work.Done():
						c.lost.Store(true)
					}
					if o.Obey {
						return work.Err()
					}
					<-c.finish
					return nil
				})
			}()
			select {
			case <-c.working:
				return c, nil
			case <-c.done:
				return c, c.err
			}
		}),
		"call.lost": op(func(_ context.Context, c *call, _ struct{}) (any, error) { return c.lost.Load(), nil }),
		"call.finish": op(func(_ context.Context, c *call, _ struct{}) (any, error) {
			close(c.finish)
			<-c.done
			return c.result, c.err
		}),
	}
}

package generated

import (
	"cmp"
	"context"
	"errors"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/testwait"
)

// holder is a semaphore or a candidate, with the lock that it took last.
type holder struct {
	semaphore *client.Semaphore
	election  *client.Election
	lock      *client.Lock
	cancel    context.CancelFunc // ends the wait in the background
	waited    chan error
}

func permitOperations() map[string]operation {
	type options struct {
		Name, ID, Meta string
		Max, Weight    int64
		TTL, Timeout   millis
	}
	held := op(func(_ context.Context, h *holder, _ struct{}) (any, error) { return h.lock.Context().Err() == nil, nil })
	release := op(func(ctx context.Context, h *holder, _ struct{}) (any, error) { return nil, h.lock.Release(ctx) })
	return map[string]operation{
		"connect.semaphore": op(func(_ context.Context, a *app, o options) (any, error) {
			return &holder{semaphore: client.NewSemaphore(a.Client, o.Name, o.Max, client.LockOptions{TTL: o.TTL.duration()})}, nil
		}),
		// cycle takes and releases permits, and returns how many were in use in between.
		"semaphore.cycle": op(func(ctx context.Context, h *holder, o options) (any, error) {
			l, err := h.semaphore.TryAcquire(ctx, o.Weight)
			if err != nil {
				return nil, err
			}
			n, err := h.semaphore.InUse(ctx)
			if err != nil {
				return nil, err
			}
			return n, l.Release(ctx)
		}),
		"semaphore.take": op(func(ctx context.Context, h *holder, o options) (_ any, err error) {
			h.lock, err = h.semaphore.Acquire(ctx, o.Weight)
			return nil, err
		}),
		// try takes permits without waiting and releases them. It returns whether it got them.
		"semaphore.try": op(func(ctx context.Context, h *holder, o options) (any, error) {
			l, err := h.semaphore.TryAcquire(ctx, o.Weight)
			if errors.Is(err, client.ErrTaken) {
				return false, nil
			} else if err != nil {
				return nil, err
			}
			return true, l.Release(ctx)
		}),
		// wait begins to acquire in the background. join waits for the end of that, and cancel brings it about.
		"semaphore.wait": op(func(ctx context.Context, h *holder, o options) (any, error) {
			ctx, h.cancel = context.WithTimeout(context.WithoutCancel(ctx), cmp.Or(o.Timeout.duration(), testwait.Timeout))
			h.waited = make(chan error, 1)
			go func() {
				var err error
				h.lock, err = h.semaphore.Acquire(ctx, o.Weight)
				h.waited <- err
			}()
			return nil, nil
		}),
		"semaphore.join": op(func(_ context.Context, h *holder, _ struct{}) (any, error) {
			defer h.cancel()
			return nil, <-h.waited
		}),
		"semaphore.cancel": op(func(_ context.Context, h *holder, _ struct{}) (any, error) {
			h.cancel()
			return <-h.waited != nil, nil
		}),
		"connect.election": op(func(_ context.Context, a *app, o options) (any, error) {
			return &holder{election: client.NewElection(a.Client, o.Name, o.Meta, client.LockOptions{Token: o.ID, TTL: o.TTL.duration()})}, nil
		}),
		// campaign returns the new epoch, or the other leader that it finds.
		"election.campaign": op(func(ctx context.Context, h *holder, _ struct{}) (result any, err error) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			h.lock, err = h.election.Campaign(ctx, func(l client.Leader) {
				result = object{"leader": object{"id": l.ID, "meta": l.Meta, "epoch": l.Epoch}}
				cancel()
			})
			switch {
			case result != nil:
				return result, nil
			case err != nil:
				return nil, err
			}
			return object{"epoch": h.lock.Fence()}, nil
		}),
		"semaphore.held": held, "semaphore.release": release, "election.held": held, "election.release": release,
	}
}

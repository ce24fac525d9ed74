package generated

import (
	"context"
	"errors"
	"time"

	"github.com/evald/evald/client"
)

// account is a budget or a balance, with the hold that it took last.
type account struct {
	*client.Account
	balance *client.Balance
	hold    *client.Hold
}

type accountCall struct {
	ID     string
	Amount int64
	TTL    millis
	// What the work of run does, in this order: waits until its hold is lost, settles, cancels, fails.
	Lose, Cancel, Fail bool
	Used               *int64
}

func settlementResult(s client.Settlement, err error) (any, error) {
	return object{"outcome": s.Outcome, "remaining": s.Remaining}, err
}

func accountOperations() map[string]operation {
	type options struct {
		rule
		Owner     string
		Retention millis
	}
	all := map[string]operation{
		"connect.balance": op(func(_ context.Context, a *app, o options) (any, error) {
			b := client.NewBalance(a.Client, o.Name, client.BalanceOptions{Retention: o.Retention.duration()})
			return &account{Account: &b.Account, balance: b}, nil
		}),
		"connect.budget": op(func(_ context.Context, a *app, o options) (any, error) {
			bucket := client.TokenBucket{Capacity: o.Capacity, Refill: o.Refill, Interval: o.Interval.duration()}
			return &account{Account: client.NewNamedLimiter(a.Client, o.Name).Budget(o.Owner, bucket)}, nil
		}),
		"balance.topUp": op(func(ctx context.Context, a *account, c accountCall) (any, error) {
			applied, balance, err := a.balance.TopUp(ctx, c.ID, c.Amount)
			return object{"applied": applied, "balance": balance}, err
		}),
		"balance.get": op(func(ctx context.Context, a *account, _ struct{}) (any, error) {
			s, err := a.balance.Get(ctx)
			return object{"balance": s.Balance, "held": s.Held, "available": s.Available}, err
		}),
	}
	for name, f := range map[string]func(context.Context, *account, accountCall) (any, error){
		"reserve": func(ctx context.Context, a *account, c accountCall) (any, error) {
			available, err := a.Reserve(ctx, c.ID, c.Amount, c.TTL.duration())
			if short, ok := errors.AsType[*client.InsufficientError](err); ok {
				wait := short.RetryAfter.Milliseconds()
				if short.RetryAfter == client.Never {
					wait = -1
				}
				return object{"only": short.Available, "retryAfter": wait}, nil
			}
			return available, err
		},
		"settle": func(ctx context.Context, a *account, c accountCall) (any, error) {
			return settlementResult(a.Settle(ctx, c.ID, c.Amount))
		},
		"cancel": func(ctx context.Context, a *account, c accountCall) (any, error) { return a.Cancel(ctx, c.ID) },
		"hold": func(ctx context.Context, a *account, c accountCall) (_ any, err error) {
			a.hold, err = a.Hold(ctx, c.ID, c.Amount, c.TTL.duration())
			return nil, err
		},
		"held": func(_ context.Context, a *account, _ accountCall) (any, error) {
			return a.hold.Context().Err() == nil, nil
		},
		"settleHold": func(ctx context.Context, a *account, c accountCall) (any, error) {
			return settlementResult(a.hold.Settle(ctx, c.Amount))
		},
		"cancelHold": func(ctx context.Context, a *account, _ accountCall) (any, error) { return nil, a.hold.Cancel(ctx) },
		"run":        runUnderHold,
	} {
		all["budget."+name], all["balance."+name] = op(f), op(f)
	}
	return all
}

func runUnderHold(ctx context.Context, a *account, c accountCall) (any, error) {
	return nil, a.Do(ctx, c.ID, c.Amount, c.TTL.duration(), func(ctx context.Context, h *client.Hold) (err error) {
		if c.Lose {
			a.Cancel(ctx, c.ID)
			<-ctx.Done()
			a.Reserve(context.WithoutCancel(ctx), c.ID, c.Amount, time.Millisecond) // leaves what an expired hold does
		}
		if c.Used != nil {
			_, err = h.Settle(ctx, *c.Used)
		}
		if c.Cancel {
			err = h.Cancel(ctx)
		}
		if c.Fail {
			return errors.New("the work failed")
		}
		return err
	})
}

package generated

import (
	"context"
	"errors"
	"fmt"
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
	Charge string
	Amount int64
	TTL    millis
	// What the work of run does, in this order: waits until its hold is lost, settles, cancels, fails.
	Lose, Cancel, Fail bool
	Used               *int64
}

func settlementResult(s client.Settlement, err error) (any, error) {
	return object{"outcome": s.Outcome, "remaining": s.Remaining}, err
}

func refundResult(r client.Refund, err error) (any, error) {
	return object{"applied": r.Applied, "refunded": r.Refunded, "balance": r.Balance}, err
}

func accountOperations() map[string]operation {
	type options struct {
		rule
		Owner     string
		Retention millis
		CallID    string
		Amount    int64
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
		"balance.charge": op(func(ctx context.Context, a *account, c accountCall) (any, error) {
			return settlementResult(a.balance.Charge(ctx, c.ID, c.Amount))
		}),
		"balance.refund": op(func(ctx context.Context, a *account, c accountCall) (any, error) {
			return refundResult(a.balance.Refund(ctx, c.Charge))
		}),
		"balance.refundPart": op(func(ctx context.Context, a *account, c accountCall) (any, error) {
			return refundResult(a.balance.RefundPart(ctx, c.Charge, c.ID, c.Amount))
		}),
		// history leaves out the entries whose time is not about now.
		"balance.history": op(func(ctx context.Context, a *account, _ struct{}) (any, error) {
			entries, err := a.balance.History(ctx)
			lines := []string{}
			for _, e := range entries {
				if time.Since(e.At).Abs() < 365*24*time.Hour {
					lines = append(lines, fmt.Sprintf("%s %s %d %d", e.Kind, e.ID, e.Amount, e.Balance))
				}
			}
			return lines, err
		}),
		// failingWork runs work under a hold on ann's balance.
		"connect.failingWork": op(func(ctx context.Context, a *app, o options) (any, error) {
			if o.CallID != "" {
				ctx = client.WithCallID(ctx, o.CallID)
			}
			b := client.NewBalance(a.Client, "ann", client.BalanceOptions{Retention: o.Retention.duration()})
			return nil, b.Do(ctx, "work", o.Amount, 0, func(context.Context, *client.Hold) error { return errors.New("the work ran") })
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

package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

func fundedBalance(t *testing.T, c *Client, o BalanceOptions) *Balance {
	t.Helper()
	b := NewBalance(c, name(), o)
	if _, _, err := b.TopUp(t.Context(), "payment", 1000); err != nil {
		t.Fatal(err)
	}
	return b
}

func wantBalance(t *testing.T, b *Balance, want BalanceState) {
	t.Helper()
	if got, err := b.Get(t.Context()); got != want || err != nil {
		t.Fatalf("Get = %+v, %v; want %+v", got, err, want)
	}
}

func TestHoldOutlastsItsTTL(t *testing.T) {
	bothInVirtualTime(t, func(t *testing.T, c *Client) {
		budget := NewNamedLimiter(c, Unnamed).Budget(name(), TokenBucket{Capacity: 1000, Refill: 1, Interval: time.Hour})
		for _, account := range []*Account{budget, &fundedBalance(t, c, BalanceOptions{}).Account} {
			err := account.Do(t.Context(), "order", 800, time.Second, func(ctx context.Context, h *Hold) error {
				time.Sleep(testwait.Virtual(10 * time.Second))
				if s, err := h.Settle(ctx, 900); s != (Settlement{SettleCharged, 100}) || err != nil {
					t.Errorf("Settle = %+v, %v; want a charge in time that leaves 100", s, err)
				}
				time.Sleep(testwait.Virtual(time.Second))
				return ctx.Err() // the work goes on after its settlement
			})
			if err != nil {
				t.Error(err)
			}
		}
	})
}

func TestSettleAfterAnUnconfirmedAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		pause time.Duration
		want  error
	}{"within the retention": {time.Second, nil}, "after it": {2 * time.Minute, ErrLost}} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, s *virtualServer) {
				client := s.dial(t, Options{})
				b := fundedBalance(t, client.Client, BalanceOptions{Retention: time.Minute})
				h, err := b.Hold(t.Context(), "order", 800, 0)
				if err != nil {
					t.Fatal(err)
				}
				open := client.replies.shut(t)
				if _, err := h.Settle(t.Context(), 300); !errors.Is(err, ErrUnknownOutcome) {
					t.Fatalf("Settle without a reply: %v, want an unknown outcome", err)
				}
				open()
				time.Sleep(testwait.Virtual(c.pause))
				if s, err := h.Settle(t.Context(), 300); !errors.Is(err, c.want) || err == nil && s.Outcome != SettleRepeat {
					t.Errorf("the second Settle = %+v, %v; want a repeat or %v", s, err, c.want)
				}
				wantBalance(t, b, BalanceState{Balance: 700, Available: 700})
			})
		})
	}
}

func TestBalanceReapsExpiredHolds(t *testing.T) {
	bothInVirtualTime(t, func(t *testing.T, c *Client) {
		b := fundedBalance(t, c, BalanceOptions{})
		for range 101 {
			if _, err := b.Reserve(t.Context(), name(), 1, time.Second); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(testwait.Virtual(2 * time.Second))
		wantBalance(t, b, BalanceState{Balance: 1000, Available: 1000})
	})
}

func TestPanicCancelsAHold(t *testing.T) {
	bothInVirtualTime(t, func(t *testing.T, c *Client) {
		b := fundedBalance(t, c, BalanceOptions{})
		defer func() {
			recover()
			wantBalance(t, b, BalanceState{Balance: 1000, Available: 1000})
		}()
		b.Do(t.Context(), "order", 800, 0, func(context.Context, *Hold) error { panic("the work failed") })
	})
}

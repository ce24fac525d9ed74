package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// The caller hangs up during the delivery, and then the server stalls.
func TestCheckoutOutlastsAStall(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		for stall, want := range map[time.Duration]error{20 * time.Second: nil, time.Minute: ErrNotStored} {
			c := s.dial(t, Options{})
			b := fundedBalance(t, c.Client, BalanceOptions{})
			ctx, cancel := context.WithCancel(t.Context())
			_, body, err := b.Checkout(ctx, "order", 800, CheckoutOptions{}, func(ctx context.Context) (string, string, error) {
				cancel()
				time.AfterFunc(testwait.Virtual(stall), c.replies.shut(t))
				return "201", "receipt", ctx.Err()
			})
			if body != "receipt" || !errors.Is(err, want) {
				t.Errorf("with a stall of %v: %q, %v; want the response and %v", stall, body, err, want)
			}
			time.Sleep(testwait.Virtual(stall))
			if _, body, err := b.Checkout(t.Context(), "order", 800, CheckoutOptions{}, secondRun); body != "receipt" || err != nil {
				t.Errorf("the retry after a stall of %v: %q, %v; want the response", stall, body, err)
			}
			wantBalance(t, b, BalanceState{Balance: 200, Available: 200})
		}
	})
}

func TestLongDeliveryKeepsItsOrderUntilItFails(t *testing.T) {
	bothInVirtualTime(t, func(t *testing.T, c *Client) {
		b, soldOut := fundedBalance(t, c, BalanceOptions{}), errors.New("sold out")
		o := CheckoutOptions{Lease: time.Second, Hold: time.Second}
		_, _, err := b.Checkout(t.Context(), "order", 800, o, func(ctx context.Context) (string, string, error) {
			time.Sleep(testwait.Virtual(10 * time.Second))
			if _, _, err := b.Checkout(ctx, "order", 800, o, secondRun); !errors.Is(err, ErrTaken) {
				t.Errorf("a retry after ten leases: %v, want ErrTaken", err)
			}
			wantBalance(t, b, BalanceState{Balance: 1000, Held: 800, Available: 200})
			return "", "", soldOut
		})
		if err != soldOut {
			t.Errorf("Checkout = %v, want the delivery's error", err)
		}
		wantBalance(t, b, BalanceState{Balance: 1000, Available: 1000})
	})
}

func TestPanicKeepsTheFundsOfACheckout(t *testing.T) {
	bothInVirtualTime(t, func(t *testing.T, c *Client) {
		b := fundedBalance(t, c, BalanceOptions{})
		defer func() {
			recover()
			time.Sleep(testwait.Virtual(10 * time.Minute))
			wantBalance(t, b, BalanceState{Balance: 1000, Held: 800, Available: 200})
		}()
		b.Checkout(t.Context(), "order", 800, CheckoutOptions{}, func(context.Context) (string, string, error) { panic("after the effect") })
	})
}

func TestFailedAttemptLeavesTheHoldOfAnother(t *testing.T) {
	bothInVirtualTime(t, func(t *testing.T, c *Client) {
		b, declined := fundedBalance(t, c, BalanceOptions{}), errors.New("declined")
		err := b.Do(t.Context(), "order", 800, 0, func(ctx context.Context, _ *Hold) error {
			if err := b.Do(ctx, "order", 800, 0, func(context.Context, *Hold) error { return declined }); err != declined {
				t.Errorf("the second attempt: %v, want its own error", err)
			}
			wantBalance(t, b, BalanceState{Balance: 1000, Held: 800, Available: 200})
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		wantBalance(t, b, BalanceState{Balance: 200, Available: 200})
	})
}

package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// The caller hangs up during the work, and the response meets a busy pool.
func TestResponseOutlastsTheContext(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		for busy, want := range map[time.Duration]error{3 * time.Second: nil, time.Minute: ErrNotStored} {
			c, pool, key := s.dial(t, Options{}), new(busyPool), name()
			c.rdb.AddHook(pool)
			ctx, cancel := context.WithCancel(t.Context())
			_, body, err := c.Idempotent(ctx, key, "f", time.Hour, time.Hour, func(context.Context) (string, string, error) {
				cancel()
				pool.occupy(busy)
				return "201", "paid", nil
			})
			if body != "paid" || !errors.Is(err, want) {
				t.Errorf("with a pool that is busy for %v: %q, %v; want the response and %v", busy, body, err, want)
			}
			_, body, err = s.dial(t, Options{}).Idempotent(t.Context(), key, "f", time.Hour, time.Hour, secondRun)
			if want == nil && body != "paid" || want != nil && !errors.Is(err, ErrTaken) {
				t.Errorf("the retry after a pool that was busy for %v: %q, %v", busy, body, err)
			}
		}
	})
}

func TestLongWorkKeepsItsKey(t *testing.T) {
	bothInVirtualTime(t, func(t *testing.T, c *Client) {
		key := name()
		_, _, err := c.Idempotent(t.Context(), key, "f", time.Second, time.Hour, func(ctx context.Context) (string, string, error) {
			<-time.After(testwait.Virtual(10 * time.Second))
			if _, _, err := c.Idempotent(ctx, key, "f", time.Second, time.Hour, secondRun); !errors.Is(err, ErrTaken) {
				t.Errorf("a retry after ten leases: %v, want ErrTaken", err)
			}
			return "", "", ctx.Err()
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func secondRun(context.Context) (status, body string, err error) {
	return "", "", errors.New("the work ran twice")
}

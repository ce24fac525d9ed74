package client

// This file tests that locks are given back while the connection pool is busy, and after a context has ended.

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/testwait"
)

// busyPool is a hook that refuses requests until a time, as an exhausted pool does.
type busyPool struct {
	contract
	until atomic.Int64 // Unix ns
}

func (p *busyPool) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if time.Now().UnixNano() < p.until.Load() {
			cmd.SetErr(redis.ErrPoolExhausted)
			return redis.ErrPoolExhausted
		}
		return next(ctx, cmd)
	}
}

func (p *busyPool) occupy(d time.Duration) { p.until.Store(time.Now().Add(d).UnixNano()) }

// acquirers returns a way to wait for each kind of lock, all with the TTL of a minute.
func acquirers(c *Client) map[string]func(context.Context) (*Lock, error) {
	o := LockOptions{TTL: time.Minute}
	return map[string]func(context.Context) (*Lock, error){
		"mutex":     NewMutex(c, "busy", o).Lock,
		"semaphore": func(ctx context.Context) (*Lock, error) { return NewSemaphore(c, "busy", 1, o).Acquire(ctx, 1) },
		"election":  func(ctx context.Context) (*Lock, error) { return NewElection(c, "busy", "", o).Campaign(ctx, nil) },
	}
}

// wantFree fails unless another client gets the lock long before its TTL ends.
func wantFree(t *testing.T, s *virtualServer, kind string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Virtual(10*time.Second))
	defer cancel()
	l, err := acquirers(s.dial(t, Options{}).Client)[kind](ctx)
	if err != nil {
		t.Fatalf("the %s is still held: %v", kind, err)
	}
	l.Release(ctx)
}

func TestReleaseWaitsForThePool(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		c, pool := s.dial(t, Options{}), new(busyPool)
		c.rdb.AddHook(pool)
		for kind, acquire := range acquirers(c.Client) {
			ctx, cancel := context.WithCancel(t.Context())
			l, err := acquire(ctx)
			if err != nil {
				t.Fatal(err)
			}
			cancel()
			pool.occupy(2 * time.Second)
			if err := l.Release(ctx); err != nil {
				t.Errorf("release of the %s: %v", kind, err)
			}
			wantFree(t, s, kind)
		}
	})
}

func TestCancelledAcquisitionIsGivenBack(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		for kind, busy := range map[string]time.Duration{"mutex": 2 * time.Second, "semaphore": 2 * time.Second, "election": 0} {
			c, pool := s.dial(t, Options{}), new(busyPool)
			c.rdb.AddHook(pool)
			if _, err := NewMutex(c.Client, "checks the version", LockOptions{}).Inspect(t.Context()); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(testwait.Virtual(200*time.Millisecond), c.replies.shut(t))
			time.AfterFunc(testwait.Virtual(10*time.Millisecond), func() {
				pool.occupy(busy)
				cancel()
			})
			if _, err := acquirers(c.Client)[kind](ctx); !errors.Is(err, context.Canceled) {
				t.Fatalf("acquisition of the %s: %v, want it cancelled", kind, err)
			}
			wantFree(t, s, kind)
		}
	})
}

func TestCancelledCampaignKeepsTheTerm(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		c := s.dial(t, Options{})
		e := NewElection(c.Client, "term", "", LockOptions{TTL: time.Minute})
		l, err := e.Campaign(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Virtual(10*time.Millisecond))
		defer cancel()
		time.AfterFunc(testwait.Virtual(200*time.Millisecond), c.replies.shut(t))
		if _, err := e.Campaign(ctx, nil); err == nil {
			t.Fatal("the second campaign was not cancelled")
		}
		if err := l.Release(t.Context()); err != nil {
			t.Errorf("release of the first term: %v", err)
		}
	})
}

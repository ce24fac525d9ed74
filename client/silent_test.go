package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// eachKind runs f for every kind of lock, in virtual time. The valves are those of holder.
func eachKind(t *testing.T, ttl time.Duration, f func(t *testing.T, holder, rival func() (*Lock, error), in, out *valve)) {
	ctx, o := context.Background(), LockOptions{TTL: ttl, MinWait: 5 * time.Millisecond, MaxWait: 20 * time.Millisecond}
	kinds := map[string]func(c *Client, n string) (*Lock, error){
		"mutex":     func(c *Client, n string) (*Lock, error) { return NewMutex(c, n, o).Lock(ctx) },
		"multi":     func(c *Client, n string) (*Lock, error) { return NewMultiMutex(c, n, []string{"a", "b"}, o).Lock(ctx) },
		"fair":      func(c *Client, n string) (*Lock, error) { return NewFairMutex(c, n, o).Lock(ctx) },
		"reentrant": func(c *Client, n string) (*Lock, error) { return NewReentrantMutex(c, n, o).Lock(ctx) },
		"write":     func(c *Client, n string) (*Lock, error) { return NewRWMutex(c, n, o).Lock(ctx) },
		"read":      func(c *Client, n string) (*Lock, error) { return NewRWMutex(c, n, o).RLock(ctx) },
		"semaphore": func(c *Client, n string) (*Lock, error) { return NewSemaphore(c, n, 1, o).Acquire(ctx, 1) },
		"election":  func(c *Client, n string) (*Lock, error) { return NewElection(c, n, "", o).Campaign(ctx, nil) },
		"redlock":   func(c *Client, n string) (*Lock, error) { return NewRedlock([]*Client{c}, n, o).Lock(ctx) },
	}
	for kind, holder := range kinds {
		rival, n := holder, name()
		if kind == "read" {
			rival = kinds["write"]
		}
		t.Run(kind, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, s *virtualServer) {
				a, b := s.dial(t, Options{}), s.dial(t, Options{})
				f(t, func() (*Lock, error) { return holder(a.Client, n) }, func() (*Lock, error) { return rival(b.Client, n) }, &a.requests, &a.replies)
			})
		})
	}
}

func TestSilentHolderStopsFirst(t *testing.T) {
	eachKind(t, 1500*time.Millisecond, func(t *testing.T, holder, rival func() (*Lock, error), requests, _ *valve) {
		a, err := holder()
		if err != nil {
			t.Fatal(err)
		}
		requests.shut(t)
		b, err := rival()
		if err != nil {
			t.Fatal(err)
		}
		defer b.Release(t.Context())
		if cause := context.Cause(a.Context()); !errors.Is(cause, ErrLost) {
			t.Fatalf("two holders: the context of the first has the cause %v", cause)
		}
		if err := a.Release(t.Context()); !errors.Is(err, ErrLost) {
			t.Errorf("Release: %v", err)
		}
	})
}

func TestLateGrantIsNoLock(t *testing.T) {
	eachKind(t, 100*time.Millisecond, func(t *testing.T, holder, _ func() (*Lock, error), _, replies *valve) {
		time.AfterFunc(testwait.Virtual(400*time.Millisecond), replies.shut(t))
		if _, err := holder(); err == nil {
			t.Error("acquired a lock that has expired")
		}
	})
	inVirtualTime(t, testLateIdempotencyKey)
}

func testLateIdempotencyKey(t *testing.T, s *virtualServer) {
	c := s.dial(t, Options{})
	time.AfterFunc(testwait.Virtual(200*time.Millisecond), c.replies.shut(t))
	_, _, err := c.Idempotent(t.Context(), name(), "f", 50*time.Millisecond, time.Minute,
		func(context.Context) (string, string, error) { return "", "", errors.New("it ran") })
	if !errors.Is(err, ErrLost) {
		t.Errorf("Idempotent: %v", err)
	}
}

func TestRedlockWithASilentServer(t *testing.T) {
	servers := []*virtualServer{startVirtual(t), startVirtual(t), startVirtual(t)}
	inBubble(t, func(t *testing.T) { testRedlockWithASilentServer(t, servers) })
}

func testRedlockWithASilentServer(t *testing.T, servers []*virtualServer) {
	const redlockTTL = 15 * time.Second
	var clients []*Client
	for i, s := range servers {
		c := s.dial(t, Options{})
		clients = append(clients, c.Client)
		if i == 0 {
			c.requests.shut(t)
		}
	}
	l, err := NewRedlock(clients, name(), LockOptions{TTL: redlockTTL}).TryLock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-l.Context().Done():
	case <-time.After(testwait.Virtual(redlockTTL)): // only renewals keep it so long
	}
	if err := l.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// The leases that do not renew themselves: their calls end with the context, not with go-redis's read timeout.
func TestSilentCallsEndWithContext(t *testing.T) { inVirtualTime(t, testSilentCallsEndWithContext) }

func testSilentCallsEndWithContext(t *testing.T, s *virtualServer) {
	for kind, call := range map[string]func(ctx context.Context, c *Client) error{
		"job": func(ctx context.Context, c *Client) error {
			return NewQueue(c, name()).Extend(ctx, Job{ID: "a", Try: 1}, time.Second)
		},
		"cache": func(ctx context.Context, c *Client) error {
			_, err := NewCache[int](c, CacheOptions{Name: "test"}).Get(ctx, name(), func(context.Context) (int, error) { return 1, nil })
			return err
		},
		"idempotency key": func(ctx context.Context, c *Client) error {
			_, _, err := c.Idempotent(ctx, name(), "f", time.Second, time.Second, nil)
			return err
		},
	} {
		c := s.dial(t, Options{})
		c.replies.shut(t)
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Virtual(20*time.Millisecond))
		start := time.Now()
		if err := call(ctx, c.Client); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) > testwait.Virtual(2*time.Second) {
			t.Errorf("%s: %v after %v", kind, err, time.Since(start))
		}
		cancel()
	}
}

func TestLateSetKeepsLaterValue(t *testing.T) { inVirtualTime(t, testLateSetKeepsLaterValue) }

func testLateSetKeepsLaterValue(t *testing.T, s *virtualServer) {
	direct, late, ctx, key := s.dial(t, Options{}).Client, s.dial(t, Options{}), t.Context(), name()
	c := late.Client
	cache := NewCache[string](direct, CacheOptions{Name: "late", Timeout: time.Minute})
	if err := NewCache[string](c, CacheOptions{Name: "late", Timeout: time.Minute}).Set(ctx, name(), "connects"); err != nil {
		t.Fatal(err)
	}
	open := late.requests.shut(t)
	if NewCache[string](c, CacheOptions{Name: "late", Timeout: 200 * time.Millisecond}).Set(ctx, key, "old") == nil {
		t.Fatal("Set succeeded without a reply")
	}
	if err := cache.Set(ctx, key, "new"); err != nil {
		t.Fatal(err)
	}
	version := func() string { return direct.rdb.HGet(ctx, cache.key(key), "g").Val() }
	before := version()
	open()
	testwait.For(t, "the late request", func() bool { return version() != before })
	if v, err := cache.Get(ctx, key, func(context.Context) (string, error) { return "new", nil }); v != "new" {
		t.Fatal(v, err)
	}
}

func TestAbandonedWriteHasItsCallID(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		c, counter := s.dial(t, Options{}), name()
		if _, err := c.Sequence(t.Context(), counter, 1); err != nil {
			t.Fatal(err)
		}
		open := c.replies.shut(t)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(testwait.Virtual(100*time.Millisecond), cancel)
		_, err := c.Sequence(ctx, counter, 1)
		unknown, ok := errors.AsType[*UnknownOutcomeError](err)
		if !ok || !errors.Is(err, context.Canceled) {
			t.Fatalf("got %v, want a cancellation with an unknown outcome", err)
		}
		open()
		synctest.Wait() // the late reply must not release the id
		next, _ := c.Sequence(t.Context(), counter, 1)
		if got, err := c.Sequence(WithCallID(t.Context(), unknown.CallID), counter, 1); got != 2 || next != 3 || err != nil {
			t.Errorf("the repeat got %d, %v after a call that got %d; want 2 after 3", got, err, next)
		}
	})
}

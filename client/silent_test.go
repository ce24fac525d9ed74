package client

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/internal/testutil/redistest"
	"github.com/evald/evald/internal/testutil/testwait"
)

// A valve holds bytes back while it is shut, and closes no connection.
type valve struct{ mu sync.RWMutex }

func (v *valve) shut(t *testing.T) (open func()) {
	v.mu.Lock()
	open = sync.OnceFunc(v.mu.Unlock)
	t.Cleanup(open)
	return open
}

func (v *valve) Write(b []byte) (int, error) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return len(b), nil
}

// dialSilent returns a client behind a proxy that can go silent. As by default, go-redis ignores contexts while it reads. Its read timeout
// is longer than any TTL here, so that it cannot make a test pass.
func dialSilent(t *testing.T, addr string) (c *Client, requests, replies *valve) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	requests, replies = &valve{}, &valve{}
	pipe := func(to, from net.Conn, v *valve) {
		io.Copy(io.MultiWriter(v, to), from)
		to.Close()
	}
	go func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			if out, err := net.Dial("tcp", addr); err == nil {
				go pipe(out, in, requests)
				go pipe(in, out, replies)
			}
		}
	}()
	c = New(redis.NewClient(&redis.Options{Addr: ln.Addr().String(), ReadTimeout: 2 * testwait.Timeout}), Options{})
	t.Cleanup(func() { ln.Close(); c.rdb.Close() })
	if err := c.Ensure(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c, requests, replies
}

// eachKind runs f for every kind of lock at once. holder acquires it through the proxy, and rival directly.
// The Redlock has the TTL redTTL.
func eachKind(t *testing.T, ttl, redTTL time.Duration, f func(t *testing.T, holder, rival func() (*Lock, error), in, out *valve)) {
	ctx, o := t.Context(), LockOptions{TTL: ttl, MinWait: 5 * time.Millisecond, MaxWait: 20 * time.Millisecond}
	red := o
	red.TTL = redTTL
	kinds := map[string]func(c *Client, n string) (*Lock, error){
		"mutex":     func(c *Client, n string) (*Lock, error) { return NewMutex(c, n, o).Lock(ctx) },
		"multi":     func(c *Client, n string) (*Lock, error) { return NewMultiMutex(c, n, []string{"a", "b"}, o).Lock(ctx) },
		"fair":      func(c *Client, n string) (*Lock, error) { return NewFairMutex(c, n, o).Lock(ctx) },
		"reentrant": func(c *Client, n string) (*Lock, error) { return NewReentrantMutex(c, n, o).Lock(ctx) },
		"write":     func(c *Client, n string) (*Lock, error) { return NewRWMutex(c, n, o).Lock(ctx) },
		"read":      func(c *Client, n string) (*Lock, error) { return NewRWMutex(c, n, o).RLock(ctx) },
		"semaphore": func(c *Client, n string) (*Lock, error) { return NewSemaphore(c, n, 1, o).Acquire(ctx, 1) },
		"election":  func(c *Client, n string) (*Lock, error) { return NewElection(c, n, "", o).Campaign(ctx, nil) },
		"redlock":   func(c *Client, n string) (*Lock, error) { return NewRedlock([]*Client{c}, n, red).Lock(ctx) },
	}
	var wg sync.WaitGroup
	for kind, holder := range kinds {
		rival, n, direct := holder, name(), dial(t, Options{})
		if kind == "read" {
			rival = kinds["write"]
		}
		c, requests, replies := dialSilent(t, *server)
		wg.Go(func() {
			t.Run(kind, func(t *testing.T) {
				f(t, func() (*Lock, error) { return holder(c, n) }, func() (*Lock, error) { return rival(direct, n) }, requests, replies)
			})
		})
	}
	wg.Wait()
}

// redlockTTL is long, because a Redlock gives a server only a twentieth of it to reply.
const redlockTTL = 15 * time.Second

func TestSilentHolderStopsFirst(t *testing.T) {
	t.Parallel()
	eachKind(t, 1500*time.Millisecond, redlockTTL, func(t *testing.T, holder, rival func() (*Lock, error), requests, _ *valve) {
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
	eachKind(t, 100*time.Millisecond, 100*time.Millisecond, func(t *testing.T, holder, _ func() (*Lock, error), _, replies *valve) {
		time.AfterFunc(testwait.Workload(400*time.Millisecond), replies.shut(t))
		if _, err := holder(); err == nil {
			t.Error("acquired a lock that has expired")
		}
	})
	c, _, replies := dialSilent(t, *server)
	time.AfterFunc(testwait.Workload(200*time.Millisecond), replies.shut(t))
	_, _, err := c.Idempotent(t.Context(), name(), "f", 50*time.Millisecond, time.Minute,
		func(context.Context) (string, string, error) { return "", "", errors.New("it ran") })
	if !errors.Is(err, ErrLost) {
		t.Errorf("Idempotent: %v", err)
	}
}

func TestRedlockWithASilentServer(t *testing.T) {
	t.Parallel()
	var clients []*Client
	for i := range 3 {
		c, requests, _ := dialSilent(t, redistest.Start(t))
		clients = append(clients, c)
		if i == 0 {
			requests.shut(t)
		}
	}
	l, err := NewRedlock(clients, name(), LockOptions{TTL: redlockTTL}).TryLock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-l.Context().Done():
	case <-time.After(testwait.Workload(redlockTTL)): // only renewals keep it so long
	}
	if err := l.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// The leases that do not renew themselves: their calls end with the context, not with go-redis's read timeout.
func TestSilentCallsEndWithContext(t *testing.T) {
	for kind, call := range map[string]func(ctx context.Context, c *Client) error{
		"job": func(ctx context.Context, c *Client) error {
			return NewQueue(c, name()).Extend(ctx, Job{ID: "a", Try: 1}, time.Second)
		},
		"cache": func(ctx context.Context, c *Client) error {
			_, err := NewCache[int](c, CacheOptions{}).Get(ctx, name(), func(context.Context) (int, error) { return 1, nil })
			return err
		},
		"idempotency key": func(ctx context.Context, c *Client) error {
			_, _, err := c.Idempotent(ctx, name(), "f", time.Second, time.Second, nil)
			return err
		},
	} {
		c, _, replies := dialSilent(t, *server)
		replies.shut(t)
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Workload(20*time.Millisecond))
		start := time.Now()
		if err := call(ctx, c); !errors.Is(err, context.DeadlineExceeded) || time.Since(start) > testwait.Promised(2*time.Second) {
			t.Errorf("%s: %v after %v", kind, err, time.Since(start))
		}
		cancel()
	}
}

func TestLateSetKeepsLaterValue(t *testing.T) {
	direct, ctx, key := dial(t, Options{}), t.Context(), name()
	c, requests, _ := dialSilent(t, *server)
	cache := NewCache[string](direct, CacheOptions{Name: "late", Timeout: time.Minute})
	if err := NewCache[string](c, CacheOptions{Name: "late", Timeout: time.Minute}).Set(ctx, name(), "connects"); err != nil {
		t.Fatal(err)
	}
	open := requests.shut(t)
	if NewCache[string](c, CacheOptions{Name: "late", Timeout: 200 * time.Millisecond}).Set(ctx, key, "old") == nil {
		t.Fatal("Set succeeded without a reply")
	}
	if err := cache.Set(ctx, key, "new"); err != nil {
		t.Fatal(err)
	}
	version := func() string { return direct.rdb.HGet(ctx, cache.key(key), "g").Val() }
	before := version()
	open()
	end := time.Now().Add(testwait.Workload(5 * time.Second)) // it arrives only if it was sent in time
	testwait.Until(func() bool { return version() != before || time.Now().After(end) })
	if v, err := cache.Get(ctx, key, func(context.Context) (string, error) { return "new", nil }); v != "new" {
		t.Fatal(v, err)
	}
}

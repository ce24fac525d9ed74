package client

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

func loggingOptions() (Options, *strings.Builder) {
	var log strings.Builder
	return Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, &log
}

func TestGuardStopsWaitingAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, log := loggingOptions()
		g, sent := New(nil, o).newGuard("down", 0), 0
		silent := func(ctx context.Context) error { sent++; <-ctx.Done(); return ctx.Err() }
		for range 100 {
			if err := g.run(t.Context(), silent); !errors.Is(err, errNoReply) {
				t.Fatal(err)
			}
		}
		if sent != maxTimeouts || strings.Count(log.String(), "\n") != 1 {
			t.Errorf("%d requests, and the log:\n%s", sent, log)
		}
		<-time.After(logInterval)
		g.run(t.Context(), silent)
		if sent != maxTimeouts+1 || strings.Count(log.String(), "\n") != 2 {
			t.Errorf("later %d requests, and the log:\n%s", sent, log)
		}
		<-time.After(probeInterval)
		for range 2 {
			if err := g.run(t.Context(), func(context.Context) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestLimitHTTPCountsRequestsWithoutAnAddress(t *testing.T) {
	m := LimitHTTP{Limiter: NewNamedLimiter(dial(t, Options{}), name()), Limit: FixedWindow{Limit: 1, Window: time.Hour}, Timeout: time.Minute}
	served := 0
	h := m.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ }))
	for range 2 {
		h.ServeHTTP(httptest.NewRecorder(), &http.Request{})
	}
	if served != 1 {
		t.Errorf("%d requests were served, want 1", served)
	}
}

func TestLimitHTTPCountsCancelledRequests(t *testing.T) {
	m := LimitHTTP{Limiter: NewNamedLimiter(dial(t, Options{}), name()), Limit: FixedWindow{Limit: 1, Window: time.Hour}, Timeout: time.Minute}
	served := 0
	h := m.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served++ }))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 3 {
		h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/", nil))
	}
	if served != 1 {
		t.Errorf("%d requests were served", served)
	}
}

func TestLimitHTTPWarnsAboutSharedKeys(t *testing.T) {
	o, log := loggingOptions()
	l := NewNamedLimiter(New(nil, o), "test")
	for i, limit := range []int64{100, 100, 5} {
		LimitHTTP{Limiter: l, Limit: FixedWindow{Limit: limit, Window: time.Minute}}.Handler(nil)
		if strings.Contains(log.String(), "NewNamedLimiter") != (i == 2) {
			t.Errorf("after middleware %d: %q", i, log)
		}
	}
}

// A waiter that polls once an hour gets the lock only through the prefixed channel.
func TestPrefixWakesWaiters(t *testing.T) {
	c, n := dial(t, Options{Prefix: "shop"}), name()
	m := NewMutex(c, n, LockOptions{TTL: time.Hour, MinWait: time.Hour})
	held, err := m.TryLock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- m.Do(t.Context(), func(context.Context, *Lock) error { return nil }) }()
	channel := "shop:lock:{" + n + "}:free"
	testwait.For(t, "a subscriber", func() bool { return countSubscribers(t, c, channel) == 1 })
	if err := errors.Join(held.Release(t.Context()), <-done); err != nil {
		t.Fatal(err)
	}
}

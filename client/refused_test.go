package client

// Tests with a server that refuses writes.

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

func TestGetManyAtMaxmemory(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		c := s.dial(t, Options{})
		cache, loads := NewCache[int](c.Client, CacheOptions{Name: "c"}), 0
		get := func(want map[string]int, keys ...string) {
			t.Helper()
			got, err := cache.GetMany(t.Context(), "g", keys, func(context.Context, []string) (map[string]int, error) {
				loads++
				return map[string]int{"a": loads, "b": loads}, nil
			})
			if err != nil || !maps.Equal(got, want) {
				t.Errorf("got %v, %v, want %v", got, err, want)
			}
		}
		get(map[string]int{"a": 1}, "a", "absent")
		c.rdb.ConfigSet(t.Context(), "maxmemory", "1")
		get(map[string]int{"a": 1}, "a", "absent")
		get(map[string]int{"a": 1, "b": 2}, "a", "b")
	})
}

func TestReleaseRetriesUntilItsDeadline(t *testing.T) {
	for outage, released := range map[time.Duration]bool{4500 * time.Millisecond: true, 5500 * time.Millisecond: false} {
		first, second := startVirtual(t), startVirtual(t)
		inBubble(t, func(t *testing.T) {
			ctx, o := t.Context(), LockOptions{TTL: time.Minute}
			c, other := first.dial(t, Options{}).Client, second.dial(t, Options{}).Client
			for kind, acquire := range map[string]func(context.Context) (*Lock, error){
				"Mutex": NewMutex(c, name(), o).TryLock, "Redlock": NewRedlock([]*Client{c, other}, name(), o).TryLock,
			} {
				l, err := acquire(ctx)
				if err != nil {
					t.Fatal(err)
				}
				c.rdb.ConfigSet(ctx, "min-replicas-to-write", "1")
				over := make(chan error)
				time.AfterFunc(outage, func() { over <- c.rdb.ConfigSet(ctx, "min-replicas-to-write", "0").Err() })
				if err := l.Release(ctx); (err == nil) != released || errors.Is(err, ErrLost) {
					t.Errorf("%s, an outage of %v: got %v, want released = %v", kind, outage, err, released)
				}
				if err := <-over; err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

func TestLimitHTTPAtMaxmemory(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		o, _ := loggingOptions()
		c, cost := s.dial(t, o), int64(1)
		h := LimitHTTP{Limiter: NewNamedLimiter(c.Client, "api"), Limit: GCRA{Burst: 2, Count: 1, Period: time.Second},
			Cost: func(*http.Request) int64 { return cost }}.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		want := func(statuses ...int) {
			t.Helper()
			for i, status := range statuses {
				w := httptest.NewRecorder()
				if h.ServeHTTP(w, httptest.NewRequest("GET", "/", nil)); w.Code != status {
					t.Errorf("request %d got %d, want %d", i, w.Code, status)
				}
			}
		}
		want(200)
		c.rdb.ConfigSet(t.Context(), "maxmemory", "1")
		want(200, 429)
		time.Sleep(testwait.Virtual(2 * time.Second))
		want(200, 200, 429)
		cost = -1
		want(500)
	})
}

func TestLocalCountsAreBoundedAndKeepActiveKeys(t *testing.T) {
	var counts localCounts
	allowed := func(key string) bool { return counts.take(key, Result{Limit: 1, Remaining: 1}, time.Hour, 1).Allowed }
	allowed("active")
	for i := range 3 * localGeneration {
		allowed(strconv.Itoa(i))
		if i%(localGeneration-2) == 0 && allowed("active") {
			t.Fatalf("an active key was forgotten after %d others", i)
		}
	}
	if n := len(counts.recent) + len(counts.older); n > 2*localGeneration {
		t.Errorf("%d keys are kept, want at most %d", n, 2*localGeneration)
	}
}

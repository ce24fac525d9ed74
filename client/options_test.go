package client

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"
)

func TestCacheCapsItsDurations(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		const longest = math.MaxInt64
		cache := NewCache[int](s.dial(t, Options{}).Client, CacheOptions{Name: "c", TTL: longest, Stale: longest, Lease: longest})
		loads := 0
		for range 2 {
			if v, err := cache.Get(t.Context(), "k", func(context.Context) (int, error) { loads++; return loads, nil }); v != 1 || err != nil {
				t.Errorf("Get = %d, %v, want the first load's value", v, err)
			}
		}
	})
}

func TestWorkerCapsItsBackoff(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, s *virtualServer) {
		o, _ := loggingOptions()
		q, ran := NewQueue(s.dial(t, o).Client, name()), make(chan struct{})
		if _, err := q.Add(t.Context(), "a", "", JobOptions{}); err != nil {
			t.Fatal(err)
		}
		fail := func(context.Context, Job) error { close(ran); return errors.New("planted") }
		w := q.Work(t.Context(), fail, WorkerOptions{Lease: time.Second, Backoff: math.MaxInt64, MaxBackoff: math.MaxInt64})
		<-ran
		w.Stop(t.Context())
		if state, err := q.Inspect(t.Context()); state.Delayed != 1 || err != nil {
			t.Errorf("Inspect = %+v, %v, want one delayed job", state, err)
		}
	})
}

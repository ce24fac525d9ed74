package client

// Tests with a server that refuses writes.

import (
	"context"
	"errors"
	"maps"
	"testing"
	"time"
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

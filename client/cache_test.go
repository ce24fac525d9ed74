package client

import (
	"context"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

func TestGetManyRenewsAndDecodes(t *testing.T) {
	ctx, c := t.Context(), dial(t, Options{})
	cache := NewCache[any](c, CacheOptions{Name: name(), Lease: 3 * time.Hour, Timeout: time.Minute})
	entry := cache.entries("g", []string{"a"})[0]
	got, err := cache.GetMany(ctx, "g", []string{"a"}, func(context.Context, []string) (map[string]any, error) {
		first := c.rdb.HGet(ctx, entry, "l").Val()
		testwait.For(t, "a renewal", func() bool { return c.rdb.HGet(ctx, entry, "l").Val() > first })
		return map[string]any{"a": 1}, nil
	})
	if err != nil || got["a"] != float64(1) {
		t.Errorf("%#v, %v", got, err)
	}
}

func TestEveryReadBoundsStaleValues(t *testing.T) {
	bothInVirtualTime(t, func(t *testing.T, c *Client) {
		ctx := t.Context()
		withStale := func(stale time.Duration) *Cache[int] {
			return NewCache[int](c, CacheOptions{Name: "c", TTL: time.Second, Stale: stale, Jitter: -1})
		}
		getMany := func(cache *Cache[int], v int) int {
			got, _ := cache.GetMany(ctx, "g", []string{"a"}, func(context.Context, []string) (map[string]int, error) {
				return map[string]int{"a": v}, nil
			})
			return got["a"]
		}
		withStale(time.Hour).Set(ctx, "a", 1)
		getMany(withStale(time.Hour), 1)
		time.Sleep(testwait.Virtual(1500 * time.Millisecond))
		c.Call(ctx, "cache_mget_or_lease", []string{"cache:c:{g}:many:a"}, "rival", 100)
		for _, r := range []struct {
			stale      time.Duration
			read, many int
		}{{time.Second, 1, 1}, {0, 0, 2}} {
			if got, _, _ := withStale(r.stale).Read(ctx, "a"); got != r.read {
				t.Errorf("with Stale %v, Read = %d, want %d", r.stale, got, r.read)
			}
			if got := getMany(withStale(r.stale), 2); got != r.many {
				t.Errorf("with Stale %v, GetMany = %d, want %d", r.stale, got, r.many)
			}
		}
	})
}

func TestNamesAreRequired(t *testing.T) {
	c := New(nil, Options{})
	for kind, create := range map[string]func(){
		"limiter":  func() { NewNamedLimiter(c, "") },
		"sessions": func() { NewSessions(c, SessionOptions{}) },
		"cache":    func() { NewCache[int](c, CacheOptions{Group: "g"}) },
	} {
		func() {
			defer func() {
				if got := recover(); got != errNoName {
					t.Errorf("%s without a name: panic %v, want %v", kind, got, errNoName)
				}
			}()
			create()
		}()
	}
}

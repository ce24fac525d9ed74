package client

import (
	"context"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/testwait"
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

package generated

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/testwait"
)

// scenarioCache is a cache, and the gets that run in the background. scenarios/cache.txt describes the operations.
type scenarioCache struct {
	*client.Cache[any]
	finish  chan struct{}
	results map[string]chan any
}

type cacheCall struct {
	Key  string
	Load any
	TTL  millis
	Soft bool
}

func (c cacheCall) load(context.Context) (any, error) {
	switch c.Load {
	case nil:
		return nil, client.ErrNotFound
	case "<rich>":
		return time.Unix(0, 0), nil
	case "<bad>":
		return make(chan int), nil
	}
	return c.Load, nil
}

func newScenarioCache(_ context.Context, a *app, o struct {
	Name, Mark                 string
	TTL, Stale, Lease, Timeout millis
}) (any, error) {
	options := client.CacheOptions{Name: o.Name, TTL: o.TTL.duration(), Stale: o.Stale.duration(), Lease: o.Lease.duration()}
	options.Timeout = max(0, cmp.Or(o.Timeout.duration(), time.Minute))
	encode := func(v any) (string, error) { b, err := json.Marshal(v); return o.Mark + string(b), err }
	decode := func(s string) (v any, err error) {
		err = json.Unmarshal([]byte(strings.TrimPrefix(s, o.Mark)), &v)
		return v, err
	}
	return &scenarioCache{Cache: client.NewCacheOf(a.Client, options, encode, decode), results: map[string]chan any{}}, nil
}

func (cache *scenarioCache) start(ctx context.Context, name, key string, load func(context.Context) (any, error)) {
	result := make(chan any, 1)
	cache.results[name] = result
	go func() {
		v, _ := cache.Get(ctx, key, load)
		result <- v
	}()
}

func cacheOperations() map[string]operation {
	return map[string]operation{
		"connect.cache": op(newScenarioCache),
		"cache.get": op(func(ctx context.Context, cache *scenarioCache, c cacheCall) (any, error) {
			v, err := cache.WithTTL(c.TTL.duration()).Get(ctx, c.Key, c.load)
			if errors.Is(err, client.ErrNotFound) {
				return nil, nil
			}
			return v, err
		}),
		"cache.type": op(func(ctx context.Context, cache *scenarioCache, c cacheCall) (any, error) {
			v, err := cache.Get(ctx, c.Key, c.load)
			return fmt.Sprintf("%T", v), err
		}),
		"cache.set": op(func(ctx context.Context, cache *scenarioCache, c cacheCall) (any, error) {
			return nil, cache.WithTTL(c.TTL.duration()).Set(ctx, c.Key, c.Load)
		}),
		"cache.invalidate": op(func(ctx context.Context, cache *scenarioCache, c cacheCall) (any, error) {
			return nil, cache.Invalidate(ctx, c.Key, c.Soft)
		}),
		"cache.begin": op(func(ctx context.Context, cache *scenarioCache, c cacheCall) (any, error) {
			loading, finish := make(chan struct{}), make(chan struct{})
			cache.finish = finish
			cache.start(ctx, "begin", c.Key, func(context.Context) (any, error) { close(loading); <-finish; return c.Load, nil })
			<-loading
			return nil, nil
		}),
		"cache.join": op(func(ctx context.Context, cache *scenarioCache, c cacheCall) (any, error) {
			cache.start(ctx, "join", c.Key, c.load)
			time.Sleep(testwait.Workload(20 * time.Millisecond))
			return nil, nil
		}),
		"cache.finish": op(func(_ context.Context, cache *scenarioCache, _ struct{}) (any, error) {
			close(cache.finish)
			results := object{}
			for name, result := range cache.results {
				results[name] = <-result
			}
			clear(cache.results)
			return results, nil
		}),
	}
}

package generated

import (
	"context"

	"github.com/evald/evald/client"
)

func cacheOperations() map[string]operation {
	type options struct {
		Name string
		TTL  millis
	}
	type call struct {
		Key  string
		Load any // what the loader returns
	}
	return map[string]operation{
		"connect.cache": op(func(_ context.Context, a *app, o options) (any, error) {
			return client.NewCache[any](a.Client, client.CacheOptions{Name: o.Name, TTL: o.TTL.duration()}), nil
		}),
		"cache.get": op(func(ctx context.Context, cache *client.Cache[any], c call) (any, error) {
			return cache.Get(ctx, c.Key, func(context.Context) (any, error) { return c.Load, nil })
		}),
		"cache.invalidate": op(func(ctx context.Context, cache *client.Cache[any], c call) (any, error) {
			return nil, cache.Invalidate(ctx, c.Key, false)
		}),
	}
}

package generated

import (
	"cmp"
	"context"

	"github.com/evald/evald/client"
)

// rule is a limiter's options, as TypeScript spells them.
type rule struct {
	Name, Algorithm                string
	Count, Limit, Capacity, Refill int64
	Burst                          *int64
	Period, Window, Interval       millis
	Aligned                        bool
}

func (r rule) limit() client.Limit {
	switch r.Algorithm {
	case "fixed":
		return client.FixedWindow{Limit: r.Limit, Window: r.Window.duration(), Aligned: r.Aligned}
	case "sliding_log":
		return client.SlidingLog{Limit: r.Limit, Window: r.Window.duration()}
	case "sliding_counter":
		return client.SlidingCounter{Limit: r.Limit, Window: r.Window.duration()}
	case "token_bucket":
		return client.TokenBucket{Capacity: r.Capacity, Refill: r.Refill, Interval: r.Interval.duration()}
	}
	return client.GCRA{Burst: *cmp.Or(r.Burst, new(int64(1))), Count: r.Count, Period: r.Period.duration()}
}

func limiterOperations() map[string]operation {
	type call struct {
		ID   string
		Cost *int64
	}
	return map[string]operation{
		"connect.limiter": op(func(_ context.Context, a *app, r rule) (any, error) {
			return client.LimitHTTP{Limiter: client.NewNamedLimiter(a.Client, r.Name), Limit: r.limit()}, nil
		}),
		"limiter.take": op(func(ctx context.Context, l client.LimitHTTP, c call) (any, error) {
			r, err := l.Limiter.AllowN(ctx, c.ID, l.Limit, *cmp.Or(c.Cost, new(int64(1))))
			return object{"allowed": r.Allowed, "remaining": r.Remaining, "retryAfter": r.RetryAfter.Milliseconds()}, err
		}),
		"limiter.reset": op(func(ctx context.Context, l client.LimitHTTP, c call) (any, error) {
			return nil, l.Limiter.Reset(ctx, c.ID)
		}),
	}
}

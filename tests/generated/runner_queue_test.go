package generated

import (
	"context"
	"errors"
	"time"

	"github.com/evald/evald/client"
)

func queueOperations() map[string]operation {
	type call struct {
		ID          string
		Lease       int64
		ReplaceDead bool
	}
	return map[string]operation{
		"connect.queue": op(func(_ context.Context, a *app, o struct{ Name string }) (any, error) {
			return client.NewQueue(a.Client, o.Name), nil
		}),
		// A job has two tries, and a lease lasts a second.
		"queue.add": op(func(ctx context.Context, q *client.Queue, c call) (any, error) {
			added, err := q.Add(ctx, c.ID, "payload", client.JobOptions{MaxTries: 2, ReplaceDead: c.ReplaceDead})
			if errors.Is(err, client.ErrDead) {
				return "dead", nil
			}
			return map[bool]string{true: "added", false: "duplicate"}[added], err
		}),
		"queue.claim": op(func(ctx context.Context, q *client.Queue, _ struct{}) (any, error) {
			jobs, err := q.Claim(ctx, 1, time.Second)
			if len(jobs) == 0 {
				return nil, err
			}
			return object{"id": jobs[0].ID, "try": jobs[0].Try, "lease": jobs[0].Lease}, err
		}),
		"queue.ack": op(func(ctx context.Context, q *client.Queue, c call) (any, error) {
			err := q.Ack(ctx, client.Job{ID: c.ID, Try: 1, Lease: c.Lease})
			if errors.Is(err, client.ErrLost) {
				return false, nil
			}
			return true, err
		}),
	}
}

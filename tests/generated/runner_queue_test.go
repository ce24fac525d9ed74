package generated

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"time"

	"github.com/evald/evald/client"
)

func queueOperations() map[string]operation {
	type call struct {
		ID, Payload string
		Hex         string
		Offset      int
		Priority    int
		Delay       millis
		Lease       int64
		ReplaceDead bool
	}
	return map[string]operation{
		"connect.queue": op(func(_ context.Context, a *app, o struct{ Name string }) (any, error) {
			return client.NewQueue(a.Client, o.Name), nil
		}),
		// A job has two tries, and a lease lasts a second.
		"queue.add": op(func(ctx context.Context, q *client.Queue, c call) (any, error) {
			o := client.JobOptions{Delay: c.Delay.duration(), Priority: c.Priority, MaxTries: 2, ReplaceDead: c.ReplaceDead}
			binary, _ := hex.DecodeString(c.Hex)
			added, err := q.Add(ctx, c.ID, cmp.Or(c.Payload, string(binary), "payload"), o)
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
		"queue.inspect": op(func(ctx context.Context, q *client.Queue, _ struct{}) (any, error) {
			s, err := q.Inspect(ctx)
			return object{"waiting": s.Waiting, "delayed": s.Delayed, "leased": s.Leased, "dead": s.Dead, "next": s.Next.Milliseconds()}, err
		}),
		"queue.dead": op(func(ctx context.Context, q *client.Queue, c call) (any, error) {
			jobs, err := q.Dead(ctx, c.Offset, 100)
			list := []object{}
			for _, j := range jobs {
				list = append(list, object{"id": j.ID, "payload": j.Payload, "hex": hex.EncodeToString([]byte(j.Payload)), "tries": j.Tries})
			}
			return list, err
		}),
		"queue.retry":   op(func(ctx context.Context, q *client.Queue, c call) (any, error) { return q.Retry(ctx, c.ID, 1) }),
		"queue.redrive": op(func(ctx context.Context, q *client.Queue, _ struct{}) (any, error) { return q.Redrive(ctx, 100, 1) }),
		"queue.capDead": op(func(ctx context.Context, q *client.Queue, c struct{ N int64 }) (any, error) {
			return q.CapDead(ctx, c.N)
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

package generated

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/testwait"
)

type worker struct {
	*client.Worker
	drain context.CancelFunc
}

func workerOperations() map[string]operation {
	type options struct {
		Name                                      string
		Concurrency                               int
		Lease, Backoff, MaxBackoff, CheckInterval millis
	}
	return map[string]operation{
		"connect.worker": op(func(ctx context.Context, a *app, o options) (any, error) {
			ctx, drain := context.WithCancel(ctx)
			handler := func(ctx context.Context, j client.Job) error { return handleJob(ctx, a.Redis(), j) }
			return worker{client.NewQueue(a.Client, o.Name).Work(ctx, handler, client.WorkerOptions{
				Concurrency: o.Concurrency, Lease: o.Lease.duration(), Backoff: o.Backoff.duration(), MaxBackoff: o.MaxBackoff.duration(),
				CheckInterval: cmp.Or(o.CheckInterval.duration(), time.Hour)}), drain}, nil
		}),
		// stop returns whether all jobs have finished.
		"worker.stop": op(func(_ context.Context, w worker, o struct{ Timeout *millis }) (any, error) {
			ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(o.Timeout, new(millis(60_000))).duration())
			defer cancel()
			return w.Stop(ctx) == nil, nil
		}),
		// drain begins a shutdown without waiting for it.
		"worker.drain": op(func(_ context.Context, w worker, _ struct{}) (any, error) { w.drain(); return nil, nil }),
	}
}

// handleJob is described in scenarios/worker.txt.
func handleJob(job context.Context, rdb redis.UniversalClient, j client.Job) error {
	ctx := context.WithoutCancel(job)
	const push = "#!lua flags=allow-oom\nreturn redis.call('RPUSH', KEYS[1], ARGV[1])"
	if err := rdb.Eval(ctx, push, []string{"ran"}, fmt.Sprint(j.ID, ":", j.Try)).Err(); err != nil {
		return err
	}
	if j.ID == "bin" {
		return rdb.RPush(ctx, "hex", fmt.Sprintf("%x", j.Payload)).Err()
	}
	switch j.Payload {
	case "fail", "lazy": // Go has no generators
		return errors.New("planted")
	case "exit":
		runtime.Goexit()
	case "odd":
		panic(struct{}{})
	case "deaf":
		job = ctx
	case "hold", "yield":
	default:
		return nil
	}
	for range testwait.Polls() {
		if rdb.Exists(ctx, "finish").Val() != 0 {
			return nil
		}
		select {
		case <-job.Done():
			rdb.RPush(ctx, "told", j.ID)
			if j.Payload == "yield" {
				return nil
			}
			return context.Cause(job)
		default:
		}
	}
	return errors.New("the scenario has not let the job finish")
}

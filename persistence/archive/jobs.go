package archive

// A writer never waits for the bucket while it runs. Each request belongs to a job with a goroutine of its own, so that one stalled
// request holds up no other.

import (
	"context"
	"sync"
	"sync/atomic"
)

type jobs struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	results chan func() // has room for all jobs that can run at once
}

func newJobs() *jobs {
	j := &jobs{results: make(chan func(), 2*uploadsAtOnce)}
	j.ctx, j.cancel = context.WithCancel(context.Background())
	return j
}

// spawn runs work in the background. work must not use the writer's changing state. The function that it returns may: collect calls it.
func (w *writer) spawn(work func(context.Context) (then func())) {
	j := w.jobs
	j.running.Go(func() {
		j.results <- work(j.ctx)
		w.hurry()
	})
}

// collect takes the results of the jobs that have ended.
func (w *writer) collect() {
	for len(w.jobs.results) > 0 {
		(<-w.jobs.results)()
	}
}

// forEach calls f for the numbers below count, on up to width goroutines. It stops at the first error, and returns that.
func forEach(ctx context.Context, count, width int, f func(ctx context.Context, n int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(count, width) {
		workers.Go(func() {
			for n := int(next.Add(1)) - 1; n < count && ctx.Err() == nil; n = int(next.Add(1)) - 1 {
				if err := f(ctx, n); err != nil {
					cancel(err)
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

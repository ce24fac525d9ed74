package client

// This file runs the jobs of a Queue. One goroutine leases jobs, one blocks on the queue's wake stream, and each job has its
// own. The TypeScript and Python workers follow the same rules.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/internal/ctxtime"
)

const (
	maxLeaseBatch  = 100                    // the most that queue_lease takes
	wakeBlock      = 4 * time.Second        // how long one XREAD blocks
	requestTimeout = 5 * time.Second        // how long a worker waits for a reply
	errorPause     = 500 * time.Millisecond // between attempts to reach the server
	handBackWait   = time.Second            // how long Stop waits for the server after its deadline
	minIdle        = 5 * time.Millisecond   // keeps a lagging replica's counts from causing a busy loop
)

// WorkerOptions are the options of Queue.Work. A field that is not positive has the default named beside it.
// Durations are capped at ten years.
type WorkerOptions struct {
	// Concurrency is how many jobs run at once: 1.
	Concurrency int
	// Lease is how long a job stays with a worker that has died: 30 s. A live worker renews it.
	Lease time.Duration
	// Backoff is the delay before the first retry: 1 s. It doubles with each try, up to MaxBackoff: 10 min.
	// Jitter shortens each delay by up to half.
	Backoff, MaxBackoff time.Duration
	// CheckInterval is how often an idle worker looks for jobs whose producer did not wake it: 5 s.
	CheckInterval time.Duration
}

func (o WorkerOptions) withDefaults() WorkerOptions {
	or := func(d, fallback time.Duration) time.Duration {
		if d > 0 {
			return min(d, maxDuration)
		}
		return fallback
	}
	return WorkerOptions{Concurrency: max(o.Concurrency, 1), Lease: or(o.Lease, 30*time.Second), Backoff: or(o.Backoff, time.Second),
		MaxBackoff: or(o.MaxBackoff, 10*time.Minute), CheckInterval: or(o.CheckInterval, 5*time.Second)}
}

// backoff returns the delay after a failed try, which counts from 1.
func (o WorkerOptions) backoff(try int64) time.Duration {
	full := min(math.Ldexp(float64(o.Backoff), int(try-1)), float64(o.MaxBackoff))
	return time.Duration(full * (1 - rand.Float64()/2))
}

// Worker runs the jobs of a queue until it is stopped. It logs errors of the server or the connection, and keeps trying.
type Worker struct {
	q       *Queue
	handler func(context.Context, Job) error
	o       WorkerOptions

	stop    context.CancelFunc // ends leasing
	jobs    context.Context    // ends at the deadline of Stop
	abandon context.CancelFunc
	slots   chan struct{} // one element for each running job
	woken   chan struct{} // a job has ended, or there may be a new one
	done    chan struct{}

	unreported sync.Map // for each lease, a channel that is closed when the server has been told how the job ended
}

// Work starts a worker, which calls handler for each job. A nil result completes the job. After an error or a panic the job
// is retried with backoff, until it has no tries left and is dead.
//
// The handler's context ends with the cause ErrLost if the lease is lost, and at the deadline of [Worker.Stop]. When ctx ends,
// the worker leases no more jobs and finishes those that are running. A worker occupies one connection of the pool.
func (q *Queue) Work(ctx context.Context, handler func(ctx context.Context, j Job) error, o WorkerOptions) *Worker {
	o = o.withDefaults()
	w := &Worker{q: q, handler: handler, o: o, slots: make(chan struct{}, o.Concurrency), woken: make(chan struct{}, 1),
		done: make(chan struct{})}
	w.jobs, w.abandon = context.WithCancel(context.WithoutCancel(ctx))
	ctx, w.stop = context.WithCancel(ctx)
	go w.listen(ctx)
	go w.run(ctx)
	return w
}

// Stop stops leasing and waits for the running jobs. If ctx ends first, it cancels their contexts, takes up to a second to hand
// the jobs back, and returns ctx's error. Those jobs are delivered again, even after their last try.
func (w *Worker) Stop(ctx context.Context) error {
	w.stop()
	select {
	case <-w.done:
	case <-ctx.Done():
		unfinished := len(w.slots) > 0
		w.abandon()
		w.awaitReports()
		if unfinished {
			return fmt.Errorf("stop the worker with jobs still running: %w", context.Cause(ctx))
		}
	}
	return nil
}

// awaitReports waits for the server to take the jobs back, because the program may exit as soon as Stop returns.
func (w *Worker) awaitReports() {
	late := time.After(handBackWait)
	for _, reported := range w.unreported.Range {
		select {
		case <-reported.(chan struct{}):
		case <-late:
			return
		}
	}
}

// Done is closed when the worker has stopped and all its handlers have returned.
func (w *Worker) Done() <-chan struct{} { return w.done }

func (w *Worker) run(ctx context.Context) {
	var running sync.WaitGroup
	for ctx.Err() == nil {
		idle, err := w.fill(ctx, &running)
		if err != nil && ctx.Err() == nil {
			w.q.c.logFailure("evald: a worker cannot lease jobs", err)
			idle = errorPause
		}
		if errors.Is(err, redis.ErrClosed) {
			w.stop() // a closed client never connects again
		}
		select {
		case <-ctx.Done():
		case <-w.woken:
		case <-time.After(idle):
		}
	}
	running.Wait()
	w.abandon()
	close(w.done)
}

// fill starts jobs in the free slots, and returns how long to wait before the next attempt.
func (w *Worker) fill(ctx context.Context, running *sync.WaitGroup) (time.Duration, error) {
	n := min(cap(w.slots)-len(w.slots), maxLeaseBatch)
	if n == 0 {
		return w.o.CheckInterval, nil
	}
	start := time.Now()
	jobs, err := w.claim(ctx, n)
	if err != nil {
		return 0, err
	}
	if time.Since(start) > w.o.Lease/2 {
		w.confirm(ctx, jobs)
	}
	for _, j := range jobs {
		reported := make(chan struct{})
		w.unreported.Store(j.Lease, reported)
		w.slots <- struct{}{}
		running.Go(func() {
			defer func() { <-w.slots; w.wake() }()
			var handler sync.WaitGroup
			if err := w.report(j, w.process(j, start, &handler)); err != nil {
				w.warn("the result of a job was not recorded, so it may run again", j, err)
			}
			close(reported)
			w.unreported.Delete(j.Lease)
			handler.Wait()
		})
	}
	if len(jobs) == n {
		return 0, nil
	}
	request, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	state, err := w.q.Inspect(request)
	if err != nil || state.Next < 0 {
		return w.o.CheckInterval, err
	}
	return min(max(state.Next, minIdle), w.o.CheckInterval), nil
}

// claim leases up to n jobs. The jobs in an unread reply would each lose a try. So a shutdown lets the request finish, and after an
// unknown outcome the request is repeated with its call id, until the server answers or ctx ends.
func (w *Worker) claim(ctx context.Context, n int) ([]Job, error) {
	for named, repeats := context.WithoutCancel(ctx), false; ; {
		request, cancel := context.WithTimeout(named, max(w.o.Lease, requestTimeout))
		jobs, err := w.q.lease(request, n, w.o.Lease)
		cancel()
		if unknown, ok := errors.AsType[*UnknownOutcomeError](err); ok && unknown.CallID != "" && !repeats {
			named, repeats = WithCallID(named, unknown.CallID), true
		}
		if !repeats || !w.outlasts(ctx, err) {
			return jobs, err
		}
	}
}

// confirm renews leases that arrived late. It waits out an outage, because the worker's next request for jobs would end these leases
// before their handlers have run. A lease that is lost is left for hold to report.
func (w *Worker) confirm(ctx context.Context, jobs []Job) {
	for _, j := range jobs {
		for again := ctx.Err() == nil; again; {
			request, cancel := context.WithTimeout(ctx, requestTimeout)
			err := w.q.Extend(request, j, w.o.Lease)
			cancel()
			again = w.outlasts(ctx, err)
		}
	}
}

// outlasts reports whether a request that failed with err should be repeated. If so, it has paused.
func (w *Worker) outlasts(ctx context.Context, err error) bool {
	if !isOutage(err) && !isPoolFull(err) || errors.Is(err, redis.ErrClosed) || ctx.Err() != nil {
		return false
	}
	w.q.c.logFailure("evald: a worker cannot lease jobs", err)
	return ctxtime.Sleep(ctx, errorPause)
}

// jobOutcome is how a try has ended.
type jobOutcome int

const (
	jobSucceeded jobOutcome = iota
	jobFailed
	jobInterrupted // by Stop, or before the handler started
)

// process runs a job whose lease was requested at start. At the deadline of Stop it returns without waiting for the handler.
func (w *Worker) process(j Job, start time.Time, handler *sync.WaitGroup) jobOutcome {
	if w.jobs.Err() != nil {
		return jobInterrupted
	}
	lease, err := w.hold(j, start)
	if err != nil {
		w.warn("a job lost its lease before it started", j, err)
		return jobInterrupted
	}
	defer lease.end(context.Canceled)
	result := make(chan error, 1)
	handler.Go(func() { w.call(lease.ctx, j, result) })
	select {
	case <-w.jobs.Done():
	case err = <-result:
	}
	switch {
	case w.jobs.Err() != nil:
		return jobInterrupted
	case err != nil:
		w.warn("a job failed", j, err)
		return jobFailed
	}
	return jobSucceeded
}

func (w *Worker) warn(what string, j Job, err error) {
	w.q.c.logger().Warn("evald: "+what, "queue", w.q.c.Key(w.q.keys[0]), "job", j.ID, "try", j.Try, "error", err)
}

// hold starts to renew a job's lease. After a slow reply, it first confirms that the lease is still held.
func (w *Worker) hold(j Job, start time.Time) (*Lock, error) {
	if time.Since(start) > w.o.Lease/2 {
		ctx, cancel := context.WithTimeout(w.jobs, requestTimeout)
		defer cancel()
		start = time.Now()
		if err := w.q.Extend(ctx, j, w.o.Lease); err != nil {
			return nil, err
		}
	}
	l := &Lock{
		renew: func(ctx context.Context) (bool, error) {
			err := w.q.Extend(ctx, j, w.o.Lease)
			if errors.Is(err, ErrLost) {
				return false, nil
			}
			return err == nil, err
		},
		free: func(context.Context) (bool, error) { return true, nil }, // report ends the lease
	}
	l, _, err := l.hold(w.jobs, LockOptions{TTL: w.o.Lease}, start, nil)
	return l, err
}

// call runs the handler, and sends one result however it ends.
func (w *Worker) call(ctx context.Context, j Job, result chan<- error) {
	err := errors.New("the handler called runtime.Goexit")
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
		result <- err
	}()
	err = w.handler(ctx, j)
}

// report sends the outcome of a job, and repeats that after an error while the lease may last. The server refuses it if the
// job has been redelivered.
func (w *Worker) report(j Job, outcome jobOutcome) (err error) {
	for end := time.Now().Add(w.o.Lease); ; {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(w.jobs), requestTimeout)
		switch outcome {
		case jobSucceeded:
			err = w.q.Ack(ctx, j)
		case jobFailed:
			_, err = w.q.Nack(ctx, j, w.o.backoff(j.Try))
		case jobInterrupted:
			_, err = w.q.nack(ctx, j.ID, j.number(), ms(w.o.backoff(1)), 1)
		}
		cancel()
		if err == nil || errors.Is(err, ErrLost) || time.Now().After(end) {
			return err
		}
		if !ctxtime.Sleep(w.jobs, errorPause) {
			return err
		}
	}
}

// listen wakes the worker at each entry of the wake stream. It reads on from the last entry, so it misses none between two reads.
func (w *Worker) listen(ctx context.Context) {
	for last := "0"; ctx.Err() == nil; {
		var streams []redis.XStream
		wake, err := w.q.c.locate(ctx, "queue_add", w.q.wake)
		if err == nil {
			streams, err = w.q.c.rdb.XRead(ctx, &redis.XReadArgs{Streams: []string{wake, last}, Block: wakeBlock}).Result()
		}
		switch {
		case err == nil && len(streams) > 0 && len(streams[0].Messages) > 0:
			last = streams[0].Messages[len(streams[0].Messages)-1].ID
			w.wake()
		case err != nil && !errors.Is(err, redis.Nil) && ctx.Err() == nil:
			w.q.c.logFailure("evald: a worker cannot wait for new jobs and checks at intervals", err)
			last = "0" // the next server may have other entries
			ctxtime.Sleep(ctx, errorPause)
		}
	}
}

func (w *Worker) wake() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

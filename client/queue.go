package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
)

// Job is a job of a Queue.
type Job struct {
	ID, Payload string
	Try         int64 // which try this is, from 1
	Lease       int64 // names this try among all tries of the queue; keep it if you copy a job
}

// number is how the server knows the try. Without a Lease, a late call can be mistaken for one of a later job with that id.
func (j Job) number() int64 { return cmp.Or(j.Lease, j.Try) }

// ErrDead means that a job was not added because a dead job has its id. See [Queue.Redrive] and [JobOptions].ReplaceDead.
var ErrDead = errors.New("a dead job has this id")

// Queue is a queue of jobs. Each job is delivered at least once: it runs again if its worker dies or loses its lease.
// [Queue.Work] runs the jobs; Claim, Extend, Ack and Nack are for a loop of your own.
type Queue struct {
	c    *Client
	keys []string // ready, delayed, leased, body, dead
	wake string   // the stream on which idle workers block
}

// NewQueue returns the queue of that name.
func NewQueue(c *Client, name string) *Queue {
	return &Queue{c, []string{tagged("q", name, "ready"), tagged("q", name, "delayed"), tagged("q", name, "leased"),
		tagged("q", name, "body"), tagged("q", name, "dead")}, tagged("q", name, "wake")}
}

// waking makes a call with the wake key. If an ACL rule refuses that key, nothing has run, and the call is repeated without it.
func waking[T any](q *Queue, call func(keys []string) (T, error)) (T, error) {
	v, err := call(append(q.keys[:5:5], q.wake))
	if redis.HasErrorPrefix(err, "NOPERM") && !errors.Is(err, ErrUnknownOutcome) {
		return call(q.keys)
	}
	return v, err
}

// JobOptions of a job.
type JobOptions struct {
	Delay    time.Duration
	Priority int // 0 (first) to 255
	MaxTries int // 5 by default
	// ReplaceDead drops a dead job with the same id, which otherwise blocks the new one.
	ReplaceDead bool
}

// Add adds a job. It returns false if a job with that id waits or runs, so Add can be repeated. If a dead job has the
// id, nothing will run, and the error is ErrDead.
func (q *Queue) Add(ctx context.Context, id, payload string, o JobOptions) (added bool, err error) {
	replace := 0
	if o.ReplaceDead {
		replace = 1
	}
	n, err := waking(q, func(keys []string) (int64, error) {
		return q.c.integer(ctx, "queue_add", keys, id, ms(o.Delay), o.Priority, cmp.Or(o.MaxTries, 5), payload, replace)
	})
	if n < 0 {
		return false, fmt.Errorf("add job %s: %w", id, ErrDead)
	}
	return n == 1, err
}

// Push is Add, but it logs ErrDead instead of returning it. Prefer Add.
func (q *Queue) Push(ctx context.Context, id, payload string, o JobOptions) (added bool, err error) {
	if added, err = q.Add(ctx, id, payload, o); errors.Is(err, ErrDead) {
		q.c.logFailure("evald: Push dropped a job; use Add to handle this", err)
		return false, nil
	}
	return added, err
}

// Claim takes up to n jobs (1 to 100) for a lease. Before that it puts back the jobs whose lease ran out.
func (q *Queue) Claim(ctx context.Context, n int, lease time.Duration) ([]Job, error) {
	if _, err := q.c.array(ctx, 2, "queue_reap", q.keys, 100); err != nil { // an older queue_lease does not redeliver
		return nil, err
	}
	return q.lease(ctx, n, lease)
}

func (q *Queue) lease(ctx context.Context, n int, lease time.Duration) ([]Job, error) {
	r, err := q.c.array(ctx, 0, "queue_lease", q.keys, n, ms(lease))
	if err != nil {
		return nil, err
	}
	var jobs []Job
	for r.more() && r.err == nil {
		jobs = append(jobs, Job{ID: r.str(), Payload: r.str(), Try: r.int(), Lease: r.int()})
	}
	return jobs, r.err
}

// Ack says that a job is done. It returns ErrLost if the job's lease had run out and another worker has it.
func (q *Queue) Ack(ctx context.Context, j Job) error {
	n, err := q.c.integer(ctx, "queue_ack", q.keys, j.ID, j.number())
	if err == nil && n == 0 {
		err = ErrLost
	}
	return err
}

// Nack says that a job failed. The job is tried again after delay, or is dead if it has no tries left.
func (q *Queue) Nack(ctx context.Context, j Job, delay time.Duration) (dead bool, err error) {
	return q.nack(ctx, j.ID, j.number(), ms(delay))
}

func (q *Queue) nack(ctx context.Context, args ...any) (dead bool, err error) {
	r, err := waking(q, func(keys []string) (*reply, error) {
		return q.c.array(ctx, 2, "queue_nack", keys, args...)
	})
	if err != nil {
		return false, err
	}
	if r.int() == 0 {
		return false, ErrLost
	}
	return r.int() == 1, r.err
}

// Extend prolongs the lease of a job.
func (q *Queue) Extend(ctx context.Context, j Job, lease time.Duration) error {
	r, err := q.c.array(ctx, 2, "queue_extend", q.keys, j.ID, j.number(), ms(lease))
	if err == nil && r.int() == 0 {
		err = ErrLost
	}
	return err
}

// Redrive puts up to n dead jobs (1 to 100) back into the queue, the longest dead first, and allows each
// some more tries.
func (q *Queue) Redrive(ctx context.Context, n, tries int) (back int64, err error) {
	return waking(q, func(keys []string) (int64, error) { return q.c.integer(ctx, "queue_redrive", keys, n, tries) })
}

// Retry requeues one dead job with so many more tries. It returns false if no dead job has that id.
func (q *Queue) Retry(ctx context.Context, id string, tries int) (requeued bool, err error) {
	n, err := waking(q, func(keys []string) (int64, error) { return q.c.integer(ctx, "queue_retry", keys, id, tries) })
	return n == 1, err
}

// CapDead makes the queue keep only its newest n dead jobs, and returns how many it has deleted now. The server stores the cap.
// With n = -1 the queue keeps all, as it does by default.
func (q *Queue) CapDead(ctx context.Context, n int64) (deleted int64, err error) {
	for {
		batch, err := q.c.integer(ctx, "queue_cap_dead", q.keys, n)
		if deleted += batch; err != nil || batch < 1000 {
			return deleted, err
		}
	}
}

// DeadJob is a job that has no tries left. A queue keeps them all, unless [Queue.CapDead] limits them.
type DeadJob struct {
	ID, Payload string
	Tries       int64
	Died        time.Time
}

// Dead lists up to n dead jobs (1 to 100), oldest first, after skipping offset of them.
func (q *Queue) Dead(ctx context.Context, offset, n int) ([]DeadJob, error) {
	r, err := q.c.array(ctx, 0, "queue_dead", q.keys, offset, n)
	if err != nil {
		return nil, err
	}
	var jobs []DeadJob
	for r.more() && r.err == nil {
		jobs = append(jobs, DeadJob{ID: r.str(), Payload: r.str(), Tries: r.int(), Died: time.UnixMilli(r.int())})
	}
	return jobs, r.err
}

// QueueState counts the jobs of a queue.
type QueueState struct {
	Waiting, Delayed, Leased, Dead int64
	// Next is the time until a job is due or a lease expires. It is negative if there is no such job.
	Next time.Duration
}

// Inspect counts the jobs by state.
func (q *Queue) Inspect(ctx context.Context) (QueueState, error) {
	r, err := q.c.array(ctx, 5, "queue_inspect", q.keys)
	if err != nil {
		return QueueState{}, err
	}
	return QueueState{Waiting: r.int(), Delayed: r.int(), Leased: r.int(), Dead: r.int(), Next: r.ms()}, r.err
}

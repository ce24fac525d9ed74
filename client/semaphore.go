package client

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// semaphoreHeartbeat is how long a waiter keeps its place without another attempt.
const semaphoreHeartbeat = time.Second

// Semaphore has a number of permits, and serves its waiters in the order in which they came. The permits of a holder that died are
// free again after the TTL. A waiter that died delays the others by a second at most.
type Semaphore struct {
	c    *Client
	keys []string // holders, weights, queue, alive, wants, wake
	max  int64
	o    LockOptions
}

// NewSemaphore returns the semaphore of that name. All its users should agree on max.
func NewSemaphore(c *Client, name string, max int64, o LockOptions) *Semaphore {
	keys := []string{tagged("sem", name), tagged("sem", name, "weights"), tagged("sem", name, "queue"), tagged("sem", name, "alive"),
		tagged("sem", name, "wants"), tagged("sem", name, "wake")}
	return &Semaphore{c: c, keys: keys, max: max, o: o.withDefaults()}
}

// TryAcquire takes weight permits, or returns ErrTaken. It takes none that waiters need.
func (s *Semaphore) TryAcquire(ctx context.Context, weight int64) (*Lock, error) {
	l, _, err := s.try(ctx, weight, s.o.token(), 0)
	return l, err
}

// Acquire waits in the queue for weight permits until ctx ends. Then it leaves the queue.
func (s *Semaphore) Acquire(ctx context.Context, weight int64) (*Lock, error) {
	if weight > s.max {
		return nil, fmt.Errorf("weight %d exceeds the semaphore's %d permits", weight, s.max)
	}
	token, queued := s.o.token(), false
	l, err := s.c.newListener(s.keys[5], token).acquire(ctx, s.o, func(ctx context.Context) (*Lock, time.Duration, error) {
		l, retry, err := s.try(ctx, weight, token, semaphoreHeartbeat)
		queued = errors.Is(err, ErrTaken) // after any other error, try has left the queue
		return l, retry, err
	})
	if queued {
		giveBack(ctx, s.release(token))
	}
	return l, err
}

// Do runs f with weight permits, as Mutex.Do does under its lock.
func (s *Semaphore) Do(ctx context.Context, weight int64, f func(ctx context.Context, l *Lock) error) error {
	return do(ctx, func(ctx context.Context) (*Lock, error) { return s.Acquire(ctx, weight) }, f)
}

// Holder is one holder of a semaphore's permits.
type Holder struct {
	Token  string
	TTL    time.Duration // until its permits expire
	Weight int64
}

// Holders returns up to 1000 holders, the earliest expiry first.
func (s *Semaphore) Holders(ctx context.Context) (list []Holder, err error) {
	r, err := s.c.array(ctx, 1, "lock_holders", s.keys[:2], "semaphore", 0, 1000)
	if err != nil {
		return nil, err
	}
	r.int() // their number
	for r.more() && r.err == nil {
		list = append(list, Holder{Token: r.str(), TTL: r.ms(), Weight: r.int()})
		r.int() // a semaphore has no fence
		r.str() // and no detail
	}
	return list, r.err
}

// InUse returns how many permits are taken.
func (s *Semaphore) InUse(ctx context.Context) (int64, error) {
	r, err := s.c.array(ctx, 3, "sem_inspect", s.keys[:2])
	if err != nil {
		return 0, err
	}
	return r.int(), r.err
}

// release returns the call that gives up a token's permits, or its place in the queue.
func (s *Semaphore) release(token string) func(ctx context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) {
		n, err := s.c.integer(ctx, "sem_release", s.keys, token)
		return n == 1, err
	}
}

func (s *Semaphore) try(ctx context.Context, weight int64, token string, heartbeat time.Duration) (*Lock, time.Duration, error) {
	if weight < 1 {
		return nil, 0, errors.New("weight must be at least 1")
	}
	start := time.Now()
	l := &Lock{
		token: token,
		renew: func(ctx context.Context) (bool, error) {
			r, err := s.c.array(ctx, 2, "sem_refresh", s.keys[:2], token, ms(s.o.TTL))
			return err == nil && r.int() == 1, err
		},
		free: s.release(token),
	}
	r, err := s.c.array(ctx, 3, "sem_acquire", s.keys[:5], token, s.max, weight, ms(s.o.TTL), ms(heartbeat))
	if err != nil {
		l.abandon(ctx, s.o)
		return nil, 0, err
	}
	ok := r.int() == 1
	r.int() // in use
	if next := r.ms(); !ok {
		return nil, next, ErrTaken
	}
	return l.hold(ctx, s.o, start, r.err)
}

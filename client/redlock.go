package client

import (
	"context"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/internal/ctxtime"
)

// Redlock is a mutex over several independent servers. It is held when a majority granted it and enough of
// its time is left.
//
// It survives the loss of a minority of servers, on these conditions:
//   - The servers are independent of each other: primaries without a common replica, and not nodes of one cluster.
//   - Their clocks run at about the same speed.
//   - A server that restarts remembers its keys (appendfsync always) or stays away for a TTL.
//
// A holder that sleeps through the TTL does not know that it has lost the lock. There is no fence, because
// counters of different servers have no order. Where a wrong holder does damage, use a Mutex on one durable
// server with fences, which is simpler and stronger. There is no semaphore of this kind, because majorities of
// different permits do not exclude each other.
type Redlock struct {
	clients []*Client
	key     string
	o       LockOptions
}

// NewRedlock returns the mutex of that name over the clients. Their number should be odd.
func NewRedlock(clients []*Client, name string, o LockOptions) *Redlock {
	return &Redlock{clients: clients, key: tagged("lock", name), o: o.withDefaults()}
}

// quorum is a majority.
func (m *Redlock) quorum() int { return len(m.clients)/2 + 1 }

// TryLock takes the lock, or returns ErrTaken. If so many servers failed that no majority is possible, it
// returns their errors.
func (m *Redlock) TryLock(ctx context.Context) (*Lock, error) {
	start, token := time.Now(), m.o.token()
	got, errs := m.ask(ctx, func(ctx context.Context, c *Client) (bool, error) {
		r, err := c.array(ctx, 3, "lock_acquire", []string{m.key}, token, ms(m.o.TTL))
		return err == nil && r.int() == 1, err
	})
	var freed atomic.Int64 // by earlier attempts of one release
	l := &Lock{
		token: token,
		renew: func(ctx context.Context) (bool, error) { return m.renew(ctx, token) },
		free: func(ctx context.Context) (bool, error) {
			n, errs := m.release(ctx, token)
			n += int(freed.Swap(0))
			if n < m.quorum() && len(errs) > 0 {
				freed.Add(int64(n))
				return false, errors.Join(errs...)
			}
			return n >= m.quorum(), nil
		},
	}
	if got >= m.quorum() && time.Since(start) < validity(m.o.TTL) {
		l, _, err := l.hold(ctx, m.o, start, nil)
		return l, err
	}
	m.release(context.WithoutCancel(ctx), token)
	if len(m.clients)-len(errs) < m.quorum() {
		return nil, errors.Join(errs...)
	}
	return nil, ErrTaken
}

// Lock waits until ctx ends.
func (m *Redlock) Lock(ctx context.Context) (*Lock, error) {
	for {
		l, err := m.TryLock(ctx)
		if !errors.Is(err, ErrTaken) {
			return l, err
		}
		// The pause is random, so that two candidates do not split the servers between them again and again.
		if !ctxtime.Sleep(ctx, m.o.MinWait+time.Duration(mathrand.Int64N(int64(m.o.MaxWait-m.o.MinWait)+1))) {
			return nil, fmt.Errorf("%w: %w", ErrTaken, context.Cause(ctx))
		}
	}
}

// Do runs f under the lock, as Mutex.Do does.
func (m *Redlock) Do(ctx context.Context, f func(ctx context.Context, l *Lock) error) error {
	return do(ctx, m.Lock, f)
}

// renew extends the lock on a majority. Servers that have lost it by a restart get it again, but only after
// a majority still had it.
func (m *Redlock) renew(ctx context.Context, token string) (bool, error) {
	var absent []*Client
	var mu sync.Mutex
	held, errs := m.ask(ctx, func(ctx context.Context, c *Client) (bool, error) {
		r, err := c.array(ctx, 2, "lock_extend", []string{m.key}, token, ms(m.o.TTL))
		if err != nil {
			return false, err
		}
		state := r.int()
		if state == -1 {
			mu.Lock()
			absent = append(absent, c)
			mu.Unlock()
		}
		return state == 1, nil
	})
	if held < m.quorum() {
		if held+len(errs) >= m.quorum() {
			return false, errors.Join(errs...) // perhaps still held: try again
		}
		return false, nil
	}
	if len(absent) > 0 {
		m.ask(ctx, func(ctx context.Context, c *Client) (bool, error) { // one that fails is asked again next time
			if !slices.Contains(absent, c) {
				return false, nil
			}
			_, err := c.array(ctx, 3, "lock_acquire", []string{m.key}, token, ms(m.o.TTL))
			return err == nil, err
		})
	}
	return true, nil
}

func (m *Redlock) release(ctx context.Context, token string) (int, []error) {
	return m.ask(ctx, func(ctx context.Context, c *Client) (bool, error) {
		n, err := c.integer(ctx, "lock_release", []string{m.key}, token)
		return n == 1, err
	})
}

// ask runs f against all servers at once and counts those that said yes. A server has a twentieth of the
// TTL to answer, so that one that is down does not use up the TTL.
func (m *Redlock) ask(ctx context.Context, f func(ctx context.Context, c *Client) (bool, error)) (yes int, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, max(m.o.TTL/20, 10*time.Millisecond))
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for i, c := range m.clients {
		wg.Go(func() {
			ok, err := f(ctx, c)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, fmt.Errorf("server %d: %w", i, err))
			} else if ok {
				yes++
			}
		})
	}
	wg.Wait()
	return yes, errs
}

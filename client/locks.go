package client

import (
	"context"
	"errors"
	"time"
)

// RWMutex is a lock of many readers or one writer. A waiting writer keeps new readers out.
type RWMutex struct {
	c       *Client
	keys    []string // readers, writer, waiting
	channel string
	o       LockOptions
}

// NewRWMutex returns the read-write lock of that name.
func NewRWMutex(c *Client, name string, o LockOptions) *RWMutex {
	return &RWMutex{c: c, keys: []string{tagged("rw", name, "readers"), tagged("rw", name, "writer"),
		tagged("rw", name, "waiting")},
		channel: tagged("rw", name, "free"), o: o.withDefaults()}
}

// RLock waits for a read lock until ctx ends.
func (m *RWMutex) RLock(ctx context.Context) (*Lock, error) { return m.lock(ctx, "read") }

// Lock waits for the write lock until ctx ends. Whoever holds a read lock must release it first.
func (m *RWMutex) Lock(ctx context.Context) (*Lock, error) { return m.lock(ctx, "write") }

// TryRLock takes a read lock, or returns ErrTaken.
func (m *RWMutex) TryRLock(ctx context.Context) (*Lock, error) {
	l, _, err := m.try(ctx, "read", m.o.token(), 0)
	return l, err
}

// TryLock takes the write lock, or returns ErrTaken.
func (m *RWMutex) TryLock(ctx context.Context) (*Lock, error) {
	l, _, err := m.try(ctx, "write", m.o.token(), 0)
	return l, err
}

// Do runs f under the write lock, as Mutex.Do does.
func (m *RWMutex) Do(ctx context.Context, f func(ctx context.Context, l *Lock) error) error {
	return do(ctx, m.Lock, f)
}

// RDo runs f under a read lock, as Mutex.Do does.
func (m *RWMutex) RDo(ctx context.Context, f func(ctx context.Context, l *Lock) error) error {
	return do(ctx, m.RLock, f)
}

func (m *RWMutex) lock(ctx context.Context, mode string) (*Lock, error) {
	token := m.o.token()
	return m.c.wait(ctx, m.o, m.channel, func(ctx context.Context) (*Lock, time.Duration, error) {
		return m.try(ctx, mode, token, 4*m.o.MaxWait) // the booking outlives the pause between two tries
	})
}

func (m *RWMutex) try(ctx context.Context, mode, token string, book time.Duration) (*Lock, time.Duration, error) {
	start := time.Now()
	l := &Lock{
		token: token,
		renew: func(ctx context.Context) (bool, error) {
			r, err := m.c.array(ctx, 2, "rwlock_extend", m.keys, token, ms(m.o.TTL), mode)
			return err == nil && r.int() == 1, err
		},
		free: func(ctx context.Context) (bool, error) {
			n, err := m.c.integer(ctx, "rwlock_release", append(m.keys[:3:3], m.channel), token, mode)
			return n == 1, err
		},
	}
	name, args := "rwlock_read", []any{token, ms(m.o.TTL)}
	if mode == "write" {
		name, args = "rwlock_write", append(args, ms(book))
	}
	r, err := m.c.array(ctx, 2, name, m.keys, args...)
	if err != nil {
		l.abandon(ctx, m.o)
		return nil, 0, err
	}
	held := r.int() == 1
	if mode == "read" {
		r.int() // how many readers there are
	}
	if retry := r.ms(); !held {
		return nil, retry, ErrTaken
	}
	return l.hold(ctx, m.o, start, r.err)
}

// FairMutex is a mutex whose waiters get it in the order in which they came. A waiter that dies delays the
// others by one heartbeat, which is four times MaxWait.
type FairMutex struct {
	c       *Client
	keys    []string // lock, queue, alive, seq
	channel string
	o       LockOptions
}

// NewFairMutex returns the fair mutex of that name.
func NewFairMutex(c *Client, name string, o LockOptions) *FairMutex {
	return &FairMutex{c: c, keys: []string{tagged("fair", name), tagged("fair", name, "queue"),
		tagged("fair", name, "alive"), tagged("fair", name, "seq")},
		channel: tagged("fair", name, "free"), o: o.withDefaults()}
}

// Lock waits in the queue until ctx ends. Then it leaves the queue.
func (m *FairMutex) Lock(ctx context.Context) (*Lock, error) {
	token := m.o.token()
	l, err := m.c.wait(ctx, m.o, m.channel, func(ctx context.Context) (*Lock, time.Duration, error) {
		start := time.Now()
		l := &Lock{
			token: token,
			free: func(ctx context.Context) (bool, error) {
				n, err := m.c.integer(ctx, "fairlock_release", append(m.keys[:4:4], m.channel), token)
				return n == 1, err
			},
		}
		// With heartbeat 0 the function renews a lock that is held, and does not queue for one that is not.
		// Another fence means that the lock was lost in between.
		l.renew = func(ctx context.Context) (bool, error) {
			r, err := m.c.array(ctx, 2, "fairlock_acquire", m.keys, token, ms(m.o.TTL), 0)
			return err == nil && r.int() == 1 && r.int() == l.fence, err
		}
		r, err := m.c.array(ctx, 2, "fairlock_acquire", m.keys, token, ms(m.o.TTL), ms(4*m.o.MaxWait))
		if err != nil {
			l.abandon(ctx, m.o)
			return nil, 0, err
		}
		ok := r.int() == 1
		l.fence = r.int()
		r.int() // position
		if !ok {
			return nil, r.ms(), ErrTaken
		}
		return l.hold(ctx, m.o, start, r.err)
	})
	if err != nil {
		giveBack(ctx, func(ctx context.Context) (bool, error) {
			_, err := m.c.integer(ctx, "fairlock_cancel", m.keys[:3], token)
			return true, err
		})
	}
	return l, err
}

// Do runs f under the lock, as Mutex.Do does.
func (m *FairMutex) Do(ctx context.Context, f func(ctx context.Context, l *Lock) error) error {
	return do(ctx, m.Lock, f)
}

// ReentrantMutex is a mutex that its owner may take again. The caller names the owner; it is not the goroutine.
type ReentrantMutex struct {
	c            *Client
	key, channel string
	latch        string
	o            LockOptions
}

// NewReentrantMutex returns the reentrant mutex of that name for one owner, named by o.Token.
func NewReentrantMutex(c *Client, name string, o LockOptions) *ReentrantMutex {
	o.Token = o.token()
	return &ReentrantMutex{c: c, key: tagged("rlock", name), channel: tagged("rlock", name, "free"),
		latch: tagged("rlock", name, "latch", o.Token), o: o.withDefaults()}
}

// Lock waits until ctx ends. Every Lock needs its own Release; the last one frees the mutex.
func (m *ReentrantMutex) Lock(ctx context.Context) (*Lock, error) {
	keys, request := []string{m.key, m.channel, m.latch}, randomToken()
	acquire := func(ctx context.Context) (*reply, error) {
		return m.c.array(ctx, 3, "rlock_acquire", keys, m.o.Token, ms(m.o.TTL), request, ms(m.o.TTL))
	}
	return m.c.wait(ctx, m.o, m.channel, func(ctx context.Context) (*Lock, time.Duration, error) {
		start, releaseID := time.Now(), randomToken()
		l := &Lock{
			token: m.o.Token,
			renew: func(ctx context.Context) (bool, error) {
				r, err := m.c.array(ctx, 2, "rlock_extend", keys[:1], m.o.Token, ms(m.o.TTL))
				return err == nil && r.int() == 1, err
			},
			// All requests for one release have the same id, so that a release whose reply was lost counts once.
			free: func(ctx context.Context) (bool, error) {
				n, err := m.c.integer(ctx, "rlock_release", keys, m.o.Token, releaseID, ms(m.o.TTL))
				return n >= 0, err
			},
		}
		r, err := acquire(ctx)
		if err != nil {
			// The request may have counted. The same request again does not count twice, and reports
			// whether it did.
			giveBack(ctx, func(ctx context.Context) (bool, error) {
				r, err := acquire(ctx)
				if err != nil || r.int() == 0 {
					return false, err
				}
				return l.free(ctx)
			})
			return nil, 0, err
		}
		ok := r.int() == 1
		r.int() // count
		if ttl := r.ms(); !ok {
			return nil, ttl, ErrTaken
		}
		return l.hold(ctx, m.o, start, r.err)
	})
}

// Do runs f under the lock, as Mutex.Do does.
func (m *ReentrantMutex) Do(ctx context.Context, f func(ctx context.Context, l *Lock) error) error {
	return do(ctx, m.Lock, f)
}

// Election chooses one leader among processes.
type Election struct {
	c    *Client
	keys []string // leader, epoch
	o    LockOptions
	meta string
	turn chan struct{} // held during an attempt, so that one attempt cannot resign what another has won
	term *Lock         // the last leadership; guarded by turn
}

// NewElection returns the election of that name. o.Token names this candidate. While it leads, others can
// read meta, such as its address.
func NewElection(c *Client, name, meta string, o LockOptions) *Election {
	o.Token = o.token()
	return &Election{c: c, keys: []string{tagged("leader", name), tagged("leader", name, "epoch")},
		o: o.withDefaults(), meta: meta, turn: make(chan struct{}, 1)}
}

// Leader describes the present leader.
type Leader struct {
	ID, Meta string
	Epoch    int64
}

// Campaign waits until this candidate leads or ctx ends. The lock's fence is the epoch, and its context
// ends with the leadership. While another candidate leads, observe (if not nil) is called with it.
func (e *Election) Campaign(ctx context.Context, observe func(Leader)) (*Lock, error) {
	return e.c.wait(ctx, e.o, "", func(ctx context.Context) (*Lock, time.Duration, error) {
		var other Leader
		l, ttl, err := e.try(ctx, &other)
		if observe != nil && errors.Is(err, ErrTaken) {
			observe(other)
		}
		return l, ttl, err
	})
}

// try campaigns once. With ErrTaken it sets other to the leader.
func (e *Election) try(ctx context.Context, other *Leader) (*Lock, time.Duration, error) {
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return nil, 0, ctx.Err()
	}
	resign := func(ctx context.Context) (bool, error) {
		n, err := e.c.integer(ctx, "leader_resign", e.keys, e.o.Token)
		return n == 1, err
	}
	start := time.Now()
	r, err := e.c.array(ctx, 5, "leader_campaign", e.keys, e.o.Token, ms(e.o.TTL), e.meta)
	if err != nil {
		if ctx.Err() != nil && (e.term == nil || e.term.ctx.Err() != nil) { // it may have won, and has no earlier term to keep
			giveBack(ctx, resign)
		}
		return nil, 0, err
	}
	ok, epoch, id, ttl, meta := r.int() == 1, r.int(), r.str(), r.ms(), r.str()
	if !ok {
		*other = Leader{ID: id, Meta: meta, Epoch: epoch}
		return nil, ttl, ErrTaken
	}
	l := &Lock{token: e.o.Token, fence: epoch, free: resign,
		renew: func(ctx context.Context) (bool, error) {
			r, err := e.c.array(ctx, 5, "leader_campaign", e.keys, e.o.Token, ms(e.o.TTL), e.meta)
			return err == nil && r.int() == 1 && r.int() == epoch, err // a new epoch: it was lost in between
		},
	}
	if l, _, err = l.hold(ctx, e.o, start, r.err); err == nil {
		e.term = l
	}
	return l, 0, err
}

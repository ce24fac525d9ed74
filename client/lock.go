package client

// This file has the code that all kinds of locks share. A Lock renews itself, and its context ends when the
// lock is lost.

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/internal/ctxtime"
)

// LockOptions are the options of every kind of lock. A field that is zero has the value named beside it.
type LockOptions struct {
	// TTL is how long the lock stays after its holder has died: 10 s.
	TTL time.Duration
	// MaxLife limits how long a lock is renewed: 0, no limit.
	MaxLife time.Duration
	// MinWait and MaxWait bound the random pause between two tries of a waiter: 50 ms and 250 ms. A waiter
	// is also woken when the lock is released, but does not rely on it.
	MinWait, MaxWait time.Duration
	// Token names the owner. By default every acquisition draws a random one. Set it to hand a lock over
	// from one process to another.
	Token string
}

func (o LockOptions) withDefaults() LockOptions {
	if o.TTL <= 0 {
		o.TTL = 10 * time.Second
	}
	if o.MinWait <= 0 {
		o.MinWait = 50 * time.Millisecond
	}
	if o.MaxWait < o.MinWait {
		o.MaxWait = max(o.MinWait, 250*time.Millisecond)
	}
	return o
}

// renewal returns the pause between two renewals. It is random, between a fourth and a third of the TTL, so
// that locks taken at one moment are not always renewed at one moment.
func (o LockOptions) renewal() time.Duration {
	return o.TTL/3 - time.Duration(mathrand.Int64N(int64(o.TTL/12)+1))
}

func (o LockOptions) token() string {
	if o.Token != "" {
		return o.Token
	}
	return randomToken()
}

// randomToken returns 128 random bits in hex.
func randomToken() string {
	var b [16]byte
	rand.Read(b[:]) // never fails: it ends the program instead
	return hex.EncodeToString(b[:])
}

// Lock is a lock that is held: a mutex, a read or write lock, a permit, a leadership. It renews itself
// before a third of its TTL has passed. This ends when it is released, reaches its MaxLife, or is lost. It counts as
// lost when no renewal has succeeded for nine tenths of the TTL.
type Lock struct {
	token string
	fence int64
	ctx   context.Context
	end   context.CancelCauseFunc
	renew func(ctx context.Context) (held bool, err error)
	free  func(ctx context.Context) (held bool, err error)
	done  chan struct{} // closed when the renewing goroutine has ended
}

// Context ends when the lock is released or lost. If it was lost, context.Cause returns ErrLost. Do the
// work under this context.
func (l *Lock) Context() context.Context { return l.ctx }

// Token names the owner.
func (l *Lock) Token() string { return l.token }

// Fence is a number higher than that of every earlier holder, or 0 for kinds that have none. Send it with
// every write to the resource that the lock protects, and let the resource refuse a lower one (FenceCheck,
// FencedSet). A lock alone cannot stop a holder that slept through its TTL.
func (l *Lock) Fence() int64 { return l.fence }

// Release gives the lock back. It returns ErrLost if the lock was not held any more. During an outage it retries
// for 5 s, and it can be repeated after an error. It also works when ctx has ended.
func (l *Lock) Release(ctx context.Context) error {
	l.end(context.Canceled)
	if errors.Is(context.Cause(l.ctx), ErrLost) {
		giveBack(ctx, l.free) // the server may keep it a little longer
		return ErrLost
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	select {
	case <-l.done: // some kinds would be acquired again by a renewal that arrives after the release
	case <-time.After(time.Second):
	}
	held, mayHaveRun, err := untilAnswered(ctx, l.free)
	if err == nil && !held && !mayHaveRun {
		return ErrLost
	}
	return err
}

// untilAnswered repeats a request through an outage or a full pool, until ctx ends. mayHaveRun reports that a reply was lost.
func untilAnswered(ctx context.Context, request func(ctx context.Context) (bool, error)) (ok, mayHaveRun bool, err error) {
	for {
		ok, err = request(ctx)
		if !isOutage(err) && !isPoolFull(err) || errors.Is(err, redis.ErrClosed) || !ctxtime.Sleep(ctx, releasePause) {
			return ok, mayHaveRun, err
		}
		mayHaveRun = mayHaveRun || errors.Is(err, ErrUnknownOutcome)
	}
}

// releaseTimeout is how long a release is repeated.
const releaseTimeout = 5 * time.Second

// releasePause is the time between two attempts of a release.
const releasePause = 100 * time.Millisecond

// validity is how long a holder relies on a lease, counted from before the request. The margin lets the holder stop
// before the server gives the lease to another: evald's clock runs up to a tenth fast while it catches up.
func validity(ttl time.Duration) time.Duration { return ttl - ttl/10 }

// hold ends an attempt that the server has granted, and starts to renew the lock. start is when the request began,
// and err what was wrong with the reply. A reply that took the lock's whole time gives ErrLost.
func (l *Lock) hold(ctx context.Context, o LockOptions, start time.Time, err error) (*Lock, time.Duration, error) {
	if err == nil && time.Since(start) >= validity(o.TTL) {
		err = ErrLost
	}
	if err != nil {
		l.abandon(ctx, o)
		return nil, 0, err
	}
	l.ctx, l.end = context.WithCancelCause(context.WithoutCancel(ctx))
	l.done = make(chan struct{})
	go l.keep(o, start)
	return l, 0, nil
}

// keep renews the lock until its context ends. A failed renewal is tried again as long as there is time. The expiry
// has its own timer, so that no request can delay it.
func (l *Lock) keep(o LockOptions, start time.Time) {
	defer close(l.done)
	expiry := time.AfterFunc(validity(o.TTL)-time.Since(start), func() { l.end(ErrLost) })
	defer expiry.Stop()
	for pause := o.renewal() - time.Since(start); ; {
		ctxtime.Sleep(l.ctx, pause)
		if l.ctx.Err() != nil || o.MaxLife > 0 && time.Since(start)+o.TTL > o.MaxLife {
			<-l.ctx.Done()
			return
		}
		asked := time.Now()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(l.ctx), o.TTL/3) // leaves time for another connection
		held, err := l.renew(ctx)
		cancel()
		switch {
		case err != nil:
			pause = o.TTL / 20
		case !held:
			l.end(ErrLost)
		default:
			expiry.Reset(validity(o.TTL) - time.Since(asked))
			pause = o.renewal() - time.Since(asked)
		}
	}
}

// attempt is one try to acquire a lock. It returns the lock, or after how long the next try may succeed.
type attempt func(ctx context.Context) (*Lock, time.Duration, error)

// wait tries until it succeeds or ctx ends. If wake is set, a message on that channel starts the next try, too.
func (c *Client) wait(ctx context.Context, o LockOptions, wake string, try attempt) (*Lock, error) {
	var w *listener
	if wake != "" {
		w = c.newListener(wake, "")
	}
	return w.acquire(ctx, o, try)
}

// acquire tries until it succeeds or ctx ends, and then closes the listener. A nil listener only polls.
func (w *listener) acquire(ctx context.Context, o LockOptions, try attempt) (*Lock, error) {
	defer w.close()
	for refused := false; ; refused = true {
		l, left, err := try(ctx)
		if refused && err != nil && ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w", ErrTaken, context.Cause(ctx)) // ctx ended in the middle of a try
		}
		if err == nil || !errors.Is(err, ErrTaken) {
			return l, err
		}
		pause := o.MinWait + time.Duration(mathrand.Int64N(int64(o.MaxWait-o.MinWait)+1))
		if left > 0 {
			pause = min(pause, left)
		}
		timer := time.NewTimer(max(pause, time.Millisecond))
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil, fmt.Errorf("%w: %w", ErrTaken, context.Cause(ctx))
		case <-timer.C:
		case <-w.listen(ctx):
			timer.Stop()
		}
	}
}

// giveBack frees a lock that may be held although the reply to its acquisition did not arrive.
func giveBack(ctx context.Context, free func(ctx context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, err := free(ctx) // if this fails, too, the TTL does it
	return err
}

// abandon gives back a lock whose acquisition has failed. If the pool is busy, that continues in the background. It does not with
// a fixed token, which the owner's next acquisition shares.
func (l *Lock) abandon(ctx context.Context, o LockOptions) {
	err := giveBack(ctx, l.free)
	if o.Token == "" && (isPoolFull(err) || errors.Is(err, context.DeadlineExceeded)) {
		go func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
			defer cancel()
			untilAnswered(ctx, l.free)
		}()
	}
}

// do runs f under an acquired lock.
func do(ctx context.Context, acquire func(context.Context) (*Lock, error), f func(ctx context.Context, l *Lock) error) (err error) {
	l, err := acquire(ctx)
	if err != nil {
		return err
	}
	work, cancel := context.WithCancelCause(ctx) // ends with the caller's context and with the lock
	stop := context.AfterFunc(l.ctx, func() { cancel(context.Cause(l.ctx)) })
	defer func() {
		stop()
		cancel(nil)
		if releaseErr := l.Release(ctx); err == nil {
			err = releaseErr
		}
	}()
	return f(work, l)
}

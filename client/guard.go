package client

// This file bounds the wait for the server where the caller can do without it: in middleware and caches.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	defaultTimeout = 500 * time.Millisecond
	// After maxTimeouts timeouts without a reply in between, a guard sends one request per probeInterval. Abandoned
	// requests would otherwise pile up.
	maxTimeouts   = 3
	probeInterval = time.Second
	// If no request comes within probeWindow of a probe being due, the breaker closes: its evidence is too old to let a burst pass.
	probeWindow = 100 * time.Millisecond
	logInterval = 10 * time.Second
)

var (
	errNoReply    = errors.New("the server did not reply in time")
	errOverloaded = errors.New("too many requests are waiting for the server")
)

// guard gives requests a deadline, acts as a circuit breaker, and logs failures. It is safe for concurrent use.
type guard struct {
	c       *Client
	message string // for the log: what failed, and what happens instead
	timeout time.Duration

	mu               sync.Mutex
	timeouts         int
	replied, probeAt time.Time
}

// newGuard returns a guard. A timeout of 0 or less is defaultTimeout.
func (c *Client) newGuard(message string, timeout time.Duration) *guard {
	if timeout <= 0 {
		timeout = defaultTimeout
	}
	return &guard{c: c, message: "evald: " + message, timeout: timeout}
}

// run makes a request with a fixed deadline, and logs its error if that is an outage. If ctx ends first, the error is the
// request's own.
func (g *guard) run(ctx context.Context, request func(ctx context.Context) error) error {
	return g.protect(ctx, func() error {
		limited, cancel := context.WithTimeout(ctx, g.timeout)
		defer cancel()
		w := &waiter{timeout: g.timeout}
		g.c.watchdog.add(w)
		defer g.c.watchdog.remove(w)
		err := g.send(limited, w, request)
		if ctx.Err() == nil && limited.Err() != nil && (isOutage(err) || isPoolFull(err)) {
			g.c.watchdog.timedOut(w)
			return errors.Join(errNoReply, err)
		}
		return err
	})
}

// check makes the request of a rate limit, which must not take a backlog for an outage: it returns errOverloaded instead.
// probe is a request for the same id that changes nothing. The end of ctx is ignored, so that a caller cannot escape the
// limit by hanging up.
func (g *guard) check(ctx context.Context, id string, request, probe func(ctx context.Context) error) error {
	ctx = context.WithoutCancel(ctx)
	if g.c.watchdog.isBacklogged() {
		g.record(time.Now(), nil) // the server is alive, so the breaker closes
	}
	return g.protect(ctx, func() error {
		// The watchdog ends the wait. This later deadline lets go-redis free the connection of an abandoned request.
		bounded, cancel := context.WithTimeoutCause(ctx, maxBacklog*min(g.timeout, 24*time.Hour)+time.Second, errOverloaded)
		defer cancel()
		limited, expire := context.WithCancelCause(bounded)
		defer expire(nil)
		w := &waiter{timeout: g.timeout, id: id, expire: expire}
		w.probe = func() {
			go g.sendProbe(limited, w, probe)
			go g.isServerFull(limited)
		}
		g.c.watchdog.add(w)
		defer g.c.watchdog.remove(w)
		err := g.send(limited, w, request)
		switch {
		case err == nil:
			return nil
		case isInconclusive(err) || isPoolFull(err):
			g.c.watchdog.lose(w, isTimeout(err))
			<-limited.Done()
		case errors.Is(err, context.Canceled) && limited.Err() != nil:
			err = fmt.Errorf("%w: %s", context.DeadlineExceeded, err.Error()) // the caller has not cancelled
		case limited.Err() != nil && isOutage(err): // it was waiting for a server at maxclients, so the watchdog's verdict counts
		default:
			return err
		}
		return errors.Join(context.Cause(limited), err)
	})
}

// send makes a request, and repeats it while the pool is full. A rate limit check also waits for a server that is at maxclients.
func (g *guard) send(ctx context.Context, w *waiter, request func(ctx context.Context) error) error {
	for {
		err := request(ctx)
		if unknown, ok := errors.AsType[*UnknownOutcomeError](err); ok && unknown.Err == ctx.Err() {
			err = unknown.Err // an abandoned request is no evidence of a broken connection
		}
		if !isPoolFull(err) && !g.wasTurnedAway(ctx, w, err) {
			if isAnswer(err) {
				g.c.watchdog.answered(w)
			} else if ctx.Err() == nil && !isInconclusive(err) {
				g.c.watchdog.refused()
			}
			return err
		}
		select {
		case <-g.c.watchdog.park(w):
		case <-ctx.Done():
			return err
		}
	}
}

// wasTurnedAway reports whether a rate limit check failed because of maxclients, and can be sent again.
func (g *guard) wasTurnedAway(ctx context.Context, w *waiter, err error) bool {
	if isMaxClients(err) {
		g.c.watchdog.serverFull()
	}
	if w.probe == nil || !isOutage(err) || errors.Is(err, ErrUnknownOutcome) || isTimeout(err) || ctx.Err() != nil {
		return false
	}
	_, isReply := errors.AsType[redis.Error](err)
	return isMaxClients(err) || !isReply && g.isServerFull(ctx)
}

// isServerFull asks the server. Recent evidence counts too, because a connection may have become free since the refusal.
func (g *guard) isServerFull(ctx context.Context) bool {
	if g.c.capacity.isFull(ctx, g.c.rdb) {
		g.c.watchdog.serverFull()
	}
	return g.c.watchdog.isBacklogged()
}

func (g *guard) sendProbe(ctx context.Context, w *waiter, probe func(ctx context.Context) error) {
	defer func() { _ = recover() }() // a hook that panics does so in the request too, where the caller can recover
	if isAnswer(probe(ctx)) {
		g.c.watchdog.answered(w)
	}
}

// protect calls send unless the breaker is open, and logs an outage or a backlog.
func (g *guard) protect(ctx context.Context, send func() error) error {
	start, err := time.Now(), errNoReply
	if g.admit(start) {
		if err = send(); ctx.Err() != nil {
			return err
		}
		g.record(start, err)
	}
	if errors.Is(err, errOverloaded) {
		g.c.logFailure(g.message+", so requests get 503", err)
	} else if isOutage(err) {
		g.c.logFailure(g.message, err)
	}
	return err
}

func (g *guard) admit(now time.Time) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.timeouts < maxTimeouts {
		return true
	}
	if now.Before(g.probeAt) {
		return false
	}
	if now.Sub(g.probeAt) > probeWindow {
		g.timeouts = maxTimeouts - 1
	}
	g.probeAt = now.Add(probeInterval)
	return true
}

func (g *guard) record(start time.Time, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case isAnswer(err):
		g.timeouts, g.replied = 0, time.Now()
	case errors.Is(err, errNoReply) && g.replied.Before(start): // otherwise other shards still reply
		if g.timeouts++; g.timeouts == maxTimeouts {
			g.probeAt = time.Now().Add(probeInterval)
		}
	}
}

// logFailure logs a message at most once per logInterval.
func (c *Client) logFailure(message string, err error) {
	now := time.Now()
	last, logged := c.seen.LoadOrStore(message, now)
	if !logged || now.Sub(last.(time.Time)) >= logInterval && c.seen.CompareAndSwap(message, last, now) {
		c.logger().Warn(message, "error", err)
	}
}

// isAnswer reports whether a request ended with the server's reply.
func isAnswer(err error) bool {
	return !isOutage(err) && !isPoolFull(err) && !errors.Is(err, errOverloaded) && !errors.Is(err, context.Canceled)
}

// isPoolFull reports whether a request was not sent because this process had no connection to spare.
func isPoolFull(err error) bool {
	return err != nil && !errors.Is(err, ErrUnknownOutcome) &&
		(errors.Is(err, redis.ErrPoolTimeout) || errors.Is(err, redis.ErrPoolExhausted) || errors.Is(err, syscall.EMFILE))
}

// isInconclusive reports whether a burst can cause the error on a healthy server: a timeout of go-redis, or a dropped connection.
func isInconclusive(err error) bool {
	return errors.Is(err, ErrUnknownOutcome) || isClosed(err) || isTimeout(err) || isMaxClients(err)
}

func isTimeout(err error) bool {
	network, ok := errors.AsType[net.Error](err)
	return ok && network.Timeout()
}

// isOutage reports whether the server is unreachable or temporarily cannot serve. Wrong arguments, passwords and
// permissions are no outage.
func isOutage(err error) bool {
	if err == nil || errors.Is(err, errOverloaded) {
		return false
	}
	if isPoolFull(err) && !errors.Is(err, errNoReply) {
		return false
	}
	for _, kind := range []error{errNoReply, ErrUnknownOutcome, context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF, redis.ErrClosed} {
		if errors.Is(err, kind) {
			return true
		}
	}
	if reply, ok := errors.AsType[redis.Error](err); ok {
		code, _, _ := strings.Cut(reply.Error(), " ")
		switch code {
		case "LOADING", "READONLY", "CLUSTERDOWN", "TRYAGAIN", "MASTERDOWN", "NOREPLICAS", "BUSY", "OOM", "MISCONF", "MOVED", "NOCALLID":
			return true
		}
		return strings.HasPrefix(reply.Error(), maxClientsText)
	}
	_, network := errors.AsType[net.Error](err)
	// go-redis has no error values for these.
	return network || strings.Contains(err.Error(), "redis: all ") || strings.Contains(err.Error(), "redis: cluster has no nodes")
}

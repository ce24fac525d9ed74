package client

// This file bounds the wait for the server where the caller can do without it: in middleware and caches.

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	defaultTimeout = 500 * time.Millisecond
	// After maxTimeouts timeouts without a reply in between, a guard sends one request per probeInterval. Abandoned
	// requests would otherwise pile up.
	maxTimeouts   = 3
	probeInterval = time.Second
	logInterval   = 10 * time.Second
)

var errNoReply = errors.New("the server did not reply in time")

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

// run makes a request, and logs its error if that is an outage. If ctx ends first, the error is the request's own.
func (g *guard) run(ctx context.Context, request func(ctx context.Context) error) error {
	start, err := time.Now(), errNoReply
	if g.admit(start) {
		limited, cancel := context.WithTimeout(ctx, g.timeout)
		defer cancel()
		if err = request(limited); ctx.Err() != nil {
			return err
		}
		if limited.Err() != nil && isOutage(err) {
			err = errors.Join(errNoReply, err)
		}
		g.record(start, err)
	}
	if isOutage(err) {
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
	g.probeAt = now.Add(probeInterval)
	return true
}

func (g *guard) record(start time.Time, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case !isOutage(err):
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

// isOutage reports whether the server is unreachable or temporarily cannot serve. Wrong arguments, passwords and
// permissions are no outage.
func isOutage(err error) bool {
	if err == nil {
		return false
	}
	for _, kind := range []error{errNoReply, ErrUnknownOutcome, context.DeadlineExceeded, io.EOF, io.ErrUnexpectedEOF,
		redis.ErrPoolTimeout, redis.ErrPoolExhausted, redis.ErrClosed} {
		if errors.Is(err, kind) {
			return true
		}
	}
	if reply, ok := errors.AsType[redis.Error](err); ok {
		code, _, _ := strings.Cut(reply.Error(), " ")
		switch code {
		case "LOADING", "READONLY", "CLUSTERDOWN", "TRYAGAIN", "MASTERDOWN", "NOREPLICAS", "BUSY", "OOM", "MISCONF", "MOVED":
			return true
		}
		return strings.HasPrefix(reply.Error(), "ERR max number of clients")
	}
	_, network := errors.AsType[net.Error](err)
	// go-redis has no error values for these.
	return network || strings.Contains(err.Error(), "redis: all ") || strings.Contains(err.Error(), "redis: cluster has no nodes")
}

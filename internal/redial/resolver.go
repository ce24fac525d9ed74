package redial

// Name lookups are kept apart from dialling, so that a slow or silent DNS server delays no connection to a known address.

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// freshTime is how long an answer is used without a new lookup. Only a caller that has no connection asks at all.
	freshTime = 500 * time.Millisecond
	// refreshWait is how long a lookup may delay callers that could use the previous answer.
	refreshWait = 100 * time.Millisecond
)

// A Resolver remembers the last addresses of each name. The caller must check who answers there. The zero value is ready, and any
// goroutine may use it.
type Resolver struct {
	// Lookup replaces the system's resolver, if it is not nil.
	Lookup func(host string) ([]string, error)

	mu    sync.Mutex
	names map[string]*name
}

type name struct {
	addresses []string // of the last successful lookup
	err       error    // of the last lookup
	at        time.Time
	pending   chan struct{} // closed when the lookup in flight ends; nil: none. at is then its start, and otherwise its end
}

// Addresses returns the IP addresses of a host. It waits for a lookup only while it knows none. A lookup has the timeouts of the
// system's resolver, and continues after ctx has ended.
func (r *Resolver) Addresses(ctx context.Context, host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{host}, nil
	}
	r.mu.Lock()
	n := r.refresh(host)
	pending, impatient := n.pending, (<-chan time.Time)(nil)
	if n.addresses != nil {
		impatient = time.After(refreshWait - time.Since(n.at))
	}
	r.mu.Unlock()
	if pending != nil {
		select {
		case <-pending:
		case <-impatient:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if n.addresses == nil {
		return nil, n.err
	}
	return n.addresses, nil
}

// refresh starts a lookup unless one is in flight or has just ended. r.mu is held.
func (r *Resolver) refresh(host string) *name {
	if r.names == nil {
		r.names = map[string]*name{}
	}
	n := r.names[host]
	if n == nil {
		n = new(name)
		r.names[host] = n
	}
	if n.pending != nil || time.Since(n.at) < freshTime {
		return n
	}
	n.pending, n.at = make(chan struct{}), time.Now()
	lookup := r.Lookup
	if lookup == nil {
		lookup = net.LookupHost
	}
	go func() {
		addresses, err := lookup(host)
		r.mu.Lock()
		defer r.mu.Unlock()
		if n.err = err; err == nil {
			n.addresses = addresses
		}
		close(n.pending)
		n.pending, n.at = nil, time.Now()
	}()
	return n
}

// First dials all hosts concurrently, each as TCP does. It returns the first connection and the index of its host, or else the last error.
func First(ctx context.Context, hosts []string, port string, timeout time.Duration) (conn net.Conn, index int, err error) {
	type result struct {
		conn  net.Conn
		index int
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	for i, host := range hosts {
		go func() {
			conn, err := TCP(ctx, net.JoinHostPort(host, port), timeout)
			results <- result{conn, i, err}
		}()
	}
	for range hosts {
		switch r := <-results; {
		case conn == nil:
			if conn, index, err = r.conn, r.index, r.err; err == nil {
				cancel()
			}
		case r.err == nil:
			r.conn.Close()
		}
	}
	return conn, index, err
}

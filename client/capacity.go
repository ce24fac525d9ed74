package client

// This file finds out whether the server is at maxclients. Such a server sends an error and closes the connection, but drivers
// write first, and so often see only a reset. So do the clients of a proxy whose server is down. A connection that sends
// nothing gets the error itself.

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	maxClientsText  = "ERR max number of clients"
	capacityTimeout = 500 * time.Millisecond
)

// capacity is safe for concurrent use. Simultaneous callers share one inquiry.
type capacity struct {
	mu      sync.Mutex
	current *inquiry
}

type inquiry struct {
	done chan struct{}
	full bool
}

// isFull reports whether a server of rdb refuses connections because of maxclients. It returns false if ctx ends first.
// The "no" of an inquiry that began earlier does not count: it may have spent its whole timeout in a stall of the server.
func (c *capacity) isFull(ctx context.Context, rdb redis.UniversalClient) bool {
	c.mu.Lock()
	earlier := c.current
	c.mu.Unlock()
	return earlier != nil && earlier.await(ctx) || ctx.Err() == nil && c.inquire(rdb).await(ctx)
}

// inquire returns the running inquiry, or starts one.
func (c *capacity) inquire(rdb redis.UniversalClient) *inquiry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		q := &inquiry{done: make(chan struct{})}
		c.current = q
		go func() {
			q.full = anyNodeRefuses(rdb)
			c.mu.Lock()
			c.current = nil
			c.mu.Unlock()
			close(q.done)
		}()
	}
	return c.current
}

func (q *inquiry) await(ctx context.Context) bool {
	select {
	case <-q.done:
		return q.full
	case <-ctx.Done():
		return false
	}
}

func anyNodeRefuses(rdb redis.UniversalClient) bool {
	ctx, cancel := context.WithTimeout(context.Background(), capacityTimeout)
	defer cancel()
	refused := make(chan bool, 1)
	report := func(full bool) {
		select {
		case refused <- full:
		default:
		}
	}
	ask := func(o *redis.Options) {
		if refuses(ctx, o) {
			report(true)
		}
	}
	askNode := func(_ context.Context, node *redis.Client) error { ask(node.Options()); return nil }
	var wg sync.WaitGroup
	switch rdb := rdb.(type) {
	case *redis.Client:
		wg.Go(func() { ask(rdb.Options()) })
	case *redis.Ring:
		wg.Go(func() { _ = rdb.ForEachShard(ctx, askNode) })
	case *redis.ClusterClient:
		wg.Go(func() { _ = rdb.ForEachMaster(ctx, askNode) })
		for _, addr := range rdb.Options().Addrs { // a client that was always refused knows no other nodes
			o := &redis.Options{Network: "tcp", Addr: addr, Dialer: rdb.Options().Dialer, TLSConfig: rdb.Options().TLSConfig}
			if o.Dialer == nil {
				o.DialTimeout = capacityTimeout
				o.Dialer = redis.NewDialer(o)
			}
			wg.Go(func() { ask(o) })
		}
	}
	go func() { wg.Wait(); report(false) }()
	select {
	case full := <-refused:
		return full
	case <-ctx.Done():
		return false
	}
}

func refuses(ctx context.Context, o *redis.Options) bool {
	conn, err := o.Dialer(ctx, o.Network, o.Addr)
	if err != nil {
		return isClosed(err) // with TLS, a full server closes the connection during the handshake
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(capacityTimeout))
	if half, ok := conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // a server with room then closes the connection at once
	}
	text := make([]byte, len("-"+maxClientsText))
	_, _ = io.ReadFull(conn, text)
	return string(text) == "-"+maxClientsText
}

func isClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

func isMaxClients(err error) bool { return err != nil && strings.Contains(err.Error(), maxClientsText) }

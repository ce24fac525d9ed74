package bench

// This file drives the connections with a goroutine each. It runs where there is no epoll. The fast way is
// drive_linux.go.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// readBuffer holds what one read may return.
const readBuffer = 64 << 10

// dial opens the connections of a round.
func (d *driver) dial(ctx context.Context) (conns []net.Conn, err error) {
	for i := range min(d.clients, d.requests) {
		conn, err := d.open(ctx, d.addr)
		if err != nil {
			closeAll(conns)
			return nil, fmt.Errorf("connection %d of %d: %w", i+1, d.clients, err)
		}
		conns = append(conns, conn)
	}
	return conns, nil
}

func dialPlain(ctx context.Context, addr string) (net.Conn, error) {
	network, address := respclient.Network(addr)
	return tcpconn.Dial(ctx, network, address, nil, tcpconn.ToolSilence)
}

func closeAll(conns []net.Conn) {
	for _, c := range conns {
		c.Close()
	}
}

// runGoroutines is the portable way to run a round.
func (d *driver) runGoroutines(ctx context.Context) error {
	conns, err := d.dial(ctx)
	if err != nil {
		return err
	}
	defer closeAll(conns)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer context.AfterFunc(ctx, func() { closeAll(conns) })()

	p := &pool{driver: d}
	var wg sync.WaitGroup
	p.pacing.Lock() // until all buffers exist
	for i, conn := range conns {
		b, in := d.newBatch(i), make([]byte, readBuffer)
		wg.Go(func() {
			s := d.newCounter(&b)
			if err := p.serve(ctx, conn, &b, in, &s); err != nil {
				fail(err)
			}
			p.mu.Lock()
			defer p.mu.Unlock()
			d.count(&s)
		})
	}
	d.start = time.Now()
	p.pacing.Unlock()
	wg.Wait()
	d.elapsed = time.Since(d.start)
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return d.check()
}

// pool shares a driver among the goroutines of its connections.
type pool struct {
	*driver
	pacing sync.Mutex // held by the connection that sends next; guards issued; taken before mu
	mu     sync.Mutex // guards the driver's results
}

// await waits until requests are due and returns them, or nil at the end of the round.
func (p *pool) await(ctx context.Context, b *batch) []byte {
	p.pacing.Lock()
	defer p.pacing.Unlock()
	for due := p.due(p.issued); time.Since(p.start) < due; {
		if ctx.Err() != nil {
			return nil
		}
		sleep(min(due-time.Since(p.start), 100*time.Millisecond))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.issue(b, time.Since(p.start))
}

// serve runs batches on one connection until none is left.
func (p *pool) serve(ctx context.Context, conn net.Conn, b *batch, in []byte, s *reply.Counter) error {
	for kept := 0; ; {
		out := p.await(ctx, b)
		if out == nil {
			return nil
		}
		// The deadline is set once a batch. A round would be too long for one deadline, but a batch is not.
		if err := conn.SetDeadline(time.Now().Add(p.timeout)); err != nil {
			return err
		}
		// A server may answer before it has read everything. So another goroutine writes, and the two sides
		// never wait for each other.
		written := make(chan error, 1)
		go func() { _, err := conn.Write(out); written <- err }()
		for b.waiting > 0 {
			m, err := conn.Read(in[kept:])
			if err != nil {
				return p.readError(err)
			}
			used, replies, err := s.Feed(in[:kept+m])
			if err != nil {
				return err
			}
			if kept, err = keep(in, used, kept+m); err != nil {
				return err
			}
			if replies > b.waiting {
				return errTooMany
			}
			now := time.Since(p.start)
			p.mu.Lock()
			p.complete(b, replies, now)
			p.mu.Unlock()
		}
		if err := <-written; err != nil {
			return err
		}
	}
}

var errTooMany = errors.New("more replies than requests")

// keep moves the unread end of in[:end] to the front and returns its length.
func keep(in []byte, used, end int) (int, error) {
	if used == 0 && end == len(in) {
		return 0, fmt.Errorf("line of more than %d bytes in a reply", len(in))
	}
	return copy(in, in[used:end]), nil
}

func (d *driver) readError(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errStalled
	}
	return fmt.Errorf("read: %w", err)
}

// newCounter returns the counter for the replies to a connection's batches.
func (d *driver) newCounter(b *batch) reply.Counter {
	return reply.Counter{IsDeclared: func(reply int, code []byte) bool {
		if d.mix == nil || reply >= b.waiting {
			return false
		}
		return slices.Contains(d.mixCalls[b.calls[len(b.calls)-b.waiting+reply]].Errors, string(code))
	}}
}

// count adds the errors that a connection's counter has seen.
func (d *driver) count(s *reply.Counter) {
	if d.errors == 0 {
		d.problem = s.FirstError
	}
	d.errors += s.Errors
	d.declared += s.Declared
}

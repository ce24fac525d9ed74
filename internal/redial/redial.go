// Package redial spaces the attempts to reconnect to another node.
package redial

import (
	"context"
	"math/rand/v2"
	"net"
	"time"

	"github.com/evald/evald/internal/ctxtime"
)

// Max is the longest time between two attempts. So a connection is back soon after the network, however long that was gone.
const Max = 250 * time.Millisecond

// TCP connects to an address within timeout. The kernel repeats a lost SYN only after a second, so further attempts run concurrently, and
// the first that ends decides.
func TCP(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	first, returned := make(chan result), make(chan struct{})
	defer close(returned)
	for {
		go func() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			select {
			case first <- result{conn, err}:
			case <-returned:
				if err == nil {
					conn.Close()
				}
			}
		}()
		select {
		case r := <-first:
			return r.conn, r.err
		case <-time.After(Max):
		}
	}
}

// A Backoff is the last pause. Set it to 0 after a success.
type Backoff time.Duration

// Next returns a pause that is a little longer than the last one, with jitter.
func (b *Backoff) Next() time.Duration {
	*b = min(*b+*b/4+Backoff(10*time.Millisecond), Backoff(Max))
	return time.Duration(*b - rand.N(*b/4))
}

// Wait makes the next pause. It returns false if ctx has ended.
func (b *Backoff) Wait(ctx context.Context) bool { return ctxtime.Sleep(ctx, b.Next()) }

// Package forward carries clients' commands and published messages to the processes of other shards, as RESP. Any goroutine
// may use it.
package forward

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/internal/redial"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
)

// Service is the name under which a server accepts these connections.
const Service = "forward"

// Misdirected is the error reply of a node that has not run a forwarded command, because another node must.
const Misdirected = "TRYAGAIN this node does not serve the forwarded command"

const (
	retryTime = 20 * time.Millisecond
	dialTime  = 2 * time.Second // after which the connections to a silent process are reset
	idleTime  = 2 * time.Second
)

// A Call is one command for the leader of a shard.
type Call struct {
	Shard     func() int // asked before each attempt: a slot may move
	Handshake string     // says who the client is
	Command   []byte
	ReadOnly  bool          // it may run twice
	Search    time.Duration // how long to look for the leader
	Timeout   time.Duration // without progress, on a local network
}

// Forwarder sends calls. It keeps a client's connection for its next read.
type Forwarder struct {
	Network shard.Network
	idle    sync.Map // route to *idleConn
}

type route struct {
	shard     int
	handshake string
}

type idleConn struct {
	net.Conn
	expiry *time.Timer
}

// Do returns the leader's reply. An error says whether the command may have run.
func (f *Forwarder) Do(ctx context.Context, call Call) ([]byte, error) {
	timeout := shard.Timeout(f.Network, call.Timeout)
	for end, retry := time.Now().Add(call.Search), redial.Backoff(0); ; retry.Wait(ctx) {
		to := route{call.Shard(), call.Handshake}
		dialing, cancel := context.WithTimeout(ctx, min(timeout, shard.Timeout(f.Network, dialTime)))
		c, err := f.connect(dialing, to, call.ReadOnly)
		if cancel(); err == nil {
			stop := context.AfterFunc(ctx, func() { c.Close() })
			answer, err := Exchange(tcpconn.WithProgress(c, timeout), call.Command)
			served := err == nil && string(answer) != "-"+Misdirected+"\r\n"
			if stop() && served && call.ReadOnly {
				f.keep(to, c)
			} else {
				c.Close()
			}
			if served {
				return answer, nil
			}
			if err != nil && !call.ReadOnly {
				return nil, fmt.Errorf("UNCONFIRMED shard %d gave no answer, so the outcome of the change is unknown: %w", to.shard, err)
			}
		}
		if ctx.Err() != nil || !time.Now().Before(end) {
			return nil, fmt.Errorf("CLUSTERDOWN this command needs shard %d, whose leader is unreachable", to.shard)
		}
	}
}

func (f *Forwarder) connect(ctx context.Context, to route, reuse bool) (net.Conn, error) {
	if reuse {
		if c, ok := f.idle.LoadAndDelete(to); ok && c.(*idleConn).expiry.Stop() {
			return c.(*idleConn).Conn, nil
		}
	}
	return dial(ctx, f.Network, to.shard, 0, to.handshake)
}

func (f *Forwarder) keep(to route, c net.Conn) {
	idle := &idleConn{Conn: c}
	idle.expiry = time.AfterFunc(idleTime, func() {
		f.idle.CompareAndDelete(to, idle)
		c.Close()
	})
	f.idle.Store(to, idle)
}

func dial(ctx context.Context, network shard.Network, to int, node uint64, handshake string) (net.Conn, error) {
	c, err := network.Dial(ctx, to, node, Service)
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(c, handshake); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Exchange sends a request that has one reply, and returns the bytes of that.
func Exchange(c io.ReadWriter, request []byte) (answer []byte, err error) {
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	var counter reply.Counter
	for buf, parsed := make([]byte, 4096), 0; ; {
		n, err := io.ReadAtLeast(c, buf, 1)
		if err != nil {
			return nil, err
		}
		answer = append(answer, buf[:n]...)
		used, replies, err := counter.Feed(answer[parsed:])
		if err != nil || replies > 0 {
			return answer, err
		}
		parsed += used
	}
}

package client

// Tests of TTLs, renewals and timeouts run on the virtual clock of testing/synctest, which the server follows. A request takes no time
// on it, so a stalled process changes nothing.

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A virtualServer runs outside the bubble of its clients.
type virtualServer struct {
	*evaldtest.Server
	advancing sync.Mutex
}

// startVirtual must be called before synctest.Test, at whose first instant the server's clock stands.
func startVirtual(t *testing.T) *virtualServer {
	return &virtualServer{Server: evaldtest.StartWith(t, evaldtest.Options{Time: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)})}
}

// inVirtualTime runs f in a bubble, with a new server.
func inVirtualTime(t *testing.T, f func(t *testing.T, s *virtualServer)) {
	s := startVirtual(t)
	inBubble(t, func(t *testing.T) { f(t, s) })
}

func inBubble(t *testing.T, f func(t *testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // renewals and abandoned requests end
		f(t)
	})
}

// bothInVirtualTime is both, in a bubble.
func bothInVirtualTime(t *testing.T, f func(t *testing.T, c *Client)) {
	for how, o := range map[string]Options{"fcall": {}, "evalsha": {Scripts: true}} {
		t.Run(how, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, s *virtualServer) { f(t, s.dial(t, o).Client) })
		})
	}
}

// A valve holds messages back while it is shut, and closes no connection.
type valve struct {
	mu     sync.Mutex
	opened chan struct{} // nil if it was never shut
}

func (v *valve) shut(t *testing.T) (open func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	opened := make(chan struct{})
	v.opened, open = opened, sync.OnceFunc(func() { close(opened) })
	t.Cleanup(open)
	return open
}

func (v *valve) pass() {
	v.mu.Lock()
	opened := v.opened
	v.mu.Unlock()
	if opened != nil {
		<-opened
	}
}

// A virtualClient has a network that can go silent in either direction.
type virtualClient struct {
	*Client
	requests, replies valve
}

// dial returns a connected client. As by default, go-redis ignores contexts while it reads. Its read timeout is longer than any TTL here,
// so that it cannot make a test pass.
func (s *virtualServer) dial(t *testing.T, o Options) *virtualClient {
	c := &virtualClient{}
	rdb := redis.NewClient(&redis.Options{Addr: s.Addr(), Protocol: 2, ReadTimeout: 2 * testwait.Timeout,
		Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
			upstream, err := s.Dial(ctx, "", "")
			if err != nil {
				return nil, err
			}
			near, far := net.Pipe()
			go s.relay(c, far, &recordedConn{Conn: upstream})
			return near, nil
		}})
	t.Cleanup(func() { rdb.Close() })
	rdb.AddHook(contract{t})
	c.Client = New(rdb, o)
	if err := c.Ensure(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

// relay passes one request at a time. The clock is frozen while it waits for the server, so it cannot wait for published messages:
// it drops subscriptions, and waiters poll.
func (s *virtualServer) relay(c *virtualClient, downstream net.Conn, upstream *recordedConn) {
	client, server := respclient.New(downstream), respclient.New(upstream)
	defer server.Close()
	replies := make(chan []byte, 1000) // a pipeline is written before its first reply is read
	defer close(replies)
	go func() {
		defer client.Close()
		for reply := range replies {
			c.replies.pass()
			downstream.Write(reply)
		}
	}()
	for request, err := client.Receive(); err == nil; request, err = client.Receive() {
		var args []string
		for _, arg := range request.Array() {
			args = append(args, arg.String())
		}
		if strings.EqualFold(args[0], "SSUBSCRIBE") {
			continue
		}
		c.requests.pass()
		s.advancing.Lock()
		s.Advance(time.Since(s.Now()))
		s.advancing.Unlock()
		upstream.read.Reset()
		server.Do(args...)
		replies <- bytes.Clone(upstream.read.Bytes())
	}
}

type recordedConn struct {
	net.Conn
	read bytes.Buffer
}

func (c *recordedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.read.Write(b[:n])
	return n, err
}

// Package liveredis talks to a real redis-server for tests that record goldens from it.
package liveredis

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/redistest"
)

// Client is a connection to a redis-server that lives as long as the test.
type Client struct {
	Addr string

	tb testing.TB
	c  *respclient.Client
}

// Error is an error reply.
type Error string

// Start runs redis-server with DEBUG enabled and extra command-line arguments.
func Start(tb testing.TB, args ...string) *Client {
	tb.Helper()
	return StartPeer(tb, redistest.Redis70, args...)
}

// StartPeer is Start for a chosen release of Redis or Valkey.
func StartPeer(tb testing.TB, peer redistest.Peer, args ...string) *Client {
	tb.Helper()
	return Dial(tb, peer.Start(tb, append(args, "--enable-debug-command", "yes")...))
}

// Dial connects to a running server, which may be evald.
func Dial(tb testing.TB, addr string) *Client {
	tb.Helper()
	c, err := respclient.Dial(context.Background(), addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { c.Close() })
	return &Client{addr, tb, c}
}

// Do sends one command and returns its reply: string, int64, nil, Error or []any of these.
// Arguments may be string, []byte or anything fmt prints.
func (c *Client) Do(args ...any) any {
	c.tb.Helper()
	text := make([]string, len(args))
	for i, a := range args {
		if b, ok := a.([]byte); ok {
			a = string(b)
		}
		text[i] = fmt.Sprint(a)
	}
	defer time.AfterFunc(time.Minute, func() { c.c.Close() }).Stop() // a script that does not end fails the test
	v, err := c.c.Do(text...)
	if err, ok := err.(respclient.Error); ok {
		return Error(err)
	}
	if err != nil {
		c.tb.Fatalf("redis: %v\n%s", err, strings.Join(text, " "))
	}
	return plain(v)
}

func plain(v resp.Value) any {
	switch {
	case v.IsNull():
		return nil
	case v.Type() == resp.Integer:
		return int64(v.Integer())
	case v.Type() == resp.Error:
		return Error(v.String())
	case v.Type() != resp.Array:
		return v.String()
	}
	list := make([]any, len(v.Array()))
	for i, x := range v.Array() {
		list[i] = plain(x)
	}
	return list
}

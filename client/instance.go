package client

// This file keeps applications, and the limiters, session stores and caches of one application, in separate keys.

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
)

// Key returns the name that a key or channel of this client has on the server, for use with [Client.Redis].
// Only for the value of [Client.FencedSet] under a name without a usable hash tag, such as "", does it ask the server.
func (c *Client) Key(key string) string {
	if !strings.HasPrefix(key, "fenced:{") {
		return c.prefixed(key)
	}
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	name, _ := c.locate(ctx, "fenced_set", key) // without a reply, the caller's own command fails too
	return name
}

func (c *Client) prefixed(key string) string {
	if c.opts.Prefix == "" || strings.HasSuffix(c.opts.Prefix, ":") {
		return c.opts.Prefix + key
	}
	return c.opts.Prefix + ":" + key
}

func (c *Client) logger() *slog.Logger {
	if c.opts.Logger != nil {
		return c.opts.Logger
	}
	return slog.Default()
}

// Unnamed is the name of the limiter, session store and cache whose keys have no name in them, such as sess:{TAG}:ID. Releases
// before 0.8.0 used those keys for every instance without a name.
const Unnamed = "(unnamed)"

// namespace returns what the keys of an instance begin with. prefix replaces base, and can stand in for the name. A name can neither
// add a hash tag nor reach into another name's keys.
func namespace(base, prefix, name string) string {
	if name == "" && prefix == "" {
		panic(errNoName)
	}
	base = cmp.Or(prefix, base)
	if name == "" || name == Unnamed {
		return base
	}
	return base + ":" + keySegment(name)
}

// keySegment returns text as one segment of a key.
func keySegment(text string) string {
	return strings.NewReplacer("%", "%25", ":", "%3A", "{", "%7B", "}", "%7D").Replace(text)
}

var errNoName = errors.New("evald: a limiter, session store or cache needs a name, which keeps its data apart; " +
	"the name client.Unnamed reaches data that was stored without one")

func (c *Client) warnOnce(message string) {
	if _, warned := c.seen.LoadOrStore(message, true); !warned {
		c.logger().Warn(message)
	}
}

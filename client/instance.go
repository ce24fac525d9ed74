package client

// This file keeps applications, and the limiters, session stores and caches of one application, in separate keys.

import (
	"log/slog"
	"strings"
)

// Key returns the name that a key or channel of this client has on the server, for use with [Client.Redis].
func (c *Client) Key(key string) string {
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

// namespace returns what the keys of an instance begin with. A name can neither add a hash tag nor reach into
// another name's keys.
func namespace(base, name string) string {
	if name == "" {
		return base
	}
	return base + ":" + strings.NewReplacer("%", "%25", ":", "%3A", "{", "%7B", "}", "%7D").Replace(name)
}

// unnamed counts an instance without a name, and warns about the second of its kind.
func (c *Client) unnamed(kind, fix string) {
	if _, second := c.seen.LoadOrStore("unnamed "+kind, true); second {
		c.warnOnce("evald: a second " + kind + " without a name shares its keys with the first; give each a name with " + fix)
	}
}

func (c *Client) warnOnce(message string) {
	if _, warned := c.seen.LoadOrStore(message, true); !warned {
		c.logger().Warn(message)
	}
}

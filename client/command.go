package client

// This file sends commands other than calls of the pattern library.

import (
	"context"
	"fmt"

	"github.com/evald/evald/internal/wire/safecall"
)

// Command sends a write command whose first argument is a key, such as a module's, so that it applies at most once. It has a call id and
// is retried like a function. The key gets the client's Prefix; pass further keys through [Client.Key]. The reply is as in [Client.Call].
func (c *Client) Command(ctx context.Context, name, key string, args ...any) (any, error) {
	words, err := safecall.CommandWords(name, c.prefixed(key), cloneArgs(args))
	if err != nil {
		return nil, err
	}
	write := c.writes.Begin(ctx, false)
	defer write.End()
	attempt := func() (any, error) { return c.send(ctx, write, words) }
	v, err := interruptible(ctx, func() (any, error) { return write.Deliver(ctx, c.rdb, attempt) }, write.Unknown)
	if err != nil {
		return nil, fmt.Errorf("command %s: %w", name, err)
	}
	return v, nil
}

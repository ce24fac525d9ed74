package client

// This file ends calls with their contexts. While go-redis waits for a reply it ignores cancellation, and by default
// deadlines too.

import (
	"bytes"
	"context"
	"slices"
	"time"
)

// replyGrace is how long a call still waits after its context has ended. A healthy server replies within it, so that
// the caller learns of a lock or job that it has got.
const replyGrace = 50 * time.Millisecond

// interruptible waits for request until ctx ends. An abandoned request runs on until go-redis's own timeout. If it is a write,
// unknown makes its error.
func interruptible(ctx context.Context, request func() (any, error), unknown func(error) error) (any, error) {
	var v, panicked any
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { panicked = recover() }()
		v, err = request()
	}()
	select {
	case <-done:
	case <-ctx.Done():
		select {
		case <-done:
		case <-time.After(replyGrace):
			if unknown != nil {
				return nil, unknown(ctx.Err())
			}
			return nil, ctx.Err()
		}
	}
	if panicked != nil {
		panic(panicked) // of a hook: the caller may recover from it
	}
	return v, err
}

// cloneArgs lets the caller reuse its buffers while an abandoned request is still being sent.
func cloneArgs(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		if b, ok := arg.([]byte); ok {
			args[i] = bytes.Clone(b)
		}
	}
	return args
}

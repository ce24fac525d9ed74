package rest

// A client that half-closes its connection looks like one that has given up. Its request still runs, but no command of it may block. The
// loop applies that rule, as for RESP. Another node learns of the half close from a second End.

import (
	"bytes"
	"context"
	"io"
	"time"

	"github.com/evald/evald/server/resp"
)

// forwardTime is how long after its start the commands of such a request may still reach another node. The client may write newer values
// meanwhile, which they must not overwrite.
const forwardTime = time.Second

// HalfClosed reports whether the input of a request that has not been parsed yet includes the second End.
func HalfClosed(input []byte) bool {
	if !bytes.HasSuffix(input, []byte(End+End)) {
		return false
	}
	in := resp.Reader{MaxBulk: len(input)}
	for in.Feed(input); ; { // the bytes could be those of an argument
		args, err := in.Next()
		if err != nil || args == nil {
			return false
		}
		if len(args[0]) == 0 {
			return in.Pending() > 0
		}
	}
}

// abandoned reports whether it is too late to send commands.
func (x *exchange) abandoned() bool {
	return x.r.Context().Err() != nil && time.Since(x.started) > forwardTime
}

// untilAbandoned returns a context that also ends when the request is abandoned.
func (x *exchange) untilAbandoned() (ctx context.Context, stop func()) {
	ctx, cancel := context.WithCancel(x.ctx)
	unwatch := context.AfterFunc(x.r.Context(), func() { time.AfterFunc(forwardTime-time.Since(x.started), cancel) })
	return ctx, func() {
		unwatch()
		cancel()
	}
}

// passHalfClose tells the node that has the commands of a half close, or of Drain, unless ctx ends first.
func (x *exchange) passHalfClose(ctx context.Context, node io.Writer) {
	select {
	case <-ctx.Done():
		return
	case <-x.r.Context().Done():
	case <-x.g.draining:
	}
	_, _ = io.WriteString(node, End) // the reader notices
}

// Drain stops sending commands to other nodes, and ends those that are blocked there. It reports whether all replies have arrived. One
// goroutine may call it repeatedly.
func (g *Gateway) Drain() bool {
	if !g.closing.Swap(true) {
		close(g.draining)
	}
	return g.forwarded.Load() == 0
}

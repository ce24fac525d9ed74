package rest

// A follower checks tokens itself. So it must apply a change of a user that it has passed on before it responds, or the client's next
// request could miss the change. This runs on the request's goroutine.

import (
	"bytes"
	"context"
	"slices"
)

// A Barrier makes certain commands that another node has run wait for this one. The zero value waits for none.
type Barrier struct {
	Commands [][]byte // their names
	// CatchUp returns when this node has applied what its leader has committed, has given that up, or ctx has ended.
	CatchUp func(ctx context.Context)
}

// await calls CatchUp if one of the commands, which are in RESP, needs that.
func (b *Barrier) await(ctx context.Context, commands []byte) {
	for ; len(commands) > 0; commands, _ = skip(commands) {
		_, words, _ := next(commands)
		name, _, _ := next(words)
		if slices.ContainsFunc(b.Commands, func(c []byte) bool { return bytes.EqualFold(c, name.text) }) {
			b.CatchUp(ctx)
			return
		}
	}
}

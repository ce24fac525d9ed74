package inprocess

import (
	"fmt"

	"github.com/evald/evald/engine/command"
)

// tryPanics runs the command many times. Each time a planted bug makes it panic before another of its
// changes, and at last after all of them. The keyspace must undo the command every time.
func (c *Client) tryPanics() {
	for n, past := 0, false; !past; n += 1 + n/8 {
		past = c.tryPanic(n)
	}
}

// tryPanic runs the command until it has made n changes, and undoes it. It returns true if the command
// makes no more than that.
func (c *Client) tryPanic(n int) (past bool) {
	ks, x, before := c.s.KS, &c.ctx, c.s.KS.Digest()
	x.Reply, x.Mode = command.Discard(), x.Mode|command.InMulti
	ks.Begin(true)
	func() {
		defer func() { past = recover() == nil }()
		left := n
		ks.Planted = func() {
			if left--; left < 0 {
				panic("planted")
			}
		}
		command.Call(x)
	}()
	ks.Planted = nil
	_, err := ks.Abort()
	x.Mode = c.s.Mode
	if err != nil || ks.Digest() != before {
		c.s.Fault(fmt.Sprintf("%q left a trace when it panicked after %d changes: %v", x.Args, n, err))
	}
	for _, err := range ks.Check() {
		c.s.Fault(fmt.Sprintf("after a panic of %q: %v", x.Args, err))
	}
	return past
}

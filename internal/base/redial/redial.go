// Package redial spaces the attempts to reconnect to another node.
package redial

import (
	"context"
	"time"
)

// Max is the longest pause. With a dial timeout of one second, a connection is back 1.5 s after the network, however long that was gone.
const Max = 500 * time.Millisecond

// A Backoff is the last pause. Set it to 0 after a success.
type Backoff time.Duration

// Wait pauses a little longer than the last time. It returns false if ctx has ended.
func (b *Backoff) Wait(ctx context.Context) bool {
	*b = min(*b+*b/4+Backoff(10*time.Millisecond), Backoff(Max))
	select {
	case <-ctx.Done():
		return false
	case <-time.After(time.Duration(*b)):
		return true
	}
}

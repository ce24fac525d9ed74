// Package ctxtime has a sleep that a context can cancel.
package ctxtime

import (
	"context"
	"time"
)

// Sleep waits until d has passed or ctx has ended. It reports whether ctx is still live, so a retry loop stops on false.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
	return ctx.Err() == nil
}

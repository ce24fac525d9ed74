//go:build !linux

package bench

// This file runs a round where there is no epoll.

import (
	"context"
	"time"
)

func (d *driver) run(ctx context.Context) error { return d.runGoroutines(ctx) }

func sleep(d time.Duration) { time.Sleep(d) }

package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

// TestCount kills the leader while the program counts: it goes on, and its lock is never lost.
func TestCount(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3, proctest.DefaultTimeouts)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	lines := 0
	err := count(ctx, c.Addrs, func(line string) {
		t.Log(line)
		switch lines++; lines {
		case 2:
			c.Nodes[c.Leader(t)].Kill()
		case 5:
			stop()
		}
		if lines == 1 && !strings.HasPrefix(line, "lock acquired") {
			t.Error("it counts without the lock")
		}
	})
	if err != nil || lines < 5 {
		t.Errorf("it ended after %d lines: %v", lines, err)
	}
}

package benchmarks

// The latency of a full cache over time.

import (
	"fmt"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
)

func steadyTimeline(t *testing.T) {
	c, length := steadyCase{fsync: "everysec", policy: "allkeys-lru"}, measure.Time(10*time.Minute)
	var windows [][]any
	measure.Header("server | p50 ms | p99 ms | p99.9 ms | max ms | send lag p99 ms | " + controlColumns)
	for _, program := range measure.Programs("redis88", "valkey91") {
		scope(t, func(t *testing.T) {
			s := c.start(t, program)[0]
			r := runControlled(s, loopOptions(c.prepare(s, 1).calls(), length, 2))
			measure.Row(s.Name, r.P50/1e3, r.P99/1e3, r.P999/1e3, r.Max/1e3, r.Lag/1e3, r.rewrites, r.pauseMillis, r.slowSeconds, r.unexplained)
			for _, w := range r.Detail.Timeline {
				if w.Start < length.Seconds() {
					windows = append(windows, []any{s.Name, fmt.Sprintf("%.2f", w.Start), w.P99 / 1e3, w.Max / 1e3})
				}
			}
		})
	}
	measure.Header("server | from second | window p99 ms | window max ms") // benchdocs plots this table
	for _, cells := range windows {
		measure.Row(cells...)
	}
}

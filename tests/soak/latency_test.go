package soak

import (
	"slices"
	"testing"
	"time"
)

// latencies are those of closed-loop clients, in ascending order.
type latencies []time.Duration

func (l latencies) p99() time.Duration { return l[len(l)*99/100] }

// weightedP99 counts each request by its duration. That corrects for coordinated omission: a stalled client sends nothing more.
func (l latencies) weightedP99() time.Duration {
	var total time.Duration
	for _, d := range l {
		total += d
	}
	i := len(l) - 1
	for tail := l[i]; tail < total/100; tail += l[i] {
		i--
	}
	return l[i]
}

func TestWeightedP99CountsStalls(t *testing.T) {
	for stall, want := range map[time.Duration]time.Duration{
		90 * time.Millisecond:  time.Millisecond, // under 1% of the time
		110 * time.Millisecond: 110 * time.Millisecond,
		20 * time.Second:       20 * time.Second,
	} {
		l := append(slices.Repeat(latencies{time.Millisecond}, 10_000), stall)
		if got := l.weightedP99(); got != want {
			t.Errorf("with a stall of %v: %v, want %v", stall, got, want)
		}
	}
}

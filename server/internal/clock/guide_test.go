package clock

import (
	"testing"
	"time"
)

func TestReplicatedShardSlowsDownButDoesNotHurry(t *testing.T) {
	for guide, want := range map[time.Duration]time.Duration{-time.Second: -time.Second, time.Second: 10 * time.Millisecond} {
		now := int64(1e15)
		c := New(func() int64 { return now })
		c.Tick(0)
		c.Lead()
		c.Guide = (*int64)(&guide)
		for range 2000 {
			now += 10_000
			c.Tick(0)
		}
		if got := time.Duration(c.Nanos - now*1000); (got - want).Abs() > time.Millisecond {
			t.Errorf("with a guide of %v, 20 s moved the time by %v, want %v", guide, got, want)
		}
	}
}

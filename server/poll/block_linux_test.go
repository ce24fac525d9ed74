package poll

import (
	"testing"
	"time"
)

func TestCadence(t *testing.T) {
	var c cadence
	for _, step := range []struct {
		what   string
		n      int
		waited time.Duration
		event  bool
		holds  bool
	}{
		{"an idle server", 10, 100 * time.Millisecond, false, false},
		{"a burst of ten requests", 10, 100 * time.Microsecond, true, false},
		{"50 requests a second", 1000, 20 * time.Millisecond, true, false},
		{"1,000 requests a second", 100, time.Millisecond, true, true},
		{"a pause of 80 ms", 10, longestHold, false, true},
		{"a second without requests", 125, longestHold, false, false},
	} {
		for range step.n {
			c.count(step.waited, step.event)
		}
		if c.holds != step.holds {
			t.Errorf("after %s: holds = %v, want %v", step.what, c.holds, step.holds)
		}
	}
}

package measure

import (
	"testing"
	"time"
)

func TestPauses(t *testing.T) {
	at := time.UnixMilli
	pauses := merge([]Pause{{at(200), at(205)}, {at(100), at(115)}, {at(102), at(104)}, {at(110), at(120)}})
	if got := Millis(pauses.Longest()); got != 20 {
		t.Errorf("the longest pause has %v ms, want 20", got)
	}
	for _, c := range []struct{ due, latency, want int64 }{{50, 40, 0}, {50, 53, 3}, {99, 30, 20}, {125, 12, 12}, {141, 30, 0}, {0, 300, 25}} {
		if got := pauses.Explain(at(c.due), time.Duration(c.latency)*time.Millisecond); got.Milliseconds() != c.want {
			t.Errorf("pauses explain %v of %+v", got, c)
		}
	}
}

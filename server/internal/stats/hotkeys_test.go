package stats

import (
	"fmt"
	"testing"
)

// TestTopKeys finds the heavy keys among many times more than are remembered, and allocates nothing for known ones.
func TestTopKeys(t *testing.T) {
	h := newTopKeys()
	for i := range 100_000 {
		h.add(fmt.Appendf(nil, "light%d", i), 1)
		h.add(fmt.Appendf(nil, "heavy%d", i%5), 2)
	}
	if len(h.heap) != maxWeighed || len(h.byKey) != maxWeighed {
		t.Errorf("%d keys are remembered", len(h.heap))
	}
	for i := range 5 {
		if w := h.byKey[fmt.Sprintf("heavy%d", i)]; w == nil || w.sum < 40_000 || w.sum > 40_000+300_000/maxWeighed {
			t.Errorf("heavy%d: %+v", i, w)
		}
	}
	key := []byte("heavy1")
	if n := testing.AllocsPerRun(100, func() { h.add(key, 1) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

package gctuner

import (
	"slices"
	"testing"
)

func TestTrimmer(t *testing.T) {
	const mb = 1 << 20
	var tr trimmer
	attempts := func(ticks int, mapped, used, garbage int64) (at []int) {
		for tick := 1; tick <= ticks; tick++ {
			if tr.due(mapped*mb, used*mb, garbage*mb) {
				at = append(at, tick)
			}
		}
		return at
	}
	if at := attempts(3000, 1500, 1200, 100); at != nil {
		t.Errorf("a process of the usual size is trimmed at %v", at)
	}
	if at, want := attempts(4000, 2000, 1200, 0), []int{50, 150, 350, 750, 1550, 2750, 3950}; !slices.Equal(at, want) {
		t.Errorf("a process that needs its memory is trimmed at %v, want %v", at, want)
	}
	if at := attempts(firstTrim, 2000, 10, 0); len(at) != 1 {
		t.Errorf("after a deletion it is trimmed at %v", at)
	}
}

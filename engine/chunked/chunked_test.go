package chunked

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestList compares a list with a slice while both grow and shrink.
func TestList(t *testing.T) {
	var l List[int]
	var want []int
	r := rand.New(rand.NewPCG(1, 2))
	for step := range 2000 {
		if r.IntN(3) > 0 {
			for range r.IntN(2 * size) {
				l.Append(step)
				want = append(want, step)
			}
		} else if r.IntN(2) == 0 {
			for range r.IntN(min(len(want), 3*size) + 1) {
				if got := l.Pop(); got != want[len(want)-1] {
					t.Fatalf("step %d: Pop = %d, want %d", step, got, want[len(want)-1])
				}
				want = want[:len(want)-1]
			}
		} else {
			n := r.IntN(len(want) + size)
			l.Truncate(n)
			want = want[:min(n, len(want))]
		}
		if l.Len() != len(want) || l.Cap() < l.Len() {
			t.Fatalf("step %d: %d elements and room for %d, want %d", step, l.Len(), l.Cap(), len(want))
		}
		from := r.IntN(len(want) + 1)
		if got := l.Slice(from); !slices.Equal(got, want[from:]) {
			t.Fatalf("step %d: other elements from %d on", step, from)
		}
	}
}

// TestTruncateFrees: what was dropped is cleared, and most of the memory is given back.
func TestTruncateFrees(t *testing.T) {
	var l List[*int]
	for range 100 * size {
		l.Append(new(int))
	}
	l.Truncate(1)
	if l.Cap() > (kept+2)*size {
		t.Errorf("there is still room for %d elements", l.Cap())
	}
	for _, c := range l.more {
		for _, p := range c {
			if p != nil {
				t.Fatal("a dropped element is still referred to")
			}
		}
	}
}

func TestShortListsAreUsedAgain(t *testing.T) {
	var l List[int]
	if n := testing.AllocsPerRun(100, func() {
		for i := range 3 * size {
			l.Append(i)
		}
		l.Truncate(0)
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

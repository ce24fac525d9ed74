package bigcopy

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestMatchesBuiltins(t *testing.T) {
	all := make([]byte, 5*step)
	rand.NewChaCha8([32]byte{}).Read(all)
	sizes := []int{0, 1, step - 1, step, step + 1, 2*step + 7}
	for _, a := range sizes {
		for _, b := range sizes {
			got := Append(bytes.Clone(all[:a]), all[a:a+b])
			if !bytes.Equal(got, all[:a+b]) {
				t.Errorf("Append of %d bytes to %d", b, a)
			}
			if n := Copy(got, got[a:]); !bytes.Equal(got[:n], all[a:a+b]) {
				t.Errorf("Copy of %d bytes, %d to the left", b, a)
			}
		}
	}
}

func TestBlock(t *testing.T) {
	for _, n := range []int{1, 100, step - 1, step, step + 1, 3*step + 7} {
		if b, want := Block(n), cap(slices.Grow([]byte(nil), n)); len(b) != 0 || cap(b) != want {
			t.Errorf("Block(%d) has length %d and capacity %d, want 0 and %d", n, len(b), cap(b), want)
		}
	}
}

func TestClear(t *testing.T) {
	for _, n := range []int{0, 1, step - 1, step, step + 1, 3*step + 7} {
		b := Uncleared(n + 2)
		if len(b) != n+2 || cap(b) != n+2 {
			t.Fatalf("Uncleared(%d) has length %d and capacity %d", n+2, len(b), cap(b))
		}
		for _, dirty := range []int{1, step, step + 1, n / 2, n} {
			clear(b)
			b[0], b[min(dirty, n)], b[n+1] = 1, 1, 1
			Clear(b[1 : n+1])
			if b[0] != 1 || b[n+1] != 1 || bytes.Count(b, []byte{0}) != n {
				t.Errorf("Clear of %d bytes, of which number %d is set", n, dirty)
			}
		}
	}
}

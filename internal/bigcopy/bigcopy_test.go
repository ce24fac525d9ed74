package bigcopy

import (
	"bytes"
	"math/rand/v2"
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

package jit

import (
	"fmt"
	"testing"
)

func formats(n uint64) uint64 { return uint64(len(fmt.Sprint(n))) }

//go:nosplit
func mayPanic(b []byte, i uint64) uint64 { return uint64(b[i]) }

func TestLeavesCallNothing(t *testing.T) {
	if NewLeaf(formats, Word64, Word64) != nil {
		t.Error("a function with a call was accepted")
	}
	if NewLeaf(mayPanic, Word64, Text, Word64) != nil {
		t.Error("a function with a bounds check was accepted")
	}
}

func TestLeavesHaveTheirDeclaredParameters(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("a leaf with other parameters was accepted")
		}
	}()
	NewLeaf(formats, Word64, Text)
}

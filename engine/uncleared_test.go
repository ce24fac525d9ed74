package engine

import (
	"bytes"
	"runtime"
	"testing"
)

// soil fills blocks of a size with ones, and frees them.
func soil(size int) {
	blocks := make([][]byte, 16)
	for i := range blocks {
		blocks[i] = bytes.Repeat([]byte{0xFF}, size)
	}
	runtime.KeepAlive(blocks)
	runtime.GC()
}

func TestGrownValuesShowNoFreedMemory(t *testing.T) {
	var s longString
	o := newModuleObject(nil)
	for name, resize := range map[string]func(n int) []byte{
		"string":        func(n int) []byte { s.resize(n); return s.b },
		"module buffer": func(n int) []byte { return o.resize(1, n) },
	} {
		for _, n := range []int{300_000, 300_001, 1 << 20, 1<<20 + 9000, 3 << 20} {
			soil(n)
			if zeros := bytes.Count(resize(n), []byte{0}); zeros != n {
				t.Errorf("a %s of %d bytes has %d zeros", name, n, zeros)
			}
		}
	}
}

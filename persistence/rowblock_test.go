package persistence

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine/rowblock"
	"github.com/evald/evald/persistence/rowbatch"
)

// A block is in Pebble's format, and keeps its place among the other rows of a batch, whether or not they fit into its margin.
func TestBlockJoinsABatch(t *testing.T) {
	for _, before := range []int{0, 10, 1 << 20} {
		s := mustOpen(t, testOptions(t, vfs.NewMem()))
		w, want := s.Batch().(*rowbatch.Builder), map[string]string{"first": strings.Repeat("x", before), "last": "after"}
		var b rowblock.Builder
		if before > 0 {
			w.Set([]byte("first"), []byte(want["first"]))
			w.Set([]byte("gone"), nil)
		} else {
			delete(want, "first")
		}
		b.Delete([]byte("gone"))
		b.Set([]byte("last"), []byte("in the block"))
		for i := range 3000 {
			key, value := fmt.Sprint("key", i), strings.Repeat("v", i%300)
			want[key] = value
			b.Set([]byte(key), []byte(value))
		}
		w.WriteBlock(rowblock.Join(func(int) {}, &b))
		w.Set([]byte("last"), []byte("after"))
		s.Commit(1)
		if got := storedRows(t, s); !maps.Equal(got, want) {
			t.Errorf("after %d bytes: %d rows, which differ from the %d that were written", before, len(got), len(want))
		}
		mustClose(t, s)
	}
}

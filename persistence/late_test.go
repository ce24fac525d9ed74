package persistence

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Commits become durable while the write buffer is still taking a large one, and reach it in order.
func TestCommitsPassALargeOne(t *testing.T) {
	s := mustOpen(t, testOptions(t, vfs.NewMem()))
	defer mustClose(t, s)
	value := func(seq uint64) string { return fmt.Sprint(strings.Repeat("x", 512), seq) }
	s.applier.mu.Lock() // as a long gather does
	for seq := uint64(1); seq <= 5; seq++ {
		w := s.Batch()
		w.Set([]byte("hot"), []byte(value(seq)))
		for i := 0; seq == 1 && i < lateRows; i++ {
			w.Delete(fmt.Append(nil, "k", i))
		}
		s.Commit(seq)
		if err := s.Sync(); err != nil {
			t.Error(err)
		}
	}
	s.applier.mu.Unlock()
	if err := s.settle(); err != nil {
		t.Fatal(err)
	}
	if got := storedRows(t, s)["hot"]; got != value(5) {
		t.Errorf("the row ends with %q, want the last commit's", got[max(0, len(got)-2):])
	}
}

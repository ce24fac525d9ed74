package replica

import (
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

// Joining the parts of a large batch needs preemption points. Otherwise a stop-the-world pause waits for the whole copy, and the node
// misses heartbeats. runtime.Stack stops the world too, so it shows where the joining goroutine can be stopped.
func TestJoiningPartsIsPreemptible(t *testing.T) {
	var b batch
	b.reset()
	b.Set([]byte("k"), make([]byte, 8*maxEntry))
	parts := entries(&b, 1)
	var joining sync.WaitGroup
	t.Cleanup(joining.Wait)
	joining.Go(func() {
		for t.Context().Err() == nil {
			var r reader
			for _, e := range parts {
				if _, _, err := r.next(e); err != nil {
					t.Errorf("joining the parts: %v", err)
					return
				}
			}
		}
	})
	stacks := make([]byte, 1<<20)
	testwait.For(t, "the join to stop between two steps of its copy", func() bool {
		for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
			if strings.Contains(stack, t.Name()) && strings.Contains(stack, "/bigcopy.") {
				return true
			}
		}
		return false
	})
}

package archive

// A crash leaves no gap, whatever the store has flushed or released before it.

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

// restartUncleanly stops the store, and starts it with an archiver that has nothing in memory and no pending file. The store has flushed
// every commit, so the start replays none.
func (n *node) restartUncleanly() {
	n.stop()
	n.start(n.Dir)
}

func (n *node) wantNoGap() {
	n.Helper()
	n.settle()
	list := n.contents()
	if len(list) != 1 {
		n.Fatalf("%d streams, want 1", len(list))
	}
	if reach := list[0].Reach(); reach[0].To != *n.now || n.Status(0).Gaps != 0 {
		n.Fatalf("the first checkpoint leads to %d, want the present, %d", reach[0].To, *n.now)
	}
	got, err := n.restore(list[0], list[0].Checkpoints[0], *n.now)
	if n.must(err); !slices.Equal(got, n.commits) {
		n.Errorf("the restored state has %d commits, want %d", len(got), len(n.commits))
	}
}

// newSmallNode returns a node with WAL files of 32 KB and a first checkpoint.
func newSmallNode(t *testing.T) *node {
	n := &node{T: t, bucket: &memory{objects: map[string][]byte{}}, now: new(int64(1000 * second)),
		logBytes: 32 << 10, bufferBytes: 64 << 20}
	n.start(t.TempDir())
	n.write(1)
	n.settle()
	return n
}

func TestCrashesLeaveNoGap(t *testing.T) {
	for seed := range testseed.Range(uint64(4)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			n, r := newSmallNode(t), rand.New(rand.NewPCG(seed, 2))
			for range 16 {
				n.bucket.down = r.IntN(2) == 0
				for range r.IntN(6) {
					n.write(r.IntN(2) * r.IntN(chunkBytes)) // in the same WAL file and chunk of the buffer, or in another
				}
				switch r.IntN(5) {
				case 0:
					n.must(n.db.SaveCopy(filepath.Join(n.Dir, "backup"), 1))
				case 1, 2:
					_ = n.step()
				default:
					n.restartUncleanly()
				}
			}
			n.wantNoGap()
		})
	}
}

func TestWALShrinksWhenTheArchiveCatchesUp(t *testing.T) {
	n := newSmallNode(t)
	walFiles := func() int {
		names, err := filepath.Glob(filepath.Join(n.Dir, "store", "wal.*"))
		n.must(err)
		return len(names)
	}
	n.bucket.down = true
	for range 80 {
		n.write(10_000)
	}
	n.restartUncleanly()
	during := walFiles()
	n.wantNoGap()
	for range testwait.Polls() {
		n.write(10_000)
		n.must(n.step())
		if walFiles() < during/2 {
			return
		}
	}
	t.Errorf("the WAL has %d files, and had %d during the outage", walFiles(), during)
}

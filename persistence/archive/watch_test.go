package archive

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/persistence/archive/host"
)

func TestDeletionIsAGapAndIsRepaired(t *testing.T) {
	for deleted, seconds := range map[string]int{"": 3, "data/": 3, "/checkpoints/": 3, "streams/": 3, "/parts/": 21, "/commits/": 21} {
		t.Run(deleted, func(t *testing.T) {
			n := newNode(t)
			n.CheckpointEvery = time.Hour
			n.settle()
			n.write(1)
			n.settle()
			maps.DeleteFunc(n.bucket.objects, func(name string, _ []byte) bool { return strings.Contains(name, deleted) })
			for i := 0; n.Status(0).Gaps == 0; i++ {
				if i > seconds {
					t.Fatal("not noticed")
				}
				n.write(1)
				_ = n.step()
			}
			for range 10 {
				n.settle()
			}
			c := n.contents()[0]
			reach, s := c.Reach(), n.Status(*n.now)
			if s.Gaps != 1 || s.Error != "" || s.Lag != 0 || reach[len(reach)-1].To != *n.now {
				t.Fatalf("%+v, reach %v at %d", s, reach, *n.now)
			}
			n.audit(c, rand.New(rand.NewPCG(1, 1)))
		})
	}
}

func TestArchiveThatWasAwayHasNoGap(t *testing.T) {
	n := newNode(t)
	n.settle()
	objects := n.bucket.objects
	for n.bucket.objects = map[string][]byte{}; n.step() == nil; {
	}
	n.bucket.objects = objects
	if n.settle(); n.Status(0).Gaps != 0 {
		t.Error("a gap was counted")
	}
}

// The process that ran the flush has died before it archived anything of it.
func TestInheritedFlushIsListed(t *testing.T) {
	n := newNode(t)
	n.settle()
	flush := func(prefix ...byte) int64 {
		*n.now += 1000
		rows := n.db.Batch()
		rows.DeleteRange(prefix, []byte("l"))
		rows.Set([]byte("!state"), binary.BigEndian.AppendUint64(nil, uint64(*n.now)))
		n.turn++
		n.db.Commit(n.turn)
		n.must(n.db.Sync())
		return *n.now
	}
	flush('k', 255) // hidden records
	at := flush('k', 0)
	n.Report(host.Progress{})
	n.w = nil
	n.settle()
	flush('k', 0) // the server would note this one
	n.settle()
	events, err := n.contents()[0].Events(t.Context(), n.bucket)
	if err != nil || len(events) != 1 || events[0].Time != at || !events[0].Inferred {
		t.Errorf("%+v, %v; want one at %d", events, err, at)
	}
}

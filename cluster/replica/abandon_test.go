package replica

import (
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/testwait"
)

// smallDisk makes the files of the Raft log small, so that a few commits need a new one.
type smallDisk struct{ vfs.FS }

func (smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 64 << 20, TotalBytes: 64 << 20}, nil
}

// A node closes in order to discard its data, which is how it makes room on a full disk.
func TestCloseWhileTheLogWaitsForSpace(t *testing.T) {
	for name, kind := range map[string]errorfs.OpKind{"write": errorfs.OpFileWriteAt, "create": errorfs.OpCreate} {
		t.Run(name, func(t *testing.T) {
			for abandoned, want := range map[bool]string{true: "closed", false: "write the WAL: no space left on device"} {
				if got := closeOnFullDisk(t, kind, abandoned); got != want {
					t.Errorf("if Abandon returns %v: %q, want %q", abandoned, got, want)
				}
			}
		})
	}
}

// closeOnFullDisk closes a node while its log waits for a call that the disk refuses. It returns "closed", the error, or the fatal line.
func closeOnFullDisk(t *testing.T, kind errorfs.OpKind, abandoned bool) string {
	var full, refused atomic.Bool
	disk := errorfs.Wrap(smallDisk{vfs.NewMem()}, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && op.Kind == kind && strings.HasPrefix(op.Path, "d/log/") {
			refused.Store(true)
			return syscall.ENOSPC
		}
		return nil
	}))
	outcome := make(chan string, 2) // the writer and the sealer can both fail
	n, err := OpenDirectory(Directory{Path: "d", FS: disk, Founder: true, Self: cluster.Node{ID: 7, Host: "a", Port: 1}},
		Options{Transport: alone{}, Abandon: func() bool { return abandoned }, Fatal: func(line string) {
			outcome <- strings.Replace(line, "seal the log", "write the WAL", 1)
			select {}
		}})
	if err != nil {
		t.Fatal(err)
	}
	s, err := n.Attach()
	if err == nil {
		err = s.Load(engine.New(engine.Options{Random: rand.Uint64}), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	testwait.For(t, "the leadership", func() bool {
		if _, err := s.Follow(&testServer{keys: map[string]string{}}); err != nil {
			t.Fatal(err)
		}
		return s.View().Elected && s.Lead()
	})

	full.Store(true)
	turn := uint64(0)
	for s.Durable() == turn {
		turn++
		s.Batch().Set([]byte("k"), make([]byte, 256<<10))
		s.Commit(turn)
		testwait.For(t, "the commit", func() bool { return s.Durable() == turn || refused.Load() })
	}
	go func() {
		if err := n.Close(); err != nil {
			outcome <- err.Error()
		} else {
			outcome <- "closed"
		}
	}()
	got := <-outcome
	if s.Durable() == turn {
		t.Errorf("commit %d is reported as durable, although the disk refused it", turn)
	}
	return got
}

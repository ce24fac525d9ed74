package persistence

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/internal/testutil/testwait"
)

// A follower closes its store in order to discard it, which is how it makes room on a full disk.
func TestCloseWhileTheManifestWaitsForSpace(t *testing.T) {
	for _, abandoned := range []bool{true, false} {
		var full, asked atomic.Bool
		o := spaceOptions(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if full.Load() && op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, "MANIFEST") {
				return syscall.ENOSPC
			}
			return nil
		})))
		outcome := make(chan string, 1)
		o.Fatal = func(line string) { outcome <- line; select {} }
		o.Abandon = func() bool { asked.Store(true); return abandoned }
		c := newChurn(t, o, 1)
		full.Store(true)
		c.setMany(0, 20, func() int { return 100 })
		testwait.For(t, "the flush", func() bool { c.s.applySoon(); return c.s.disk.blocked.Load() > 0 })
		if asked.Load() {
			t.Error("the data was abandoned before Close")
		}
		go func() {
			if err := c.s.Close(); err != nil {
				outcome <- err.Error()
			} else {
				outcome <- "closed"
			}
		}()
		want := map[bool]string{true: "closed", false: "evald: stopping to prevent data loss: write d/store/MANIFEST"}[abandoned]
		if got := <-outcome; !strings.HasPrefix(got, want) {
			t.Errorf("if Abandon returns %v: %q, want %q", abandoned, got, want)
		}
	}
}

package persistence

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/evald/evald/tests/testutil/testwait"
)

// A follower closes its store in order to discard it, which is how it makes room on a full disk.
func TestCloseWhileTheManifestWaitsForSpace(t *testing.T) {
	for _, refused := range []struct {
		kind     errorfs.OpKind
		op, path string
	}{
		{errorfs.OpFileWrite, "write", "d/store/MANIFEST"},
		{errorfs.OpCreate, "create", "d/store/MANIFEST"},
		{errorfs.OpCreate, "create", "d/store/marker.manifest"},
	} {
		call := refused.op + " " + refused.path
		for abandoned, want := range map[bool]string{true: "closed", false: "evald: stopping to prevent data loss: " + call} {
			got := closeOnFullDisk(t, abandoned, func(op errorfs.Op) bool {
				return op.Kind == refused.kind && strings.HasPrefix(op.Path, refused.path)
			})
			if !strings.HasPrefix(got, want) {
				t.Errorf("if %s waits and Abandon returns %v: %q, want %q", call, abandoned, got, want)
			}
		}
	}
}

// closeOnFullDisk closes a store while it waits for a call that the disk refuses. It returns "closed", the error, or the fatal line.
func closeOnFullDisk(t *testing.T, abandoned bool, refuses func(errorfs.Op) bool) string {
	var full, asked atomic.Bool
	o := spaceOptions(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if full.Load() && refuses(op) {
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
	c.s.done.Go(func() { // edits the manifest until Pebble rotates it
		for !c.s.quitting.Load() {
			if err := c.s.padManifest(); err != nil {
				t.Errorf("edit the manifest: %v", err)
				return
			}
		}
	})
	testwait.For(t, "the wait for space", func() bool { return c.s.disk.blocked.Load() > 0 })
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
	return <-outcome
}

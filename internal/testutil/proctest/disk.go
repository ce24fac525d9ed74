package proctest

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// SmallDisk mounts a file system of 32 MB on dir until the test ends. It skips the test without permission to mount.
func SmallDisk(tb testing.TB, dir string) {
	tb.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		tb.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", dir).CombinedOutput(); err != nil {
		tb.Skipf("needs permission to mount a tmpfs: %v: %s", err, out)
	}
	tb.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() })
}

// FillDisk leaves 512 KB free on a SmallDisk, until free is called.
func FillDisk(tb testing.TB, dir string) (free func()) {
	tb.Helper()
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		tb.Fatal(err)
	}
	name, size := filepath.Join(dir, "filler"), min(32<<20, int(fs.Bavail)*int(fs.Bsize))-512<<10
	if err := os.WriteFile(name, make([]byte, size), 0o600); err != nil && !errors.Is(err, syscall.ENOSPC) {
		tb.Fatal(err)
	}
	return func() { os.Remove(name) }
}

// Await polls until done returns true, and fails the test after 30 s.
func Await(tb testing.TB, what string, done func() bool) {
	tb.Helper()
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	for late := time.After(30 * time.Second); !done(); {
		select {
		case <-poll.C:
		case <-late:
			tb.Fatalf("timed out waiting for %s", what)
		}
	}
}

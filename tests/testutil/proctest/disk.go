package proctest

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

// largestFiller protects the real disk from a test that has mounted nothing.
const largestFiller = 256 << 20

// SmallDisk mounts a file system of 32 MB on dir until the test ends. It skips the test without permission to mount.
func SmallDisk(tb testing.TB, dir string) {
	tb.Helper()
	MountDisk(tb, dir, 32<<20)
}

// MountDisk is SmallDisk with a size in bytes.
func MountDisk(tb testing.TB, dir string, size int) {
	tb.Helper()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		tb.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size="+strconv.Itoa(size), "tmpfs", dir).CombinedOutput(); err != nil {
		tb.Skipf("needs permission to mount a tmpfs: %v: %s", err, out)
	}
	tb.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() })
}

// FillDisk leaves 512 KB free on a SmallDisk, until free is called.
func FillDisk(tb testing.TB, dir string) (free func()) {
	tb.Helper()
	return LeaveFree(tb, dir, 512<<10)
}

// LeaveFree writes a file that leaves at most so many bytes free on a disk of MountDisk, until free is called. Another call extends the
// file by what has become free since.
func LeaveFree(tb testing.TB, dir string, bytes int) (free func()) {
	tb.Helper()
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		tb.Fatal(err)
	}
	name, size := filepath.Join(dir, "filler"), max(min(largestFiller, int(fs.Bavail)*int(fs.Bsize))-bytes, 0)
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err == nil {
		_, err = f.Write(make([]byte, size))
		err = errors.Join(err, f.Close())
	}
	if err != nil && !errors.Is(err, syscall.ENOSPC) {
		tb.Fatal(err)
	}
	return func() { os.Remove(name) }
}

// Await is testwait.For.
func Await(tb testing.TB, what string, done func() bool) {
	tb.Helper()
	testwait.For(tb, what, done)
}

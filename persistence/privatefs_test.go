package persistence

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestPrivateFS(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("old", []byte("rows"), 0o644), os.Link("old", "replaced"), os.Link("old", "kept")); err != nil {
		t.Fatal(err)
	}
	disk := privateFS{vfs.Default}
	closed := func(f vfs.File, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	closed(disk.Create("created", vfs.WriteCategoryUnspecified))
	closed(disk.Create("replaced", vfs.WriteCategoryUnspecified))
	closed(disk.OpenReadWrite("opened", vfs.WriteCategoryUnspecified))
	closed(disk.OpenReadWrite("kept", vfs.WriteCategoryUnspecified))
	if err := disk.MkdirAll(filepath.Join("a", "b"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]os.FileMode{"created": 0o600, "replaced": 0o600, "opened": 0o600, "a": 0o700, "a/b": 0o700} {
		if info, err := os.Stat(name); err != nil {
			t.Error(err)
		} else if info.Mode().Perm() != want {
			t.Errorf("mode of %s = %v, want %v", name, info.Mode().Perm(), want)
		}
	}
	for name, want := range map[string]string{"old": "rows", "kept": "rows", "replaced": ""} {
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("content of %s = %q, %v; want %q", name, got, err, want)
		}
	}
}

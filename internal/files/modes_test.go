package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// create makes a file, or a directory if mode says so, whatever the umask.
func create(t *testing.T, path string, mode fs.FileMode) string {
	t.Helper()
	var err error
	if mode.IsDir() {
		err = os.Mkdir(path, 0o700)
	} else {
		err = os.WriteFile(path, nil, 0o600)
	}
	if err := errors.Join(err, os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode() != want {
		t.Errorf("mode of %s = %v, want %v", path, info.Mode(), want)
	}
}

func TestModeAfterReplace(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o022))
	path := create(t, filepath.Join(t.TempDir(), "f"), 0o644)
	create(t, fmt.Sprintf("%s.%d.part", path, os.Getpid()), 0o644)
	if err := Replace(path, func(f *os.File) error { wantMode(t, f.Name(), 0o600); return nil }); err != nil {
		t.Fatal(err)
	}
	wantMode(t, path, 0o600)
	if err := ReplaceShared(path, func(*os.File) error { return nil }); err != nil {
		t.Fatal(err)
	}
	wantMode(t, path, 0o644)
}

func TestRestrictDir(t *testing.T) {
	outside := create(t, filepath.Join(t.TempDir(), "outside"), 0o644)
	for name, add := range map[string]func(dir string) (foreign string, mode fs.FileMode){
		"nothing else": nil,
		"another file": func(dir string) (string, fs.FileMode) { return create(t, dir+"/app.log", 0o644), 0o644 },
		"a directory": func(dir string) (string, fs.FileMode) {
			return create(t, dir+"/wal.d", fs.ModeDir|0o755), fs.ModeDir | 0o755
		},
		"a symbolic link": func(dir string) (string, fs.FileMode) {
			if err := os.Symlink(outside, dir+"/wal.link"); err != nil {
				t.Fatal(err)
			}
			Restrict(dir + "/wal.link")
			return outside, 0o644
		},
	} {
		t.Run(name, func(t *testing.T) {
			const volume = fs.ModeDir | fs.ModeSetgid
			dir := create(t, filepath.Join(t.TempDir(), "log"), volume|0o775)
			writable, readOnly := create(t, dir+"/wal.1", 0o664), create(t, dir+"/wal.2", 0o444)
			want := volume | 0o700
			if add != nil {
				foreign, mode := add(dir)
				defer wantMode(t, foreign, mode)
				want = volume | 0o775
			}
			RestrictDir(dir, func(name string) bool { return strings.HasPrefix(name, "wal.") })
			Restrict(dir) // it is no regular file
			wantMode(t, dir, want)
			wantMode(t, writable, 0o600)
			wantMode(t, readOnly, 0o400)
		})
	}
}

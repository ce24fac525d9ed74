package persistence

// This file is the operating system's file system as stores use it. Any goroutine may call it.

import (
	"errors"
	"io/fs"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/internal/files"
)

// privateFS wraps vfs.Default, which leaves modes to the umask, and creates files and directories for their owner alone. It creates a
// file before Pebble opens it, because a chmod afterwards would not stop a reader that has the file open by then.
type privateFS struct{ vfs.FS }

// Create replaces an existing file instead of truncating it, as vfs.Default does: a checkpoint may have a hard link to it.
func (f privateFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	err := createEmpty(name)
	if errors.Is(err, fs.ErrExist) {
		if err = os.Remove(name); err == nil || errors.Is(err, fs.ErrNotExist) {
			err = createEmpty(name)
		}
	}
	if err != nil {
		return nil, err
	}
	return f.FS.OpenReadWrite(name, c)
}

func (f privateFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	if err := createEmpty(name); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return f.FS.OpenReadWrite(name, c, opts...)
}

func (f privateFS) MkdirAll(dir string, _ os.FileMode) error {
	return f.FS.MkdirAll(dir, files.PrivateDir)
}

func (f privateFS) Unwrap() vfs.FS { return f.FS }

func createEmpty(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, files.PrivateFile)
	if err != nil {
		return err
	}
	return f.Close()
}

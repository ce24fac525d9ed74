// Package files changes files and folders so that a power failure cannot undo the change, and keeps other users from reading them.
package files

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// SyncDir makes the names in dir durable: files that were made, renamed or removed there. open opens a folder: os.Open,
// or its counterpart of another file system.
func SyncDir[F interface {
	Sync() error
	Close() error
}](open func(dir string) (F, error), dir string) error {
	d, err := open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Replace gives the file at path the content that write writes. Whoever reads the file sees the old content or the new
// one, whole. If Replace fails, the old content stays. Only its owner can read the new file, whatever the mode of the old one.
func Replace(path string, write func(*os.File) error) error {
	return replace(path, PrivateFile, write)
}

// ReplaceShared is Replace for a file without users' data, such as generated code. Everyone can read it, if the umask allows that.
func ReplaceShared(path string, write func(*os.File) error) error {
	return replace(path, 0o644, write)
}

func replace(path string, mode os.FileMode, write func(*os.File) error) (err error) {
	part := fmt.Sprintf("%s.%d.part", path, os.Getpid())
	os.Remove(part) // a killed process with the same PID, as in a container, may have left one with another mode
	f, err := os.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			os.Remove(part)
		}
	}()
	err = write(f)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Rename(part, path); err != nil {
		return err
	}
	return SyncDir(os.Open, filepath.Dir(path))
}

// RemoveAbandoned removes the temporary files that processes left when they were killed during a Replace of path.
func RemoveAbandoned(path string) {
	entries, _ := os.ReadDir(filepath.Dir(path)) // Replace reports what is wrong with the directory
	for _, e := range entries {
		rest, ours := strings.CutPrefix(e.Name(), filepath.Base(path)+".")
		digits, part := strings.CutSuffix(rest, ".part")
		pid, err := strconv.Atoi(digits)
		if !ours || !part || err != nil {
			continue
		}
		if p, err := os.FindProcess(pid); err == nil && errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone) {
			os.Remove(filepath.Join(filepath.Dir(path), e.Name()))
		}
	}
}

package bucket

// A bucket in a directory. Only its owner can read the files, since they have all data and the users' password hashes.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/evald/evald/internal/files"
)

type directory struct {
	root string
	// seen is set once the root has existed. If it goes away, its file system may be unmounted, so it is not created again.
	seen atomic.Bool
}

// partPrefix begins the name of a file that is being written.
const partPrefix = ".part-"

func (d *directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

func (d *directory) Put(_ context.Context, name string, data []byte) error {
	path := d.path(name)
	dir := filepath.Dir(path)
	if err := d.makeDir(dir); err != nil {
		return err
	}
	d.seen.Store(true)
	if err := requireSpace(dir, len(data)); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, partPrefix)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		os.Remove(f.Name())
		return err
	}
	return files.SyncDir(os.Open, dir)
}

func (d *directory) makeDir(dir string) error {
	_, err := os.Stat(dir)
	if !errors.Is(err, fs.ErrNotExist) || dir == d.root && d.seen.Load() {
		return err
	}
	parent := filepath.Dir(dir)
	if err := d.makeDir(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, files.PrivateDir); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return files.SyncDir(os.Open, parent)
}

// requireSpace leaves a fifth of the file system free, at most 2 GiB. That is more than a store on it needs to accept writes.
func requireSpace(dir string, size int) error {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil || s.Blocks == 0 {
		return nil // it does not tell
	}
	free, reserve := uint64(s.Bavail)*uint64(s.Bsize), min(uint64(s.Blocks)*uint64(s.Bsize)/5, 2<<30)
	if free < reserve+uint64(size) {
		return fmt.Errorf("the archive's disk is nearly full: it has %d MB free, and %d MB must stay free", free>>20, reserve>>20)
	}
	return nil
}

func (d *directory) Get(_ context.Context, name string) ([]byte, error) {
	return os.ReadFile(d.path(name))
}

func (d *directory) List(_ context.Context, dir, after string) ([]string, error) {
	f, err := os.Open(d.path(dir))
	if errors.Is(err, fs.ErrNotExist) {
		if !d.seen.Load() {
			return nil, nil
		}
		_, err = os.Stat(d.root)
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	names, err := f.Readdirnames(-1)
	names = slices.DeleteFunc(names, func(name string) bool { return name <= after || strings.HasPrefix(name, ".") })
	slices.Sort(names)
	return names, err
}

func (d *directory) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Tidy removes what killed writers have left below dir, and directories that have been empty for a while. Only a bucket in a
// directory has either.
func Tidy(b Bucket, dir string) {
	if d, ok := b.(*directory); ok {
		tidy(d.path(dir))
	}
}

func tidy(dir string) {
	entries, _ := os.ReadDir(dir) // what stays takes only space
	for _, e := range entries {
		if !e.IsDir() && !strings.HasPrefix(e.Name(), partPrefix) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			tidy(path)
		}
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > time.Hour {
			os.Remove(path) // fails for a directory that is not empty
		}
	}
}

package persistence

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// File systems that decide what a failed write means. failStop ends the process at the first failed write or sync of the WAL, the
// manifest, its markers or their directory. It does so before Pebble sees the error, because Pebble may then panic with locks held.

// retryPause is the time between two attempts to write to a full disk. Pebble would repeat a failed flush of its memtable at once.
const retryPause = 50 * time.Millisecond

type failStop struct {
	vfs.FS
	t *Tables
}

// vital matches the files without which acknowledged rows are lost. A new table is not among them: its rows are still in the WAL or in
// older tables.
var vital = regexp.MustCompile(`(^|[/\\])(wal\.\d+|MANIFEST-\d+|marker\..*)$`)

// check ends the process if an operation on a vital file has failed. Other errors are left to the caller.
func (f failStop) check(op, path string, err error) error {
	if err == nil || !f.t.opened.Load() || errors.Is(err, os.ErrNotExist) {
		return err
	}
	if path != f.t.dir && (!vital.MatchString(path) || f.t.fs.PathDir(path) != f.t.dir) { // a copy's files are not vital
		if errors.Is(err, syscall.ENOSPC) {
			time.Sleep(retryPause)
		}
		return err
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = syscall.ENOSPC
	}
	f.t.fail(fmt.Sprintf("%s %s: %v", op, path, reason(err)))
	return err
}

func (f failStop) wrap(op, path string, file vfs.File, err error) (vfs.File, error) {
	if err = f.check(op, path, err); err != nil {
		return nil, err
	}
	return failStopFile{file, f, path}, nil
}

func (f failStop) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(name, c)
	return f.wrap("create", name, file, err)
}

func (f failStop) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.OpenReadWrite(name, c, opts...)
	return f.wrap("open", name, file, err)
}

func (f failStop) OpenDir(name string) (vfs.File, error) {
	file, err := f.FS.OpenDir(name)
	return f.wrap("open", name, file, err)
}

func (f failStop) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.ReuseForWrite(old, name, c)
	return f.wrap("reuse", name, file, err)
}

func (f failStop) Rename(old, name string) error {
	return f.check("rename", name, f.FS.Rename(old, name))
}

func (f failStop) Unwrap() vfs.FS { return f.FS }

type failStopFile struct {
	vfs.File
	fs   failStop
	path string
}

func (f failStopFile) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, f.fs.check("write", f.path, err)
}

func (f failStopFile) WriteAt(p []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(p, at)
	return n, f.fs.check("write", f.path, err)
}

func (f failStopFile) Sync() error     { return f.fs.check("sync", f.path, f.File.Sync()) }
func (f failStopFile) SyncData() error { return f.fs.check("sync", f.path, f.File.SyncData()) }
func (f failStopFile) Close() error    { return f.fs.check("close", f.path, f.File.Close()) }

func (f failStopFile) SyncTo(n int64) (bool, error) {
	full, err := f.File.SyncTo(n)
	return full, f.fs.check("sync", f.path, err)
}

// patientFS makes the writes of a log and of the manifest wait for space on a full disk. Such a write can be repeated, unlike a
// failed sync. The store refuses all writes meanwhile, and the server continues to answer reads.
type patientFS struct {
	vfs.FS
	t *Tables
}

var logFile = regexp.MustCompile(`(^|[/\\])wal\.\d+(\.new)?$`)

func (f patientFS) waitsFor(path string) bool {
	return logFile.MatchString(path) || vital.MatchString(path) && f.PathDir(path) == f.t.dir
}

func (f patientFS) open(path string, open func() (vfs.File, error)) (file vfs.File, err error) {
	if !f.waitsFor(path) {
		return open()
	}
	err = f.t.retry(path, func() (err error) { file, err = open(); return err })
	if f.t.drops(path, err) {
		return vfs.NewMem().Create(f.PathBase(path), vfs.WriteCategoryUnspecified)
	}
	if err != nil {
		return nil, err
	}
	return patientFile{file, f.t, path}, nil
}

func (f patientFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return f.open(name, func() (vfs.File, error) { return f.FS.Create(name, c) })
}

func (f patientFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return f.open(name, func() (vfs.File, error) { return f.FS.OpenReadWrite(name, c, opts...) })
}

func (f patientFS) Unwrap() vfs.FS { return f.FS }

type patientFile struct {
	vfs.File
	t    *Tables
	path string
}

func (f patientFile) Write(p []byte) (done int, err error) {
	err = f.t.retry(f.path, func() error {
		n, err := f.File.Write(p[done:])
		done += n
		return err
	})
	if f.t.drops(f.path, err) {
		return len(p), nil
	}
	return done, err
}

func (f patientFile) WriteAt(p []byte, at int64) (n int, err error) {
	err = f.t.retry(f.path, func() (err error) { n, err = f.File.WriteAt(p, at); return err })
	return n, err
}

// drops reports whether a call that retry has given up may pass for a success. Pebble cannot close after it has failed to create or write
// its manifest or a marker. A log always gets the error, because its success would be acknowledged.
func (t *Tables) drops(path string, err error) bool {
	return errors.Is(err, syscall.ENOSPC) && !logFile.MatchString(path) && t.quitting.Load() && t.opts.Abandon != nil && t.opts.Abandon()
}

// retry repeats a write until the disk has space for it, or the store is being closed. It does not while the store is being opened.
func (t *Tables) retry(path string, write func() error) error {
	err := write()
	if err == nil || !errors.Is(err, syscall.ENOSPC) || !t.opened.Load() {
		return err
	}
	t.opts.Log.Warn("the disk is full: commits wait until space is freed", "file", path)
	t.disk.blocked.Add(1)
	defer t.disk.blocked.Add(-1)
	for errors.Is(err, syscall.ENOSPC) && !t.quitting.Load() {
		t.failing() // Sync gives up
		time.Sleep(retryPause)
		err = write()
	}
	return err
}

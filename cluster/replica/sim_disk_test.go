package replica

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// This file is the disk of a simulated node. vfs.NewCrashableMem would do, but two crashes of it with the same seed differ
// (it walks a map), and it copies a whole file at each sync. This one remembers only what a crash may take back.

// blockSize is how much of a file the disk writes at once. A crash keeps a block or loses it.
const blockSize = 4096

// simDisk is a file system that can crash. It implements what the log uses of vfs.FS; names are not split into folders.
type simDisk struct {
	vfs.FS // paths only
	files  map[string]*simFile
	synced map[string]*simFile // what the folder holds after a crash that keeps nothing
	broken bool                // the process that has opened it is dead: its calls do nothing
}

// simFile is the content of a file. The undo log has, for each block that was written since the last sync, what was there.
type simFile struct {
	data  []byte
	size  int // at the last sync
	undo  map[int][]byte
	dirty []int // blocks in undo, in the order of their writing
}

func newSimDisk() *simDisk {
	return &simDisk{FS: vfs.NewMem(), files: map[string]*simFile{}, synced: map[string]*simFile{}}
}

var errDead = errors.New("this process is dead")

// crash returns the disk as the next process finds it. Of the blocks and names that were not synced it keeps percent.
func (d *simDisk) crash(percent int, rng *rand.Rand) *simDisk {
	d.broken = true
	next := newSimDisk()
	for _, name := range d.names(d.files, d.synced) {
		now, before := d.files[name], d.synced[name]
		if now != before && rng.IntN(100) >= percent {
			now = before
		}
		if now != nil {
			next.files[name] = now
		}
	}
	for _, name := range next.names(next.files) {
		f := next.files[name].afterCrash(percent, rng)
		next.files[name], next.synced[name] = f, f
	}
	return next
}

func (d *simDisk) names(sets ...map[string]*simFile) []string {
	var names []string
	for _, set := range sets {
		for name := range set {
			names = append(names, name)
		}
	}
	sort.Strings(names)
	return slices.Compact(names)
}

func (f *simFile) afterCrash(percent int, rng *rand.Rand) *simFile {
	next := &simFile{data: slices.Clone(f.data), undo: map[int][]byte{}}
	size := f.size
	for _, b := range f.dirty {
		from, to := b*blockSize, min((b+1)*blockSize, len(f.data))
		if rng.IntN(100) < percent {
			size = max(size, to)
			continue
		}
		old := f.undo[b]
		clear(next.data[from:to])
		copy(next.data[from:to], old)
	}
	next.data = next.data[:min(size, len(next.data))]
	next.size = len(next.data)
	return next
}

func (f *simFile) writeAt(p []byte, at int) {
	if len(p) == 0 {
		return
	}
	for b := at / blockSize; b <= (at+len(p)-1)/blockSize; b++ {
		if _, ok := f.undo[b]; !ok {
			f.undo[b] = slices.Clone(f.data[min(b*blockSize, len(f.data)):min((b+1)*blockSize, len(f.data))])
			f.dirty = append(f.dirty, b)
		}
	}
	if grow := at + len(p) - len(f.data); grow > 0 {
		f.data = append(f.data, make([]byte, grow)...)
	}
	copy(f.data[at:], p)
}

func (f *simFile) sync() {
	clear(f.undo)
	f.dirty, f.size = f.dirty[:0], len(f.data)
}

func (d *simDisk) open(name string, make bool) (vfs.File, error) {
	if d.broken {
		return nil, errDead
	}
	f := d.files[name]
	switch {
	case f == nil && !make:
		return nil, &fs.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
	case f == nil:
		f = &simFile{undo: map[int][]byte{}}
		d.files[name] = f
	}
	return &handle{disk: d, f: f, name: name}, nil
}

func (d *simDisk) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	if !d.broken {
		delete(d.files, name)
	}
	return d.open(name, true)
}

func (d *simDisk) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	return d.open(name, false)
}
func (d *simDisk) OpenReadWrite(name string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	return d.open(name, true)
}
func (d *simDisk) OpenDir(name string) (vfs.File, error) { return &handle{disk: d, name: name}, nil }
func (d *simDisk) MkdirAll(string, os.FileMode) error    { return nil }

func (d *simDisk) Remove(name string) error {
	if d.broken {
		return errDead
	}
	if d.files[name] == nil {
		return &fs.PathError{Op: "remove", Path: name, Err: os.ErrNotExist}
	}
	delete(d.files, name)
	return nil
}

func (d *simDisk) Rename(from, to string) error {
	if d.broken {
		return errDead
	}
	f := d.files[from]
	if f == nil {
		return &fs.PathError{Op: "rename", Path: from, Err: os.ErrNotExist}
	}
	delete(d.files, from)
	d.files[to] = f
	return nil
}

func (d *simDisk) List(dir string) ([]string, error) {
	var names []string
	for _, name := range d.names(d.files) {
		if rest, ok := strings.CutPrefix(name, dir+"/"); ok {
			names = append(names, rest)
		}
	}
	return names, nil
}

func (d *simDisk) Stat(name string) (vfs.FileInfo, error) {
	f, err := d.open(name, false)
	if err != nil {
		return nil, err
	}
	return f.Stat()
}

// handle is an open file, or the open folder if f is nil.
type handle struct {
	vfs.File // nil: calls that no log makes
	disk     *simDisk
	f        *simFile
	name     string
	at       int
}

func (h *handle) Close() error { return nil }

func (h *handle) ReadAt(p []byte, off int64) (int, error) {
	if off >= int64(len(h.f.data)) {
		return 0, io.EOF
	}
	n := copy(p, h.f.data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (h *handle) Read(p []byte) (int, error) {
	n, err := h.ReadAt(p, int64(h.at))
	h.at += n
	if n > 0 {
		err = nil
	}
	return n, err
}

func (h *handle) WriteAt(p []byte, off int64) (int, error) {
	if h.disk.broken {
		return 0, errDead
	}
	h.f.writeAt(p, int(off))
	return len(p), nil
}

func (h *handle) Write(p []byte) (int, error) {
	n, err := h.WriteAt(p, int64(h.at))
	h.at += n
	return n, err
}

func (h *handle) Sync() error {
	switch {
	case h.disk.broken:
		return errDead
	case h.f == nil:
		clear(h.disk.synced)
		for name, f := range h.disk.files {
			h.disk.synced[name] = f
		}
	default:
		h.f.sync()
	}
	return nil
}

func (h *handle) SyncData() error              { return h.Sync() }
func (h *handle) Preallocate(_, _ int64) error { return nil }
func (h *handle) Stat() (vfs.FileInfo, error)  { return fileInfo{h.name, int64(len(h.f.data))}, nil }

type fileInfo struct {
	name string
	size int64
}

func (i fileInfo) Name() string           { return i.name }
func (i fileInfo) Size() int64            { return i.size }
func (i fileInfo) Mode() fs.FileMode      { return 0o600 }
func (i fileInfo) ModTime() time.Time     { return time.Time{} }
func (i fileInfo) IsDir() bool            { return false }
func (i fileInfo) Sys() any               { return nil }
func (i fileInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }

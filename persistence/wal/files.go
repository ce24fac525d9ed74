package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/internal/files"
)

// The ring of files.

// Each file begins with a head, which tells whose log it is: magic u32, number of the file u32, and their checksum u64. A
// file without it was emptied, or belongs to another log. The head is written once. It has a disk sector for itself, so
// that no later write can tear it.
const headMagic = 0xe7a1d10f

// HeadSize is the size of a file's head in bytes.
const HeadSize = 512

// file is one file of the log.
type file struct {
	vfs.File
	id   int    // in its name
	end  int64  // where the next record goes, counted from the end of the head
	size int64  // without the head. The bytes between end and size are overwritten
	last uint64 // newest record in it, 0 if there is none that is needed
}

var fileName = regexp.MustCompile(`^wal\.(\d+)$`)

// IsFile reports whether name is that of a log's file, or of one that is being created.
func IsFile(name string) bool { return fileName.MatchString(strings.TrimSuffix(name, newSuffix)) }

const newSuffix = ".new"

func (l *Log) path(id int) string { return l.o.FS.PathJoin(l.o.Dir, fmt.Sprintf("wal.%d", id)) }

// Files returns the numbers of a log's files, and whether there are records in one. No file of dir is opened.
func Files(fs vfs.FS, dir string) (ids []int, used bool, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, false, err
	}
	for _, name := range names {
		m := fileName.FindStringSubmatch(name)
		if m == nil {
			continue
		}
		info, err := fs.Stat(fs.PathJoin(dir, name))
		if err != nil {
			return nil, false, err
		}
		id, err := strconv.Atoi(m[1])
		if err != nil {
			return nil, false, err
		}
		ids = append(ids, id)
		used = used || info.Size() != HeadSize
	}
	slices.Sort(ids)
	return ids, used, nil
}

// head returns the head of a file.
func (l *Log) head(id int) []byte {
	b := make([]byte, HeadSize)
	binary.BigEndian.PutUint32(b, headMagic)
	binary.BigEndian.PutUint32(b[4:], uint32(id))
	binary.BigEndian.PutUint64(b[8:], l.checksum(b[:8]))
	return b
}

// HasHead reports whether a file begins as one of this log does.
func (l *Log) HasHead(id int, data []byte) bool { return bytes.HasPrefix(data, l.head(id)) }

func (l *Log) active() *file { return l.files[len(l.files)-1] }

// oversized reports whether a large record has made a file grow. Such a file is not used again, so that its space returns.
func (l *Log) oversized(f *file) bool { return f.size > 2*l.o.FileSize+int64(len(l.zeros)) }

// removable returns how many of the oldest files can go if the records before first are not needed. One stays for the next change
// of files, because to overwrite a file is faster than to extend one. mu is held.
func (l *Log) removable(first uint64) (n int) {
	for n+1 < len(l.files) && l.files[n].last < first {
		n++
	}
	if n > 0 && !l.oversized(l.files[n-1]) {
		n--
	}
	return n
}

// surplus takes the files that can be removed out of the ring. mu is held.
func (l *Log) surplus() []*file {
	n := l.removable(l.unneeded)
	if n == 0 {
		return nil
	}
	surplus := slices.Clone(l.files[:n])
	if !l.retire(n) {
		return nil
	}
	return surplus
}

// retire takes the oldest n files out of the ring, so that they can be closed. It does nothing and returns false if somebody
// may be using one. mu is held.
func (l *Log) retire(n int) bool {
	for _, f := range l.files[:n] {
		l.kept.Delete(uint32(f.id))
	}
	if l.busy.Load() > 0 { // a read begins with that, and then looks for its file
		for _, f := range l.files[:n] {
			l.kept.Store(uint32(f.id), f)
		}
		return false
	}
	l.files = slices.Delete(l.files, 0, n)
	return true
}

// remove removes a file that is not in the ring any more.
func (l *Log) remove(f *file) error {
	l.inUse.Add(-f.end)
	return errors.Join(f.Close(), l.o.FS.Remove(l.path(f.id)))
}

// create makes a file, which replaces an old one of that name. The old one stays until the head of the new
// one is on disk.
func (l *Log) create(id int, records []byte) (*file, error) {
	fresh := l.path(id) + newSuffix
	f, err := l.o.FS.Create(fresh, vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.Write(append(l.head(id), records...))
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil {
		err = l.o.FS.Rename(fresh, l.path(id))
	}
	if err != nil {
		_ = l.o.FS.Remove(fresh)
		return nil, err
	}
	if err := files.SyncDir(l.o.FS.OpenDir, l.o.Dir); err != nil {
		return nil, err
	}
	made := &file{id: id}
	return made, l.open(made)
}

// open opens a file for writing.
func (l *Log) open(f *file) error {
	opened, err := l.o.FS.OpenReadWrite(l.path(f.id), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	info, err := opened.Stat()
	if err != nil {
		return errors.Join(err, opened.Close())
	}
	f.File, f.size = opened, info.Size()-HeadSize
	l.kept.Store(uint32(f.id), f)
	return nil
}

// Read returns the record at a place and those right behind it, as many as are whole in about n bytes. Any goroutine may
// call it. It does not wait for writes or syncs.
func (l *Log) Read(at Place, n int) ([]Record, error) {
	l.busy.Add(1)
	defer l.busy.Add(-1)
	f, ok := l.kept.Load(at.file)
	if !ok {
		return nil, ErrReleased
	}
	list, err := l.readAt(f.(*file), at, max(n, recordHeader))
	if at.Number < l.released.Load() { // it may have been overwritten meanwhile
		return nil, ErrReleased
	}
	return list, err
}

func (l *Log) readAt(f *file, at Place, n int) (list []Record, err error) {
	b, err := f.bytes(at.offset, int64(n))
	if err != nil {
		return nil, err
	}
	if len(b) == n { // else the file ends here
		if size := Size(int(binary.BigEndian.Uint32(b[4:]))); size > int64(n) {
			if b, err = f.bytes(at.offset, size); err != nil {
				return nil, err
			}
		}
	}
	for next := at; ; next.Number++ {
		r, _, ok := l.parse(b)
		if !ok || r.At.Number != next.Number {
			break
		}
		r.At = next
		list = append(list, r)
		size := Size(len(r.Data))
		b, next.offset = b[size:], next.offset+uint32(size)
	}
	if list == nil {
		return nil, Damage(fmt.Sprintf("record %d in %s is corrupt", at.Number, l.path(f.id)))
	}
	return list, nil
}

// bytes returns n bytes from an offset behind the head on, or fewer if the file ends.
func (f *file) bytes(offset uint32, n int64) ([]byte, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	at := HeadSize + int64(offset)
	b := make([]byte, max(0, min(n, info.Size()-at)))
	_, err = f.ReadAt(b, at)
	return b, err
}

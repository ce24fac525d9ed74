// Package wal is a write-ahead log: numbered records in a ring of files.
//
// The files are filled in turn and overwritten in place. So a sync rarely has to write a new file size to the file
// system's journal, which halves its time. A file may be overwritten when all its records have been released. If there is
// no such file, the log makes a new one.
//
// The log tells a torn end from damage. A log that ends in the middle of a record is what a crash leaves. One that lacks
// a record which was on disk when a later one was written is damaged.
//
// The log has no goroutine and no clock of its own. It does nothing but what it is called for. One goroutine at a time
// appends; others may sync, read and release meanwhile.
package wal

import (
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/internal/files"
)

// Options say where a log is, and how large its files are.
type Options struct {
	FS       vfs.FS
	Dir      string
	Seed     uint64 // of the checksums: another log's files are recognized by it
	FileSize int64  // at which the log goes on in another file

	// Full is called when the log has gone on in another file. newest is the last record before that. It must not call
	// the log. Default: nothing is called.
	Full func(newest uint64)
}

// Damage says what is wrong with a log.
type Damage string

func (d Damage) Error() string { return string(d) }

// ErrReleased is the error of a read of a record that is no longer kept.
var ErrReleased = errors.New("the record has been released")

// Log is an open log.
type Log struct {
	o      Options
	synced atomic.Uint64 // newest record known to be on disk
	inUse  atomic.Int64  // bytes of records in the files
	busy   atomic.Int32  // syncs and reads under way: no file may be closed
	kept   sync.Map      // files that may be read, by number. A read must not wait for mu, because the disk may stand still

	// A release takes three steps, so that a crash at any moment leaves a log that has all that it says it needs.
	released atomic.Uint64 // 1. Release was called for the records before this one, when after was the newest
	first    uint64        // 2. after is on disk: new records say that only those from first on are needed
	unneeded uint64        // 3. a record that says so is on disk: a file with older records only may be removed
	after    uint64
	said     struct{ number, first uint64 } // the first record that has carried the present or an earlier value of first

	// mu guards the fields below, and those of a release. It is held during a write, and during the syncs of a rotation that was
	// not prepared.
	mu      sync.Mutex
	number  uint64  // of the newest record
	files   []*file // in the order of their records. The last is written to
	highest int     // number of a file so far
	torn    []run   // Recover has found them behind a gap; Open erases them
	earlier []run   // Recover has found them before its first record, and no record says that they are released: see Rewind
	buf     []byte
	zeros   []byte
	err     error // of a write or a sync: after it nothing is true any more
}

// New returns a log that has not been opened yet. Create makes a new one; Recover and then Open go on with an old one.
func New(o Options) *Log {
	if o.Full == nil {
		o.Full = func(uint64) {}
	}
	return &Log{o: o, zeros: make([]byte, max(block, min(256<<10, o.FileSize/16)))}
}

// retained is how much memory the log keeps for the next records.
const retained = 512 << 10

// Append gives records to the operating system, all in one write, and returns the number of the last. It sets At in each.
func (l *Log) Append(records ...Record) (number uint64, err error) {
	size := int64(0)
	for i := range records {
		size += Size(len(records[i].Data))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f, err := l.room(size)
	if err != nil {
		return 0, l.fail(err)
	}
	l.settle()
	l.buf = l.buf[:0]
	var large []byte
	for i := range records {
		r := &records[i]
		l.number++
		r.At = Place{l.number, uint32(f.id), uint32(f.end) + uint32(len(l.buf))}
		if len(records) == 1 && len(r.Data) > retained {
			large = r.Data
			l.buf = l.appendHeader(l.buf, r)
			binary.BigEndian.PutUint64(l.buf[8:], l.checksum(l.buf[16:], large))
			break
		}
		l.buf = l.appendRecord(l.buf, r)
	}
	if err := l.write(f, large); err != nil {
		return 0, l.fail(err)
	}
	if l.first > l.said.first && l.said.first <= l.unneeded {
		l.said.number, l.said.first = l.number, l.first
	}
	return l.number, nil
}

// block is the unit in which file systems read and write.
const block = 4 << 10

// write writes buf at the end of f. A large record has only its header there, to spare memory, and its data is written too.
//
// A write that enters a new block fills the rest of it with zeros. To overwrite only a part, the kernel would first read the block, unless
// the old content is still cached. That read waits behind the writes of compactions: see make bench NAME=steady-state.
func (l *Log) write(f *file, large []byte) error {
	at, n := HeadSize+f.end, int64(len(l.buf)+len(large))
	end := at + n
	if large != nil {
		head, tail := block-int(at+recordHeader)%block, len(large)-int(end%block)
		l.buf = append(l.buf, large[:head]...)
		if _, err := f.WriteAt(l.buf, at); err != nil {
			return err
		}
		if _, err := f.WriteAt(large[head:tail], at+int64(len(l.buf))); err != nil {
			return err
		}
		l.buf, at = append(l.buf[:0], large[tail:]...), end-end%block
	}
	if used := end % block; used > 0 && at <= end-used {
		l.buf = append(l.buf, l.zeros[used:block]...)
	}
	if _, err := f.WriteAt(l.buf, at); err != nil {
		return err
	}
	f.end, f.last = f.end+n, l.number
	f.size = max(f.size, at+int64(len(l.buf))-HeadSize)
	l.inUse.Add(n)
	if cap(l.buf) > retained {
		l.buf = nil
	}
	return nil
}

// Rest gives back the memory that the log keeps for the next records.
func (l *Log) Rest() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf = nil
}

// fail keeps the first error. After it the log takes nothing more. mu is held.
func (l *Log) fail(err error) error {
	if l.err == nil {
		l.err = err
	}
	return l.err
}

// Fits reports whether a record with n bytes of data can be appended by one write, which changes no file's size. It never waits.
func (l *Log) Fits(n int) bool {
	if !l.mu.TryLock() { // its holder may be waiting for the disk
		return false
	}
	defer l.mu.Unlock()
	f := l.active()
	return f.end+Size(n) <= min(f.size, l.o.FileSize)
}

// room returns the file for the next n bytes, and extends the file if it is too short for them.
func (l *Log) room(n int64) (*file, error) {
	if l.err != nil {
		return nil, l.err
	}
	f := l.active()
	if f.end > 0 && (f.end+n > l.o.FileSize || l.oversized(f)) {
		var err error
		if f, err = l.rotate(); err != nil {
			return nil, err
		}
	}
	for f.size < f.end+n { // by many zeros at once, so that the size changes once in many syncs
		if _, err := f.WriteAt(l.zeros, HeadSize+f.size); err != nil {
			return nil, err
		}
		f.size += int64(len(l.zeros))
	}
	return f, nil
}

// Sync returns when every record appended before is on disk. Any goroutine may call it.
func (l *Log) Sync() error {
	l.mu.Lock()
	full, f, number, err := l.unsyncedFull(), l.active(), l.number, l.err
	if err != nil {
		l.mu.Unlock()
		return err
	}
	l.busy.Add(1)
	l.mu.Unlock()
	err = l.syncFiles(full, f, number)
	l.busy.Add(-1)
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.fail(err)
	}
	return nil
}

// syncFiles puts the records up to number on disk. They end in active, and full may be nil.
func (l *Log) syncFiles(full, active *file, number uint64) error {
	if full != nil {
		if err := full.SyncData(); err != nil {
			return err
		}
	}
	if err := active.SyncData(); err != nil {
		return err
	}
	l.isSynced(number)
	return nil
}

// WriteBack lets the disk begin to write the records so far, which shortens the next sync. It makes nothing durable. Any goroutine may
// call it.
func (l *Log) WriteBack() error {
	const page = 64 << 10 // at most. The last one is left alone, because the next append would wait for its write
	l.mu.Lock()
	f, err := l.active(), l.err
	end := (HeadSize + f.end) &^ (page - 1)
	if err != nil || end == 0 {
		l.mu.Unlock()
		return err
	}
	l.busy.Add(1)
	l.mu.Unlock()
	_, err = f.SyncTo(end)
	l.busy.Add(-1)
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.fail(err)
	}
	return nil
}

// isSynced notes that all records up to number are on disk.
func (l *Log) isSynced(number uint64) {
	for {
		old := l.synced.Load()
		if old >= number || l.synced.CompareAndSwap(old, number) {
			return
		}
	}
}

// Release says that the records before first are not needed any more, and removes surplus files. That counts when all that was appended
// before Release is on disk. So a record that takes the place of released ones cannot be lost before them.
func (l *Log) Release(first uint64) error {
	l.mu.Lock()
	if first > l.released.Load() {
		l.released.Store(first)
		l.after = l.number
	}
	l.settle()
	surplus := l.surplus()
	l.mu.Unlock()
	for _, f := range surplus {
		if err := l.remove(f); err != nil {
			return err
		}
	}
	return nil
}

// settle makes a release count if it can. mu is held.
func (l *Log) settle() {
	if l.synced.Load() >= l.after {
		l.first = l.released.Load()
	}
	if l.synced.Load() >= l.said.number {
		l.unneeded = max(l.unneeded, l.said.first)
	}
}

// Wasteful reports whether the log keeps files only because no record on disk says that they were released. Another record, a Sync
// and a Release then remove them.
func (l *Log) Wasteful() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.removable(l.released.Load()) > l.removable(l.unneeded) || l.oversized(l.active())
}

// Closed returns the newest record outside the file that is written to, or 0.
func (l *Log) Closed() (number uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.files[:len(l.files)-1] {
		number = max(number, f.last)
	}
	return number
}

// Newest returns the number of the newest record.
func (l *Log) Newest() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.number
}

// Unsynced reports whether there may be a record that is not on disk.
func (l *Log) Unsynced() bool { return l.Newest() > l.synced.Load() }

// Bytes returns how many bytes of the files are in use.
func (l *Log) Bytes() int64 { return l.inUse.Load() }

// Since returns how many bytes the records take in the file of the given one and in all files after it.
func (l *Log) Since(at Place) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := int64(0)
	for _, f := range l.files {
		if f.last >= at.Number {
			n += f.end
		}
	}
	return n
}

// Close closes the files. Nobody may use the log any more.
func (l *Log) Close() error {
	var errs []error
	for _, f := range l.files {
		if f.File != nil {
			errs = append(errs, f.Close())
			f.File = nil
		}
	}
	return errors.Join(errs...)
}

// Remove closes the log and removes its files, the oldest first. So whatever a crash leaves of it can still be recovered.
func (l *Log) Remove() error {
	for _, f := range l.files {
		if err := l.remove(f); err != nil {
			return err
		}
		f.File = nil
		if err := files.SyncDir(l.o.FS.OpenDir, l.o.Dir); err != nil {
			return err
		}
	}
	l.files = nil
	return nil
}

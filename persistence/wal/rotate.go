package wal

// Rotation: how the log continues in another file.
//
// The full file ends with a Next record that names the other one, so that Recover notices a deleted file. Two things must be on disk
// before the other file is written: its name, and a record which says that its old records are not needed. Prepare sees to both in
// advance. A rotation is then one more write, and leaves the full file unsynced. Without that preparation it waits for two syncs.
//
// At most one full file is unsynced, and Sync takes it first. So a crash leaves what it could leave in a single file: every synced record,
// and some later ones, with gaps.

import (
	"errors"
	"slices"
)

// rotate returns the file for the next records. mu is held.
func (l *Log) rotate() (*file, error) {
	l.settle()
	full, waits := l.active(), !l.reusable(l.unneeded) || l.unsyncedFull() != nil
	if waits {
		if err := l.syncLocked(); err != nil {
			return nil, err
		}
	}
	f, err := l.vacant()
	if err != nil {
		return nil, err
	}
	unneeded := l.first
	l.number++
	l.buf = l.appendRecord(l.buf[:0], &Record{Kind: Next, Index: uint64(f.id), At: Place{Number: l.number}})
	if err := l.write(full, nil); err != nil {
		return nil, err
	}
	if waits {
		if err := l.syncLocked(); err != nil {
			return nil, err
		}
		l.unneeded = max(l.unneeded, unneeded)
	}
	l.inUse.Add(-f.end)
	f.end, f.last = 0, 0
	l.files = append(l.files, f)
	l.o.Full(l.number)
	return f, nil
}

// syncLocked is Sync for a caller that holds mu.
func (l *Log) syncLocked() error {
	if err := l.syncFiles(l.unsyncedFull(), l.active(), l.number); err != nil {
		return err
	}
	l.settle()
	return nil
}

// unsyncedFull returns the full file whose end may not be on disk, or nil. mu is held.
func (l *Log) unsyncedFull() *file {
	if n := len(l.files); n > 1 && l.files[n-2].last > l.synced.Load() {
		return l.files[n-2]
	}
	return nil
}

// SyncRotation returns when the last rotation is on disk. Call it before storing a record's number for Recover. Otherwise a crash could
// leave a log that continues in a file which no record names, and whose loss would go unnoticed. Any goroutine may call it.
func (l *Log) SyncRotation() error {
	l.mu.Lock()
	full := l.unsyncedFull()
	l.mu.Unlock()
	if full == nil {
		return nil
	}
	if full.File != nil {
		return l.Sync()
	}
	f, err := l.o.FS.Open(l.path(full.id)) // between Recover and Open
	if err != nil {
		return err
	}
	return errors.Join(f.SyncData(), f.Close())
}

// reusable reports whether the oldest file can be overwritten if the records before first are not needed. mu is held.
func (l *Log) reusable(first uint64) bool {
	return len(l.files) > 1 && l.files[0].last < max(first, 1) && !l.oversized(l.files[0])
}

// vacant returns a file whose records are not needed, or a new one. It is not in files. mu is held.
func (l *Log) vacant() (*file, error) {
	if !l.reusable(l.first) {
		return l.create(l.nextID(), nil)
	}
	f := l.files[0]
	l.files = slices.Delete(l.files, 0, 1)
	return f, nil
}

// nextID returns a number that no file has had since the log was opened. Release may still be removing such a file. mu is held.
func (l *Log) nextID() int {
	l.highest++
	return l.highest
}

// Prepare takes a step towards a rotation that does not wait for the disk. Appends continue meanwhile. One goroutine should call it
// whenever the log has grown by a small part of a file.
func (l *Log) Prepare() error {
	if step := l.preparation(); step != nil {
		return step()
	}
	return nil
}

// preparation returns the step that is due, or nil. It runs without mu.
func (l *Log) preparation() (step func() error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.settle()
	left, ready := l.o.FileSize-l.active().end, l.reusable(l.unneeded)
	switch {
	case l.err != nil || left > l.o.FileSize/2:
		return nil
	case l.unsyncedFull() != nil || !ready && l.reusable(l.released.Load()): // a release counts after two syncs
		return l.Sync
	case left > l.o.FileSize/8:
		return nil
	case ready:
		next := l.files[0]
		l.busy.Add(1)
		return func() error { // the first record shares a block with the head, which must be in the page cache: see write
			defer l.busy.Add(-1)
			_, _ = next.ReadAt(make([]byte, HeadSize), 0) // if it fails, so will that write
			return nil
		}
	}
	// Record 0 names the active file. Without it, the new file would pass for an empty log after the loss of all others.
	id, link := l.nextID(), l.appendRecord(nil, &Record{Kind: Next, Index: uint64(l.active().id)})
	return func() error {
		f, err := l.create(id, link)
		if err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.files = slices.Insert(l.files, 0, f)
		return nil
	}
}

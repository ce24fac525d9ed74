package wal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/evald/evald/internal/files"
)

// run is a row of records in a file, numbered without a gap.
type run struct {
	file        *file
	from, to    int64
	first, last uint64
	next        int // file in which the log goes on behind this run, -1 if it does not say
}

// Create makes a new log, whose first record will have the given number. It replaces whatever log was there.
func (l *Log) Create(first uint64) error {
	old, _, err := Files(l.o.FS, l.o.Dir)
	if err != nil {
		return err
	}
	f, err := l.create(0, nil)
	if err != nil {
		return err
	}
	l.files = []*file{f}
	for _, id := range old {
		if id > 0 {
			err = errors.Join(err, l.o.FS.Remove(l.path(id)))
		}
	}
	l.number, l.first, l.unneeded = first-1, first, first
	l.released.Store(first)
	l.synced.Store(first - 1)
	return errors.Join(err, files.SyncDir(l.o.FS.OpenDir, l.o.Dir))
}

// Recover reads a log and calls f for every record from number first on, in order, or from the oldest that is needed if
// first is 0. f may keep the record. Recover changes no file. Its error is a Damage if the log is not whole.
func (l *Log) Recover(first uint64, f func(Record) error) error {
	runs, most, err := l.scan()
	if err != nil {
		return err
	}
	if first == 0 {
		first = max(most.first, 1)
	}
	if first < most.first {
		return Damage(fmt.Sprintf("record %d is missing", first))
	}
	slices.SortFunc(runs, func(a, b run) int { return cmp.Compare(a.first, b.first) })
	if err := l.missingFile(runs); err != nil {
		return err
	}
	next, newest, goesOn := first, uint64(0), -1
	for _, r := range runs {
		if r.first > next {
			l.torn = append(l.torn, r)
			continue
		}
		if r.last >= next {
			if err := l.deliver(r, next, f); err != nil {
				return err
			}
			next = r.last + 1
		}
		r.file.last, r.file.end, newest, goesOn = r.last, r.to, r.last, r.next
	}
	if next <= most.synced {
		return Damage(fmt.Sprintf("record %d is missing", next))
	}
	// The file with the newest record stays until a later record is on disk. Otherwise the old records of a recycled file would
	// be the newest at the next start, and would name a file that is gone.
	l.number, l.first, l.unneeded = next-1, first, min(first, newest)
	l.released.Store(first)
	l.arrange(goesOn)
	l.earlier = runsBefore(runs, max(most.first, 1), first)
	return nil
}

// runsBefore returns the parts of the sorted runs that lead to the record end without a gap, from the record oldest on at most.
func runsBefore(runs []run, oldest, end uint64) (list []run) {
	for _, r := range slices.Backward(runs) {
		if oldest < end && r.first < end && r.last+1 >= end {
			r.first, r.last = max(r.first, oldest), end-1
			list, end = append(list, r), r.first
		}
	}
	slices.Reverse(list)
	return list
}

// Rewind calls f for the records that Recover has skipped although they were never released, in order, and keeps them until they are.
// It begins after the last one that is missing or corrupt. It must be called between Recover and Open.
func (l *Log) Rewind(f func(Record) error) error {
	for _, r := range l.earlier {
		if err := l.deliver(r, r.first, f); err != nil {
			return err
		}
		l.first, l.unneeded = min(l.first, r.first), min(l.unneeded, r.first)
	}
	l.released.Store(l.first)
	return nil
}

// scan reads all files, and returns their runs and the highest stamps.
func (l *Log) scan() (runs []run, most stamps, err error) {
	ids, _, err := Files(l.o.FS, l.o.Dir)
	if err != nil {
		return nil, most, err
	}
	if len(ids) == 0 {
		return nil, most, Damage("its log is missing")
	}
	for _, id := range ids {
		data, err := l.readHead(id)
		if err != nil {
			return nil, most, err
		}
		if len(data) < HeadSize {
			return nil, most, Damage(fmt.Sprintf("wal.%d was emptied", id))
		}
		if !l.HasHead(id, data) {
			return nil, most, Damage(fmt.Sprintf("wal.%d belongs to another log", id))
		}
		in := &file{id: id}
		l.files, l.highest = append(l.files, in), id
		err = l.stream(id, 0, math.MaxInt64, func(r Record, s stamps) {
			most.synced, most.first = max(most.synced, s.synced), max(most.first, s.first)
			n, at := r.At.Number, int64(r.At.offset)
			if len(runs) == 0 || runs[len(runs)-1].file != in || runs[len(runs)-1].last+1 != n || runs[len(runs)-1].to != at {
				runs = append(runs, run{file: in, from: at, first: n})
			}
			last := &runs[len(runs)-1]
			last.last, last.to, last.next = n, at+Size(len(r.Data)), -1
			if r.Kind == Next {
				last.next = int(r.Index)
			}
		})
		if err != nil {
			return nil, most, err
		}
	}
	return runs, most, nil
}

// missingFile returns an error if the newest record names a file that is not there.
func (l *Log) missingFile(runs []run) error {
	if len(runs) == 0 {
		return nil
	}
	next := runs[len(runs)-1].next
	if next >= 0 && !slices.ContainsFunc(l.files, func(f *file) bool { return f.id == next }) {
		return Damage(fmt.Sprintf("wal.%d is missing", next))
	}
	return nil
}

// deliver calls f for the records of a run from number first on.
func (l *Log) deliver(r run, first uint64, f func(Record) error) error {
	var err error
	last := r.last
	read := l.stream(r.file.id, r.from, r.to, func(r Record, _ stamps) {
		if err == nil && first <= r.At.Number && r.At.Number <= last && r.Kind != Next {
			r.Data = bytes.Clone(r.Data)
			err = f(r)
		}
	})
	return cmp.Or(err, read)
}

// arrange puts the files in the order of their records. The last is the one that has the newest, or in which the log goes on.
func (l *Log) arrange(goesOn int) {
	slices.SortStableFunc(l.files, func(a, b *file) int { return cmp.Compare(a.last, b.last) })
	if i := slices.IndexFunc(l.files, func(f *file) bool { return f.id == goesOn }); i >= 0 {
		f := l.files[i]
		f.last, f.end = 0, 0
		l.files = append(slices.Delete(l.files, i, i+1), f)
	}
}

// readHead returns the head of a file, or as much as there is of it.
func (l *Log) readHead(id int) ([]byte, error) {
	f, err := l.o.FS.Open(l.path(id))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, HeadSize))
}

// stream calls f for every whole record between two offsets of a file, and skips what a torn or corrupt record has left. It
// holds a window of the file in memory, or one record if that is larger. The record's data are valid during the call.
func (l *Log) stream(id int, at, end int64, f func(Record, stamps)) error {
	file, err := l.o.FS.Open(l.path(id))
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	end = min(end, info.Size()-HeadSize)
	magic := binary.BigEndian.AppendUint32(nil, recordMagic)
	var buf, window []byte // window begins at offset at
	for need := int64(recordHeader); at+need <= end; {
		if int64(len(window)) < need {
			n := int(min(max(need, int64(len(l.zeros))), end-at))
			buf = slices.Grow(buf[:0], n)[:n]
			if got, err := file.ReadAt(buf, HeadSize+at); got < n {
				return err
			}
			window = buf
		}
		skip := int64(bytes.Index(window, magic))
		switch size := Size(int(binary.BigEndian.Uint32(window[4:]))); {
		case skip < 0:
			skip = int64(len(window) - len(magic) + 1)
		case skip > 0:
		case size > int64(len(window)) && at+size <= end:
			need = size
			continue
		default:
			skip = 1
			if r, s, ok := l.parse(window); ok {
				r.At.file, r.At.offset, skip = uint32(id), uint32(at), size
				f(r, s)
			}
		}
		window, at, need = window[skip:], at+skip, recordHeader
	}
	return nil
}

// Open makes a log that was recovered ready for Append. What a crash has left behind a gap is erased, so that it cannot be
// taken for a part of the log later.
func (l *Log) Open() error {
	for _, f := range l.files {
		if err := l.open(f); err != nil {
			return err
		}
		l.inUse.Add(f.end)
	}
	for _, r := range l.torn {
		if _, err := r.file.WriteAt(make([]byte, r.to-r.from), HeadSize+r.from); err != nil {
			return err
		}
		if err := r.file.SyncData(); err != nil {
			return err
		}
	}
	l.torn, l.earlier = nil, nil
	return l.syncFiles(l.unsyncedFull(), l.active(), l.number) // a killed process may have left records that were never synced
}

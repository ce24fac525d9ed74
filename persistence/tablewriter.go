package persistence

// Writing the sorted rows of a flush as tables. Runs on the applier.

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// maxTableBytes is how many bytes of rows a table gets, before compression. Pebble's 2 MB would be many open files.
	maxTableBytes = 8 << 20
	// fileBlock is the unit in which file systems allocate.
	fileBlock = 4 << 10
	// maxUnsynced is how many finished tables may be open and wait for their sync.
	maxUnsynced = wantedSegments
)

// tableWriter writes rows in order to as many tables as they need. No table crosses the boundary of a segment. A range delete in an
// ingested table covers only older tables.
type tableWriter struct {
	t        *Tables
	ranges   []keyRange // left to write: disjoint and in order
	bounds   boundaries // those that lie ahead
	dry      bool       // it only counts
	paths    []string
	unsynced []vfs.File // finished tables that the disk is writing. Synced together, they share one commit of the journal
	written  int64      // disk space of the finished tables, and of their entries in the manifest
	err      error      // the first
	sampler

	table        *sstable.Writer
	file         *tableFile
	size, filled int64 // bytes of the rows in table, and at how many it ends
	firstSample  int   // of table

	operand []byte
	pacer   *pacer
	buffer  *bufio.Writer // of each table in turn
}

func (t *Tables) newTableWriter(w *writeBuffer, ranges []keyRange) *tableWriter {
	return &tableWriter{t: t, ranges: slices.Clone(ranges), bounds: *t.compactor.boundaries.Load(), filled: t.tableBytes(),
		sampler: newSampler(t.compactor.live.Load() + int64(w.size)), pacer: t.newPacer(), buffer: bufio.NewWriterSize(io.Discard, 128<<10)}
}

// write writes the sorted rows of a buffer. It returns the rows that it has stored in pieces, which take the next numbers in order.
func (w *tableWriter) write(from *writeBuffer, rows []rowHead) (large []record) {
	p := &w.t.pieces
	from.eachLive(rows, newCoverage(from.ranges), func(r record) {
		value, set := from.value(r)
		if r.isEdit() {
			w.operand = p.appendOperand(w.operand[:0], value)
			w.put(pebble.InternalKeyKindMerge, r.key(), w.operand)
			w.addEdit(r.key(), len(w.operand))
			return
		}
		if !set {
			w.put(pebble.InternalKeyKindDelete, r.key(), nil)
			return
		}
		if len(value) >= w.t.opts.LargeBytes && r.key()[0] != '!' {
			large = append(large, r)
			value = p.reference(p.last+uint64(len(large)), len(value))
		}
		w.put(pebble.InternalKeyKindSet, r.key(), value)
		w.add(r.key(), len(value), r.key(), len(value))
	})
	for i, r := range large {
		value, _ := from.value(r)
		w.t.eachPiece(p.last+uint64(i+1), r.key(), value, func(key, piece []byte) {
			w.put(pebble.InternalKeyKindSet, key, piece)
			w.add(key, len(piece), r.key(), len(value))
		})
	}
	for len(w.bounds) > 0 {
		w.passBoundary()
	}
	w.end(nil)
	w.sync()
	return large
}

func (w *tableWriter) put(kind pebble.InternalKeyKind, key, value []byte) {
	w.pacer.did(rowWork + len(key) + len(value))
	for len(w.bounds) > 0 && bytes.Compare(w.bounds[0], key) <= 0 {
		w.passBoundary()
	}
	if w.size >= w.filled {
		w.end(key)
	}
	w.begin()
	switch w.size += int64(len(key) + len(value) + rowOverhead); {
	case w.err != nil:
	case kind == pebble.InternalKeyKindSet:
		w.err = w.table.Set(key, value)
	case kind == pebble.InternalKeyKindMerge:
		w.err = w.table.Merge(key, value)
	default:
		w.err = w.table.Delete(key)
	}
}

func (w *tableWriter) passBoundary() {
	w.end(w.bounds[0])
	w.bounds = w.bounds[1:]
}

// begin opens a table if none is open. Pebble removes a file of such a name at a start, in case of a crash.
func (w *tableWriter) begin() {
	if w.table != nil || w.err != nil {
		return
	}
	o := w.t.pebble
	w.file = &tableFile{w: w.buffer}
	if !w.dry {
		path := o.FS.PathJoin(w.t.dir, fmt.Sprintf("temporary.%06d.dbtmp", len(w.paths)))
		f, err := o.FS.Create(path, vfs.WriteCategoryUnspecified)
		if w.err = err; err != nil {
			return
		}
		w.paths = append(w.paths, path)
		w.file.f = vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: o.BytesPerSync})
		w.buffer.Reset(w.file.f)
	}
	w.table, w.firstSample = sstable.NewWriter(w.file, o.MakeWriterOptions(0, w.t.db.TableFormat())), len(w.taken)
}

// end closes the table, with the range deletes before the key next. A nil key takes all of them.
func (w *tableWriter) end(next []byte) {
	for len(w.ranges) > 0 && w.err == nil && (next == nil || bytes.Compare(w.ranges[0].from, next) < 0) {
		r := w.ranges[0]
		if next != nil && bytes.Compare(next, r.to) < 0 {
			r.to = bytes.Clone(next)
			w.ranges[0].from = r.to
		} else {
			w.ranges = w.ranges[1:]
		}
		if w.begin(); w.err == nil {
			w.err = w.table.DeleteRange(r.from, r.to)
		}
	}
	if w.table == nil {
		return
	}
	if err := w.table.Close(); w.err == nil {
		w.err = err
	}
	if table, err := w.table.Metadata(); err == nil {
		w.written += manifestGrowth(table)
	}
	if w.file.f != nil {
		w.unsynced = append(w.unsynced, w.file.f)
	}
	if len(w.unsynced) >= maxUnsynced {
		w.sync()
	}
	compress(w.taken[w.firstSample:], float64(w.file.size)/float64(w.size+1))
	w.written += (w.file.size + fileBlock - 1) / fileBlock * fileBlock
	w.table, w.size = nil, 0
}

// sync makes the finished tables durable, and closes them.
func (w *tableWriter) sync() {
	for _, f := range w.unsynced {
		if w.err == nil {
			w.err = f.Sync()
		}
		w.err = cmp.Or(w.err, f.Close())
	}
	w.unsynced = w.unsynced[:0]
}

// ingest hands the tables to Pebble, or removes them.
func (w *tableWriter) ingest() error {
	if w.err == nil {
		w.err = w.t.db.Ingest(context.Background(), w.paths)
	}
	if w.err != nil {
		for _, path := range w.paths {
			_ = w.t.fs.Remove(path) // the next attempt or start removes what is left
		}
	}
	return w.err
}

// tableFile is the file of a table. Pebble's own writes each block with two system calls.
type tableFile struct {
	f    vfs.File // nil in a dry run
	w    *bufio.Writer
	size int64
}

func (f *tableFile) Write(p []byte) error {
	f.size += int64(len(p))
	_, err := f.w.Write(p)
	return err
}

// Finish starts to write the file to the disk. The tableWriter syncs and closes it.
func (f *tableFile) Finish() error {
	if err := f.w.Flush(); err != nil || f.f == nil {
		return err
	}
	_, err := f.f.SyncTo(f.size)
	return err
}

func (f *tableFile) Abort() {}

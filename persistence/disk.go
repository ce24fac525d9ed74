package persistence

import (
	"errors"
	"os"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A disk that gets full is noticed before Pebble meets it: writes are refused while reads go on, and are taken again when there is
// space. For the rows that were already on their way there is the ballast, a file that is given up at the last moment.

type disk struct {
	refuse  atomic.Bool
	full    atomic.Bool // there is hardly room for the next file of the log
	ballast atomic.Bool // the file is there
	unknown bool        // the file system does not tell its size
	free    atomic.Uint64
	tables  int // that may overlap until they are compacted
}

// LowDisk is what a refused write is answered. The text is Redis's for a full disk.
type LowDisk struct{}

func (LowDisk) Error() string {
	return "MISCONF Errors writing to the AOF file: No space left on device"
}

// WriteError returns LowDisk while writes must be refused, else nil. Any goroutine may call it, before every write.
func (t *Tables) WriteError() error {
	if t.disk.refuse.Load() {
		return LowDisk{}
	}
	return nil
}

// Full reports whether there is hardly room for the log any more. Any goroutine may call it.
func (t *Tables) Full() bool { return t.disk.full.Load() }

const (
	lowDiskUnits = 4  // of a write buffer's size: what flushes and the WAL may need after writes are refused
	maxTables    = 18 // overlapping tables before a compaction, which rewrites the next level; only startup reads them
	maxLogFile   = 64 << 20
	minLogFile   = 256 << 10
	maxLowDisk   = 1 << 30
)

// size chooses the sizes that depend on the disk's. It runs once, before Pebble is opened.
func (d *disk) size(t *Tables) {
	o := &t.opts
	usage, err := t.fs.GetDiskUsage(t.dir)
	d.unknown = err != nil || usage.TotalBytes == 0
	unit := o.MemTableSize // the tests' disks are small
	if unit == 0 {
		unit = maxLogFile
		if !d.unknown {
			unit = max(minLogFile, min(maxLogFile, int64(usage.TotalBytes/32)))
		}
		o.MemTableSize = unit
	}
	d.tables = maxTables
	if !d.unknown {
		d.tables = max(4, min(maxTables, int(int64(usage.TotalBytes/16)/o.MemTableSize)))
	}
	if o.LogBytes == 0 {
		o.LogBytes = unit
	}
	if o.LowDiskBytes == 0 {
		o.LowDiskBytes = max(lowDiskUnits*unit, min(int64(usage.TotalBytes/20), maxLowDisk))
	}
	if o.BallastBytes == 0 {
		o.BallastBytes = unit
	}
	if _, err := t.fs.Stat(t.ballastName()); err == nil {
		d.ballast.Store(true)
	}
	if d.unknown {
		return
	}
	d.free.Store(usage.AvailBytes)
	// Opening a store writes: logs are replayed into tables before they are removed. A disk without room for that gets the ballast's.
	if d.ballast.Load() && int64(usage.AvailBytes) < o.LowDiskBytes && !o.ReadOnly {
		t.diskFull()
	}
}

func (t *Tables) ballastName() string { return t.fs.PathJoin(t.dir, "ballast") }

// diskFull gives the ballast up. Runs on whatever goroutine met the full disk, which then tries its write once more.
func (t *Tables) diskFull() {
	t.disk.refuse.Store(true)
	t.disk.full.Store(true)
	if !t.disk.ballast.CompareAndSwap(true, false) {
		return
	}
	if err := t.fs.Remove(t.ballastName()); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.opts.Log.Warn("cannot remove the ballast", "error", err)
		return
	}
	t.opts.Log.Warn("the disk is full: ballast released, writes are refused")
}

// checkDisk looks at the free space and decides whether writes are taken. Runs on the ticking goroutine.
func (t *Tables) checkDisk() {
	d := &t.disk
	if d.unknown {
		return
	}
	usage, err := t.fs.GetDiskUsage(t.dir)
	if err != nil {
		t.opts.Log.Warn("cannot read the free space", "error", err)
		return
	}
	d.free.Store(usage.AvailBytes)
	free, low := int64(usage.AvailBytes), t.opts.LowDiskBytes
	if free < t.opts.LogBytes {
		d.full.Store(true)
	} else if free >= 3*t.opts.LogBytes {
		d.full.Store(false)
	}
	switch {
	case free < low:
		t.applySoon()
		if !d.refuse.Swap(true) {
			t.opts.Log.Warn("low disk space: writes are refused until space is freed", "free_mb", free>>20, "needed_mb", (low+low/4)>>20)
		}
	case free >= low+low/4+t.missingBallast():
		if d.refuse.Load() {
			t.opts.Log.Info("disk space recovered: accepting writes", "free_mb", free>>20)
		}
		t.makeBallast()
		d.refuse.Store(false)
	}
}

func (t *Tables) missingBallast() int64 {
	if t.disk.ballast.Load() {
		return 0
	}
	return max(0, t.opts.BallastBytes)
}

// makeBallast makes the ballast if it is missing. Failure is no harm: without it there is only less room for the last rows.
func (t *Tables) makeBallast() {
	if t.opts.BallastBytes <= 0 || t.disk.ballast.Load() {
		return
	}
	f, err := t.fs.Create(t.ballastName(), vfs.WriteCategoryUnspecified)
	if err == nil {
		zeros := make([]byte, min(t.opts.BallastBytes, 1<<20))
		for n := int64(0); n < t.opts.BallastBytes && err == nil; n += int64(len(zeros)) {
			_, err = f.Write(zeros)
		}
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		t.opts.Log.Warn("cannot create the ballast", "error", err)
		err = t.fs.Remove(t.ballastName())
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			t.opts.Log.Warn("cannot remove the ballast", "error", err)
		}
		return
	}
	t.disk.ballast.Store(true)
}

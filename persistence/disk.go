package persistence

// Free disk space, and how many bytes of rows the store takes.
//
// A row needs space twice: in the WAL, and in a table before the WAL can be reused. The store subtracts that from the free space for
// every row on its way, so a fast writer cannot outrun the next measurement. As the result falls, the store passes these levels:
//
//	reserve       writes that add data are refused. Deletions, flushes and compactions use the reserve
//	half a unit   the ballast, a file of one unit, is removed
//	1/4 unit      deletions are refused too. FLUSHALL still fits
//	1/16 unit     a replica takes no more entries
//
// The ballast and a replica's entries also give way to a new manifest (manifest.go).
//
// Only another program can take the disk below the reserve for long. If it takes the last byte, commits wait (failstop.go).

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"
)

type disk struct {
	unitBytes int64
	total     int64
	unknown   bool // the file system does not report its size
	wake      signal
	checking  sync.Mutex // held by checkDisk

	refuse  atomic.Bool // the reserve was reached, and the space to resume has not been free since
	full    atomic.Bool
	blocked atomic.Int32 // writes that wait for space
	settled atomic.Bool  // the store has been open for a period. One that closes sooner needs no ballast
	ballast atomic.Bool  // the file exists

	measured  atomic.Pointer[measurement]
	buffered  atomic.Int64 // bytes of all rows that have entered the write buffer
	unapplied atomic.Int64 // bytes of rows that were handed over, and have not entered it yet
	nextCheck atomic.Int64 // the value of buffered that wakes the watcher
}

// A measurement is the free space at one moment, with what was then on its way to the disk.
type measurement struct {
	free      int64
	buffered  int64 // disk.buffered
	unflushed int64 // bytes in the write buffers
	compacted int64 // bytes that a running compaction has written, and will make up for when it ends
}

// LowDisk is the error of a refused write. The text is Redis's for a full disk.
type LowDisk struct{}

func (LowDisk) Error() string {
	return "MISCONF Errors writing to the AOF file: No space left on device"
}

const (
	lowDiskUnits    = 4 // what flushes and the WAL may need after writes are refused
	manifestReserve = 4 // see reserve
	maxLogFile      = 64 << 20
	minLogFile      = 256 << 10
	maxLowDisk      = 1 << 30
	plenty          = math.MaxInt64 / 8 // the free space of a file system that does not report it
)

// unit is the size of the write buffer, of a WAL file and of the ballast: 64 MB, or 1/32 of a smaller disk.
func (d *disk) unit() int64 { return d.unitBytes }

// size chooses the sizes that depend on the disk's. It runs once, before Pebble is opened.
func (d *disk) size(t *Tables) {
	o := &t.opts
	usage, err := t.fs.GetDiskUsage(t.dir)
	d.total, d.unknown = int64(usage.TotalBytes), err != nil || usage.TotalBytes == 0
	if o.MemTableSize == 0 {
		o.MemTableSize = maxLogFile
		if !d.unknown {
			o.MemTableSize = max(minLogFile, min(maxLogFile, d.total/32))
		}
		o.QueueBytes = min(o.QueueBytes, int(o.MemTableSize))
	}
	d.unitBytes = o.MemTableSize
	o.LogBytes = cmp.Or(o.LogBytes, d.unit())
	o.LowDiskBytes = cmp.Or(o.LowDiskBytes, max(lowDiskUnits*d.unit(), min(d.total/20, maxLowDisk)))
	o.BallastBytes = cmp.Or(o.BallastBytes, d.unit())
	if _, err := t.fs.Stat(t.ballastName()); err == nil {
		d.ballast.Store(true)
	}
	d.measured.Store(&measurement{free: plenty})
	if o.ReadOnly {
		return
	}
	// Opening a store writes a manifest, and flushes the WAL.
	if t.measureDisk().free < o.LowDiskBytes && d.ballast.Load() {
		t.diskFull()
	} else if t.hasBlankBallast() {
		t.removeBallast()
	}
}

// LogSizes returns the size that the files of a replica's log should have on this disk, and how much of it to keep for slow followers.
func (t *Tables) LogSizes() (file, keep int64) {
	const most = 1 << 30
	if t.disk.unknown {
		return t.opts.LogBytes, most
	}
	return t.opts.LogBytes, min(max(t.disk.total/16, t.opts.LogBytes), most)
}

// measureDisk reads the free space. It can wait for the file system, so the event loop must not call it.
func (t *Tables) measureDisk() *measurement {
	d := &t.disk
	if d.unknown {
		return d.measured.Load()
	}
	// In this order, rows that move on meanwhile are counted twice, and never missed.
	m := &measurement{buffered: d.buffered.Load(), unflushed: t.applier.unflushed.Load(), compacted: t.compactions.written.Load()}
	usage, err := t.fs.GetDiskUsage(t.dir)
	if err != nil {
		t.opts.Log.Warn("cannot read the free space", "error", err)
		return d.measured.Load()
	}
	m.free = int64(usage.AvailBytes)
	d.measured.Store(m)
	return m
}

// recent returns the space that rows since a measurement need.
func (d *disk) recent(m *measurement) int64 {
	return 2 * (d.buffered.Load() - m.buffered + d.unapplied.Load())
}

// uncommitted returns the space that will be free when all rows so far are in tables.
func (d *disk) uncommitted() int64 {
	m := d.measured.Load()
	return m.free - m.unflushed - d.recent(m)
}

// reserve returns the free space below which data may not grow. It includes the compaction of the largest segment, a new manifest,
// and the edits of the current one, which can take three times as much before its rotation.
func (t *Tables) reserve() int64 {
	return t.opts.LowDiskBytes + 2*t.compactor.live.Load()/wantedSegments + manifestReserve*t.manifestBytes()
}

// resumeAt returns the free space at which refused writes are taken again.
func (t *Tables) resumeAt() int64 { return t.reserve() + t.opts.LowDiskBytes/4 + t.missingBallast() }

// headroom returns the space that writes may still take. It is negative while they are refused.
func (t *Tables) headroom() int64 {
	d := &t.disk
	room := d.uncommitted() + min(d.measured.Load().compacted, t.reserve()-t.opts.LowDiskBytes) - t.reserve()
	if d.refuse.Load() {
		return min(room, -1)
	}
	return room
}

// roomForTables returns how much of so much free space a flush or compaction may take. The rest is for the WAL and the manifest.
func (t *Tables) roomForTables(free int64) int64 {
	free = t.usable(free)
	return max(free-t.disk.unit()/2, free/2, 0)
}

// Room returns how many bytes of rows the disk has room for: of writes that add data, and of those that only remove some. 0 means that
// they are refused. Any goroutine may call it, and it never waits.
func (t *Tables) Room() (growth, removals int64) {
	d := &t.disk
	if d.blocked.Load() > 0 {
		return 0, 0
	}
	// Removals do not depend on room for the write buffer, because they may be what makes it fit.
	m := d.measured.Load()
	removals = max(m.free-d.recent(m)-d.unit()/4, 0) / 2
	if room := t.headroom(); room > 0 { // the reserve takes a write that crosses the line
		growth = min(room/2+d.unit()/4, removals)
	}
	return growth, removals
}

// SetUnapplied says how many bytes of rows a replica has taken, and not yet given to Apply.
func (t *Tables) SetUnapplied(bytes int64) { t.disk.unapplied.Store(bytes) }

// WriteError returns LowDisk while writes that add data must be refused, else nil. Any goroutine may call it, before every write.
func (t *Tables) WriteError() error {
	if growth, _ := t.Room(); growth == 0 {
		return LowDisk{}
	}
	return nil
}

// Full reports whether there is hardly room for the log any more. Any goroutine may call it.
func (t *Tables) Full() bool { return t.disk.full.Load() }

// countRows notes rows that enter the write buffer. The nearer the reserve is, the sooner they cause a measurement.
func (t *Tables) countRows(n int) {
	d := &t.disk
	if buffered := d.buffered.Add(int64(n)); buffered > d.nextCheck.Load() {
		d.nextCheck.Store(buffered + max(d.unit()/16, t.headroom()/16))
		d.wake.send()
	}
}

// watchDisk is a goroutine that checks the disk when asked.
func (t *Tables) watchDisk() {
	for {
		select {
		case <-t.stop:
			return
		case <-t.disk.wake:
			t.check(t.disk.settled.Load() || t.disk.refuse.Load())
		}
	}
}

// checkDisk measures the free space, and decides whether writes are taken.
func (t *Tables) checkDisk() { t.check(true) }

// check is checkDisk. It makes a missing ballast only if asked to.
func (t *Tables) check(ballast bool) {
	d := &t.disk
	if d.unknown {
		return
	}
	d.checking.Lock()
	defer d.checking.Unlock()
	m := t.measureDisk()
	if t.usable(m.free) < d.unit()/2 && d.ballast.Load() {
		t.diskFull()
		m = d.measured.Load()
	}
	if room := t.usable(m.free); room < d.unit()/16 || room >= d.unit()/4 {
		d.full.Store(room < d.unit()/16)
	}
	switch free := m.free - m.unflushed; {
	case free+m.compacted < t.reserve():
		if !d.refuse.Swap(true) {
			t.opts.Log.Warn("low disk space: only deletions are accepted until space is freed",
				"free_mb", max(free, 0)>>20, "needed_mb", t.resumeAt()>>20)
		}
	case free >= t.resumeAt():
		if ballast {
			t.makeBallast()
		}
		if d.refuse.Swap(false) {
			t.opts.Log.Info("disk space recovered: accepting writes", "free_mb", m.free>>20)
		}
	}
	if t.headroom() <= 0 && m.unflushed > d.unit()/16 {
		t.applySoon() // the tables are smaller than the buffer
	}
	if (d.refuse.Load() || t.compactor.garbage.Load() > max(t.headroom(), 0)) && !t.compactor.busy.Load() {
		t.compactor.wake.send()
	}
}

// diskFull refuses writes and removes the ballast. It runs on whichever goroutine has met the full disk.
func (t *Tables) diskFull() {
	t.disk.refuse.Store(true)
	if t.removeBallast() {
		t.opts.Log.Warn("the disk is full: ballast released, only deletions are accepted")
		t.measureDisk()
	}
	t.disk.wake.send()
}

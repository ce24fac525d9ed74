package persistence

import (
	"strconv"
	"sync/atomic"
	"time"
)

// Metrics for INFO and alerts. Any goroutine may update the counters, and call Metrics.

type counters struct {
	turns, commits, bytes atomic.Int64
	queued                atomic.Int64
	waits, stalls         atomic.Int64
	slowDisk              atomic.Int64
	throttled             atomic.Int64 // ns
	lastCommit, maxCommit atomic.Int64 // ns
	lastSync              atomic.Int64 // ns
	commitTime            atomic.Int64 // ns, sum
	slowest               atomic.Int64 // ns, longest commit that SlowestCommit has not returned
	times                 commitTimes
}

func (c *counters) committed(d time.Duration, size int) {
	c.commits.Add(1)
	c.bytes.Add(int64(size))
	c.commitTime.Add(int64(d))
	c.times.Add(d)
	c.lastCommit.Store(int64(d))
	if int64(d) > c.maxCommit.Load() {
		c.maxCommit.Store(int64(d))
	}
	if int64(d) > c.slowest.Load() {
		c.slowest.Store(int64(d))
	}
}

// Metrics is the state of the store at one moment.
type Metrics struct {
	Policy     Policy
	Turns      int64         // turns handed over
	Commits    int64         // commits they were made into
	Bytes      int64         // bytes of rows committed
	Queued     int64         // bytes of rows that wait for the committer
	Waits      int64         // times the loop waited because too many did
	Stalls     int64         // times Pebble made a commit wait
	SlowDisk   int64         // disk operations of more than 5 s
	LastCommit time.Duration // the newest commit
	MaxCommit  time.Duration // the longest since the start
	CommitTime time.Duration // of all commits
	MeanCommit time.Duration
	LastSync   time.Duration // everysec's newest sync
	Times      *commitTimes  // nil: not counted

	DiskFree  uint64 // bytes; 0 if the file system does not tell
	Refusing  bool   // writes are refused because the disk is full
	DiskBytes uint64 // bytes that the tables and Pebble's other files take

	LiveBytes        int64         // estimate of the tables' bytes that hold current rows
	ReclaimableBytes int64         // the rest of the tables, which compactions free
	ReserveBytes     int64         // the free space below which writes are refused or, while they are, at which they resume
	Throttled        time.Duration // for which commits were delayed so that compactions keep up

	MemTables            int64
	MemTableBytes        uint64
	Flushes, Compactions int64
	Compacting           bool // a compaction is running
	CompactionDebt       uint64
	L0Sublevels          int32
	ReadAmplification    int
	LogBytes             int64 // of commits in the log's files
}

// Metrics returns the current metrics. It never waits for the disk.
func (s *Store) Metrics() Metrics {
	c, m := &s.counters, s.Tables.Metrics()
	m.Policy, m.LogBytes = Policy(s.policy.Load()), s.wal.Bytes()
	m.Turns, m.Commits, m.Bytes = c.turns.Load(), c.commits.Load(), c.bytes.Load()
	m.Queued, m.Waits = c.queued.Load(), c.waits.Load()
	m.LastCommit, m.MaxCommit = time.Duration(c.lastCommit.Load()), time.Duration(c.maxCommit.Load())
	m.LastSync, m.Times = time.Duration(c.lastSync.Load()), &c.times
	if m.CommitTime = time.Duration(c.commitTime.Load()); m.Commits > 0 {
		m.MeanCommit = m.CommitTime / time.Duration(m.Commits)
	}
	return m
}

// Metrics returns the metrics of the tables and the disk, and never waits for the disk. Those of commits and log are for a replica to
// fill in.
func (t *Tables) Metrics() Metrics {
	p, c := t.pebbleMetrics.Load(), &t.compactor
	m := Metrics{
		Stalls: t.counters.stalls.Load(), SlowDisk: t.counters.slowDisk.Load(), Throttled: time.Duration(t.counters.throttled.Load()),
		Refusing: t.WriteError() != nil, DiskBytes: p.DiskSpaceUsage(),
		LiveBytes: c.live.Load(), ReclaimableBytes: c.garbage.Load(), ReserveBytes: t.reserve(),
		MemTables: p.MemTable.Count, MemTableBytes: p.MemTable.Size + uint64(t.applier.held.Load()),
		Flushes: p.Flush.Count + t.compactions.flushed.Load(), Compactions: p.Compact.Count, Compacting: c.busy.Load(),
		CompactionDebt: uint64(c.overdue.Load()), L0Sublevels: p.Levels[0].Sublevels, ReadAmplification: p.ReadAmp(),
	}
	if !t.disk.unknown {
		m.DiskFree = uint64(t.disk.measured.Load().free)
	}
	if t.disk.refuse.Load() {
		m.ReserveBytes = t.resumeAt() + t.applier.needed.Load()
	}
	return m
}

// SlowestCommit returns how long the longest commit since its last call has taken.
func (s *Store) SlowestCommit() time.Duration { return time.Duration(s.counters.slowest.Swap(0)) }

// AppendInfo appends the metrics as lines of INFO persistence.
func (s *Store) AppendInfo(dst []byte) []byte { return s.Metrics().AppendInfo(dst) }

// AppendInfo appends the metrics as lines of INFO persistence.
func (m Metrics) AppendInfo(dst []byte) []byte {
	line := func(name string, v int64) {
		dst = append(append(dst, "store_"...), name...)
		dst = append(strconv.AppendInt(append(dst, ':'), v, 10), '\r', '\n')
	}
	flag := map[bool]int64{true: 1}
	line("turns", m.Turns)
	line("commits", m.Commits)
	line("commit_bytes", m.Bytes)
	line("queued_bytes", m.Queued)
	line("queue_waits", m.Waits)
	line("write_stalls", m.Stalls)
	line("slow_disk_operations", m.SlowDisk)
	line("commit_usec", m.CommitTime.Microseconds())
	line("last_commit_usec", m.LastCommit.Microseconds())
	line("mean_commit_usec", m.MeanCommit.Microseconds())
	line("max_commit_usec", m.MaxCommit.Microseconds())
	line("last_sync_usec", m.LastSync.Microseconds())
	line("refusing_writes", flag[m.Refusing])
	line("disk_free_bytes", int64(m.DiskFree))
	line("disk_bytes", int64(m.DiskBytes))
	line("live_bytes", m.LiveBytes)
	line("reclaimable_bytes", m.ReclaimableBytes)
	line("disk_reserve_bytes", m.ReserveBytes)
	line("throttled_usec", m.Throttled.Microseconds())
	line("memtables", m.MemTables)
	line("memtable_bytes", int64(m.MemTableBytes))
	line("flushes", m.Flushes)
	line("compactions", m.Compactions)
	line("compacting", flag[m.Compacting])
	line("compaction_debt_bytes", int64(m.CompactionDebt))
	line("l0_sublevels", int64(m.L0Sublevels))
	line("read_amplification", int64(m.ReadAmplification))
	line("log_bytes", m.LogBytes)
	if m.Times != nil {
		dst = append(m.Times.append(append(dst, "store_commit_times:"...)), '\r', '\n')
	}
	return dst
}

// commitTimes counts commits by how long they took: entry i has those of up to 16 us * 4^i. The last one has the rest.
type commitTimes [11]atomic.Int64

// CommitTimes is the histogram in Metrics. A replica keeps its own.
type CommitTimes = commitTimes

// Add counts a commit.
func (t *commitTimes) Add(d time.Duration) {
	i := 0
	for limit := 16 * time.Microsecond; d > limit && i < len(t)-1; limit *= 4 {
		i++
	}
	t[i].Add(1)
}

// append appends the counters as "16=5,64=9,...,inf=0": us, and the commits that took up to so long but longer than the one before.
func (t *commitTimes) append(dst []byte) []byte {
	limit := int64(16)
	for i := range t {
		if i > 0 {
			dst = append(dst, ',')
		}
		if i == len(t)-1 {
			dst = append(dst, "inf"...)
		} else {
			dst = strconv.AppendInt(dst, limit, 10)
		}
		dst = strconv.AppendInt(append(dst, '='), t[i].Load(), 10)
		limit *= 4
	}
	return dst
}

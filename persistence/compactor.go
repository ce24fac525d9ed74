package persistence

// The compactor is a goroutine that asks Pebble to compact one segment after the other (segments.go), and that slows the writers
// down when it falls behind. Pebble's own choice of compactions is switched off: it knows neither the garbage nor the free space.

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

type compactor struct {
	wake       signal
	examine    signal // like wake, but only for flushDeletions
	boundaries atomic.Pointer[boundaries]
	idle       atomic.Bool  // see situation.idle
	trickle    atomic.Bool  // rows came in the last period: even if too few to end idle, their clients need a free CPU
	busy       atomic.Bool  // it is compacting, so that waiting for it makes sense
	forcedAt   atomic.Int64 // the flush after which CompactSoon wants a compaction; 0: none
	spare      atomic.Int64 // see situation.spareFor; 0 between compactions
	peak       int64        // see situation.lag; guarded by liveRows.mu
	debt       time.Duration

	// From the last survey, for any goroutine.
	live, garbage, overdue atomic.Int64
	lag                    atomic.Int64 // in thousandths
	bounds                 atomic.Int64
}

// A signal wakes one goroutine. Signals that arrive while it is awake count as one.
type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// segmentBytes returns how much live data a segment should have.
func (t *Tables) segmentBytes(live int64) int64 {
	return max(live/wantedSegments, t.disk.unit()/4, 64<<10)
}

// tableBytes returns the size at which a table ends.
func (t *Tables) tableBytes() int64 { return min(t.segmentBytes(0), maxTableBytes) }

// spanPolicy makes a compaction end its tables at the boundaries.
func (t *Tables) spanPolicy(first []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	b := *t.compactor.boundaries.Load()
	return pebble.SpanPolicy{}, b.span(b.index(first)).to, nil
}

func (t *Tables) situation() situation {
	t.applier.mu.Lock()
	defer t.applier.mu.Unlock()
	d := &t.disk
	free := d.uncommitted()
	if t.applier.stuck { // the flush waits for the space that compactions free
		free += d.measured.Load().unflushed
	}
	return situation{unit: d.unit(), buffer: int64(t.applier.capacity), idle: t.compactor.idle.Load(),
		headroom: t.headroom(), room: t.roomForTables(free)}
}

// survey adjusts the boundaries, examines the tables and publishes the result. The caller holds live.mu.
func (t *Tables) survey() *survey {
	c := &t.compactor
	levels, _ := t.db.SSTables() // only options can make it fail
	b := *c.boundaries.Load()
	if t.live.known {
		b = b.rebalanced(&t.live, t.segmentBytes(weightOf(t.live.samples)))
		c.boundaries.Store(&b)
	}
	s, now := newSurvey(levels, math.MaxUint64, b, &t.live), t.situation()
	overdue := s.garbage() - now.allowance(s)
	if c.peak = max(c.peak, s.live); overdue <= 0 {
		c.peak = s.live
	}
	c.live.Store(s.live)
	c.bounds.Store(s.bounds)
	c.garbage.Store(s.garbage())
	c.overdue.Store(max(overdue, 0))
	c.lag.Store(int64(1000 * now.lag(s, c.peak)))
	t.pebbleMetrics.Store(t.db.Metrics())
	return s
}

// compactLoop is the compactor.
func (t *Tables) compactLoop() {
	c := &t.compactor
	for {
		select {
		case <-t.stop:
			return
		case <-c.examine:
			t.flushDeletions()
			continue
		case <-c.wake:
		}
		for !t.stopping() && t.compactNext() {
		}
		c.busy.Store(false)
		t.applier.broadcast()
	}
}

// compactNext compacts a segment if one is due, and reports whether it has.
func (t *Tables) compactNext() bool {
	t.flushDeletions()
	t.measureDisk()
	t.trimManifests()
	s, g := t.nextSegment()
	if g != nil && g.gain > 4*g.cost+t.disk.unit() {
		// After a large range delete, Pebble drops the covered tables without reading them, unless they are being compacted.
		t.awaitPebble(func(m *pebble.Metrics) bool {
			return m.Table.PendingStatsCollectionCount == 0 && m.Compact.NumInProgress == 0
		})
		s, g = t.nextSegment()
	}
	if g == nil {
		return false
	}
	t.compactor.busy.Store(true)
	t.applier.broadcast()
	t.live.mu.Lock()
	flushes, estimate := t.compactions.flushed.Load(), weightOf(t.live.within(g.from, g.to))
	t.live.mu.Unlock()
	t.compactor.spare.Store(t.situation().spareFor(g))
	// Pebble takes every table that overlaps the range. Its end is inclusive, so it must lie before the next segment.
	err := t.db.Compact(context.Background(), g.from, append(g.last[:len(g.last):len(g.last)], 0), false)
	t.compactor.spare.Store(0)
	if err == nil && flushes == s.flushes && flushes == t.compactions.began.Load() {
		t.calibrate(g, s, estimate)
	}
	t.awaitPebble(func(m *pebble.Metrics) bool { return m.Table.ObsoleteSize == 0 })
	t.compactions.written.Store(0)
	if errors.Is(err, syscall.ENOSPC) { // writes or another program have taken the space; other errors end the process
		t.measureDisk() // its tables are gone, so deletions fit again
		t.compactor.busy.Store(false)
		t.applier.broadcast()
		t.pause(time.Second)
	}
	return true
}

func (t *Tables) nextSegment() (*survey, *segment) {
	t.live.mu.Lock()
	defer t.live.mu.Unlock()
	s := t.survey()
	if s.flushes = t.compactions.flushed.Load(); t.compactions.isResting() {
		return s, nil
	}
	now := t.situation()
	if at := t.compactor.forcedAt.Load(); at > 0 && s.flushes >= at {
		now.forced = t.compactor.forcedAt.CompareAndSwap(at, 0)
	}
	return s, now.choose(s)
}

// CompactSoon starts a flush and then the compaction of one segment, although neither is due. Any goroutine may call it.
func (t *Tables) CompactSoon() {
	t.compactor.forcedAt.Store(t.compactions.flushed.Load() + 1)
	t.applySoon()
}

// calibrate corrects the sample of a segment whose compaction has shown its real live size.
func (t *Tables) calibrate(g *segment, before *survey, estimate int64) {
	t.live.mu.Lock()
	defer t.live.mu.Unlock()
	var b boundaries
	for _, key := range [][]byte{g.from, g.to} {
		if key != nil {
			b = append(b, key)
		}
	}
	levels, _ := t.db.SSTables()
	after := newSurvey(levels, before.newest, b, &t.live).segments[b.index(g.from)]
	if after.last == nil {
		t.live.calibrate(g.from, g.to, before.flushes, estimate, after.bytes)
	}
}

// awaitPebble waits up to a second for Pebble's background work.
func (t *Tables) awaitPebble(done func(*pebble.Metrics) bool) {
	for range 200 {
		if done(t.db.Metrics()) || !t.pause(5*time.Millisecond) {
			return
		}
	}
}

// flushDeletions starts a flush if the write buffer would free much space. Without further writes it would never fill up.
func (t *Tables) flushDeletions() {
	if !t.applier.unexamined.Swap(false) {
		return
	}
	enough := max(t.disk.unit()/4, t.compactor.live.Load()/16)
	if t.headroom() <= 0 {
		enough = t.disk.unit() / 64
	}
	if t.shrinkage() >= enough {
		t.applySoon()
	}
}

// pressure returns from 0 to 1 how much writers must be slowed down for flushes and compactions to keep up. Any goroutine may call it.
func (t *Tables) pressure() float64 {
	c, a := &t.compactor, &t.applier
	// The last third of the backlog is filled ever more slowly, so that a flush ends before commits must stop for it.
	backlog := min(max(3*float64(a.waiting.Load())/float64(a.maxBacklog)-2, 0), 0.95)
	if !c.busy.Load() {
		return backlog
	}
	// Up to a lag of a half, compactions only rest less. A disk whose garbage would soon have writes refused counts too.
	behind := float64(c.lag.Load())/500 - 1
	tight := 1 - float64(t.headroom())/float64(min(4*t.disk.unit(), c.garbage.Load()+1))
	return min(max(behind, tight, backlog), 1)
}

// urgency is compactions.urgency.
func (t *Tables) urgency() float64 {
	c := &t.compactor
	if c.idle.Load() && !c.trickle.Load() || t.headroom() < 8*t.disk.unit() {
		return 1
	}
	return min(float64(c.lag.Load())/500, 1)
}

// Throttles reports whether Apply slows its caller down because flushes or compactions are behind. Any goroutine may call it.
func (t *Tables) Throttles() bool { return t.pressure() > 0 }

// throttle delays a commit of n bytes: not at all without pressure, to 100 MB/s at a pressure of a half, and to 1 MB/s at most. It runs
// on the goroutine that commits.
func (t *Tables) throttle(n int) {
	const step = 64 << 10 // bytes after which the pressure is read again
	c := &t.compactor
	for ; n > 0; n -= step {
		p := min(t.pressure(), 0.99)
		if p == 0 {
			return
		}
		if c.debt += time.Duration(10 * float64(min(n, step)) * p / (1 - p)); c.debt >= time.Millisecond {
			t.counters.throttled.Add(int64(c.debt))
			if !t.pause(c.debt) {
				return
			}
			c.debt = 0
		}
	}
}

// atBound reports whether the next flush must wait for the compactor.
func (t *Tables) atBound() bool { return t.compactor.busy.Load() && t.compactor.lag.Load() >= 1000 }

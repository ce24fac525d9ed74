package persistence

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// The pace of compactions. None runs before the store is loaded, because the load needs the CPU. Afterwards a compaction sleeps
// most of the time, in short pauses, so that the event loop finds a free CPU. It sleeps less the further compactions are behind.

// compactions implements pebble.CompactionScheduler. Pebble calls it with its own lock held, except for Unregister and Done, so it
// must call Pebble without holding mu.
type compactions struct {
	mu      sync.Mutex
	db      pebble.DBForCompaction
	running int
	resting bool // the store is not loaded yet
	ended   bool
	turn    sync.Mutex // held by offer

	flushed atomic.Int64 // write buffers that were written to tables
	began   atomic.Int64 // the value of flushed when the newest compaction began
	written atomic.Int64 // bytes that the running compaction has written

	urgency func() float64 // from 0, where compactions rest most, to 1, where they never do
	marking func() bool    // gcphase.Marking
	hurry   chan struct{}  // closed when the store ends
}

const (
	compactionStep  = time.Millisecond // of work between two pauses
	compactionRests = 3                // a pause is at most so many times as long as the work
	longestRest     = 20 * time.Millisecond
)

// compaction is the handle of a running compaction.
type compaction struct {
	*compactions
	rested time.Time // until when
}

var (
	_ pebble.CompactionScheduler   = (*compactions)(nil)
	_ pebble.CompactionGrantHandle = (*compaction)(nil)
)

// Register is called once, when the database has been opened.
func (c *compactions) Register(_ int, db pebble.DBForCompaction) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.db = db
}

// Unregister returns when Pebble is not and will not be called any more.
func (c *compactions) Unregister() {
	c.mu.Lock()
	c.ended = true
	c.mu.Unlock()
	c.turn.Lock()
	defer c.turn.Unlock()
}

// TrySchedule tells whether a compaction may begin now.
func (c *compactions) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	if !c.begin() {
		return false, nil
	}
	return true, c.next()
}

// next returns the handle of a compaction that begins.
func (c *compactions) next() *compaction {
	c.began.Store(c.flushed.Load())
	return &compaction{compactions: c, rested: time.Now()}
}

func (c *compactions) begin() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.db == nil || c.ended || c.resting || c.running >= c.db.GetAllowedWithoutPermission() {
		return false
	}
	c.running++
	return true
}

func (c *compactions) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running--
}

// Done is called when a compaction has ended.
func (c *compactions) Done() {
	c.end()
	c.offer()
}

// UpdateGetAllowedWithoutPermission is called when more compactions may be allowed than before.
func (c *compactions) UpdateGetAllowedWithoutPermission() { go c.offer() }

// offer lets Pebble start the compactions that wait.
func (c *compactions) offer() {
	c.turn.Lock()
	defer c.turn.Unlock()
	for c.begin() {
		if waiting, _ := c.db.GetWaitingCompaction(); !waiting || !c.db.Schedule(c.next()) {
			c.end()
			return
		}
	}
}

func (c *compactions) isResting() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.resting
}

// wake allows compactions, once the store is loaded.
func (c *compactions) wake() {
	c.mu.Lock()
	was := c.resting
	c.resting = false
	c.mu.Unlock()
	if was {
		c.offer()
	}
}

// CumulativeStats is called periodically by the goroutine that compacts, which makes it the place to sleep.
func (c *compaction) CumulativeStats(stats pebble.CompactionGrantHandleStats) {
	c.written.Store(int64(stats.CumWriteBytes))
	worked := time.Since(c.rested)
	if worked < compactionStep {
		return
	}
	rest := worked * compactionRests
	if c.marking != nil && c.marking() { // see markRest
		rest = max(rest, longestRest)
	}
	if rest = min(time.Duration(float64(rest)*(1-c.urgency())), longestRest); rest > 0 {
		select {
		case <-c.hurry:
		case <-time.After(rest):
		}
	}
	c.rested = time.Now()
}

// Started and MeasureCPU report what the store does not use.
func (c *compaction) Started()                                  {}
func (c *compaction) MeasureCPU(pebble.CompactionGoroutineKind) {}

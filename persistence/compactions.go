package persistence

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// When Pebble compacts, and how fast. It does not while the store is being loaded: a store that was closed with much to compact would
// otherwise start with that, and the load has half of the processors.
//
// A compaction merges hundreds of megabytes, and nobody waits for it. So it rests most of the time, in short pauses, and others find a
// processor free. The more tables have come since it began, the less it rests: it must end before there are too many.

// compactions is Pebble's scheduler. Pebble calls it with its own lock held, but for Unregister and Done; it calls Pebble without mu.
type compactions struct {
	mu      sync.Mutex
	db      pebble.DBForCompaction
	running int
	resting bool // a load is to come, or under way
	ended   bool
	turn    sync.Mutex // held while Pebble is offered to compact

	flushed atomic.Int64  // write buffers that were written to tables
	hurry   chan struct{} // closed when the store ends
	lowDisk *atomic.Bool  // compactions may make room
}

const (
	compactionStep  = time.Millisecond // of work, after which it rests
	compactionRests = 3                // times as long
	longestRest     = 20 * time.Millisecond
)

// compaction is one that is under way.
type compaction struct {
	*compactions
	began  int64     // how many flushes there had been then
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
	return &compaction{compactions: c, began: c.flushed.Load(), rested: time.Now()}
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

// offer has Pebble begin the compactions that wait.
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

// wake ends the rest.
func (c *compactions) wake() {
	c.mu.Lock()
	was := c.resting
	c.resting = false
	c.mu.Unlock()
	if was {
		c.offer()
	}
}

// CumulativeStats is called again and again by the goroutine that compacts.
func (c *compaction) CumulativeStats(pebble.CompactionGrantHandleStats) {
	worked := time.Since(c.rested)
	if worked < compactionStep || c.lowDisk.Load() {
		return
	}
	left := maxTables - (c.flushed.Load() - c.began)
	if rest := min(worked*compactionRests*time.Duration(left)/maxTables, longestRest); rest > 0 {
		select {
		case <-c.hurry:
		case <-time.After(rest):
		}
	}
	c.rested = time.Now()
}

// Started and MeasureCPU tell what nobody here asks.
func (c *compaction) Started()                                  {}
func (c *compaction) MeasureCPU(pebble.CompactionGoroutineKind) {}

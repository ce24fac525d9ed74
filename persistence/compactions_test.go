package persistence

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A compaction rests most of the time, less when it is urgent, and not at all when the store ends.
func TestCompactionsRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const work = 2 * time.Millisecond
		var urgency float64
		all := &compactions{hurry: make(chan struct{}), urgency: func() float64 { return urgency }}
		c := all.next()
		rest := func() time.Duration {
			<-time.After(work)
			began := time.Now()
			c.CumulativeStats(pebble.CompactionGrantHandleStats{})
			return time.Since(began)
		}
		if got := rest(); got != compactionRests*work {
			t.Errorf("it rests for %v", got)
		}
		urgency = 0.5
		if got := rest(); got != compactionRests*work/2 {
			t.Errorf("it rests for %v when there is much to do", got)
		}
		all.marking = func() bool { return true }
		if got := rest(); got != longestRest/2 {
			t.Errorf("it rests for %v while the collector marks", got)
		}
		urgency = 1
		if got := rest(); got != 0 {
			t.Errorf("it rests for %v when there is too much to do", got)
		}
		c, urgency = all.next(), 0
		close(all.hurry)
		if got := rest(); got != 0 {
			t.Errorf("it rests for %v when the store ends", got)
		}
	})
}

// A thousand small writes a second count as idle for the garbage that a store may keep. Their clients still need the CPU.
func TestCompactionsRestUnderLightWrites(t *testing.T) {
	o := spaceOptions(t, vfs.NewMem())
	o.SyncEvery = -1
	c := newChurn(t, o, 1)
	defer mustClose(t, c.s)
	c.s.compactor.idle.Store(true)
	for trickle, want := range map[bool]float64{true: 0, false: 1} {
		c.s.compactor.trickle.Store(trickle)
		if got := c.s.urgency(); got != want {
			t.Errorf("urgency with light writes %v = %v, want %v", trickle, got, want)
		}
	}
}

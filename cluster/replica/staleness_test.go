package replica

import (
	"testing"
	"time"
)

func TestReloadedKeyspaceResumesWithoutALeader(t *testing.T) {
	c := &core{commit: 10, now: int64(time.Minute), staleness: staleness{synced: true, asOf: int64(time.Second)}}
	c.resetStaleness() // the old server closes,
	c.resetStaleness() // and the next one attaches
	c.setHasKeyspace(true)
	for _, loaded := range []uint64{9, 10} {
		c.setLastApplied(loaded)
		if c.settleProbes(); c.staleness.synced != (loaded == 10) {
			t.Errorf("a keyspace at entry %d of 10: synced = %v", loaded, c.staleness.synced)
		}
	}
	if stale := c.stale(); stale < 58*time.Second {
		t.Errorf("the keyspace counts as %v old, want the age of the previous one", stale)
	}
}

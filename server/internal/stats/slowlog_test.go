package stats

import (
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
)

func TestFullSlowLogRarelyMovesItsEntries(t *testing.T) {
	maxLen := 1000
	l := SlowLog{Config: &config.Table{}, Clock: &clock.Clock{}, maxLen: &maxLen}
	moves := 0
	for i := range 3 * maxLen {
		if i < maxLen {
			l.Add(&command.Ctx{}, 1, "", "")
			continue
		}
		second := &l.entries[1]
		if l.Add(&command.Ctx{}, 1, "", ""); second != &l.entries[0] {
			moves++
		}
	}
	if moves > 20 || len(l.entries) != maxLen || l.entries[0].id != int64(2*maxLen) {
		t.Errorf("%d moves leave %d entries from id %d, want at most 20 moves and the newest 1,000", moves, len(l.entries), l.entries[0].id)
	}
}

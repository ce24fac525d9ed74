package persistence

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// numberTap needs every commit. It records the number at which it begins, and those of the commits with rows.
type numberTap struct{ numbers []uint64 }

func (n *numberTap) Begin(at Position, _ uint64) { n.numbers = []uint64{at.Number} }
func (n *numberTap) Needed() uint64              { return 0 }

func (n *numberTap) Add(number uint64, rows []byte) {
	if HasRows(rows) {
		n.numbers = append(n.numbers, number)
	}
}

// Under everysec, the tables can get a commit before the WAL is synced.
func TestTapGetsFlushedCommitsAfterAPowerFailure(t *testing.T) {
	fs, before, after := crashfs.New(), new(numberTap), new(numberTap)
	o := testOptions(t, fs)
	o.Policy, o.Tap = EverySec, before
	s, ks := mustOpen(t, o), enginetest.New(1)
	for i := range int64(5) {
		ks.BeginTurn(i + 1)
		ks.Begin(false)
		ks.DB(0).SetInt([]byte("k"), i, engine.NoTTL)
		ks.End()
		waitDurable(s, commitTurn(s, ks))
	}
	if !s.Persist(s.wal.Newest()) {
		t.Fatal("the commits were not flushed")
	}
	o.FS, o.Tap = fs.CrashClone(vfs.CrashCloneCfg{}), after
	mustClose(t, s)
	mustClose(t, mustOpen(t, o))
	if want := before.numbers[1:]; !slices.Equal(after.numbers, want) {
		t.Errorf("after the start the tap has %v, want %v", after.numbers, want)
	}
}

func TestWALKeepsNothingForTheTapOnANearlyFullDisk(t *testing.T) {
	o := testOptions(t, crashfs.New())
	o.Tap = new(numberTap)
	s := mustOpen(t, o)
	defer mustClose(t, s)
	if got := s.tapNeeds(); got != 0 {
		t.Errorf("with free space, the WAL keeps the commits from %d on, want 0", got)
	}
	s.disk.measured.Store(&measurement{free: s.reserve() + s.opts.LogBytes})
	if got := s.tapNeeds(); got <= s.wal.Newest() {
		t.Errorf("just above the reserve, the WAL keeps the commits from %d on, want none", got)
	}
}

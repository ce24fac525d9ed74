package engine

import "testing"

// Only a unit that shows its microsecond, or may still do so, makes the next one begin later.
func TestUnitsTakeInstants(t *testing.T) {
	ks := New(Options{Random: func() uint64 { return 0 }})
	ks.NextInstant = func() { ks.BeginTurn(ks.NowMicros() + 1) }
	ks.BeginTurn(1000)
	unit := func(what string, read func() int64, want int64) {
		t.Helper()
		ks.Begin(true)
		if got := read(); got != want {
			t.Errorf("time %s = %d, want %d", what, got, want)
		}
		ks.Rollback()
	}
	unit("in ms", ks.ShowMillis, 1)
	unit("of the first reader", ks.ShowTime, 1000)
	unit("after a reader", ks.NowMicros, 1001)
	unit("after a suspension", func() int64 {
		ks.TrackReads()
		a, _ := ks.Suspend(false)
		unit("during a suspension", ks.ShowTime, 1002)
		ks.Resume(a)
		return ks.ShowTime()
	}, 1001)
	unit("after a resumed reader", ks.ShowTime, 1003)
}

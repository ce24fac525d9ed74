package handoff

import (
	"testing"
	"testing/synctest"
	"time"
)

// A job goes on when a write stalls, and stays where it is when each write is short.
func TestJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		taken := 0
		var j Job
		j.Init(func() { taken++ })
		for range 10 {
			w := j.Begin()
			<-time.After(Patience - 1)
			if !j.End(w) {
				t.Fatal("a short write has lost the job")
			}
		}
		w := j.Begin()
		<-time.After(2*Patience + 1)
		synctest.Wait()
		if next := j.Begin(); taken != 1 || j.End(w) || !j.End(next) {
			t.Errorf("%d goroutines have taken over from a stalled write, want 1", taken)
		}
		<-time.After(time.Hour)
		synctest.Wait()
		if taken != 1 || j.watching {
			t.Error("the job changes goroutines without a write")
		}
	})
}

package handoff

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// A job goes on when a write stalls, and stays where it is when each write is short.
func TestJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		taken := 0
		var j Job
		j.Init(func() { taken++ })
		j.alarm = newTimerAlarm(j.check) // the kernel's would not follow the fake clock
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
		if taken != 1 {
			t.Error("the job changes goroutines without a write")
		}
	})
}

func TestStalledWriteOnTheRealClock(t *testing.T) {
	taken := make(chan struct{}, 2)
	var j Job
	j.Init(func() { taken <- struct{}{} })
	defer j.Close()
	for range 2 {
		began, w := time.Now(), j.Begin()
		select {
		case <-taken:
		case <-time.After(testwait.Timeout):
			t.Fatal("no goroutine has taken over")
		}
		if took := time.Since(began); j.End(w) || took < Patience {
			t.Errorf("after %v the writer still has the job, or has lost it too early", took)
		}
	}
}

// Each ring wakes a thread, so writes that end in time must cause almost none.
func TestQuickWritesDoNotRing(t *testing.T) {
	for _, interval := range []time.Duration{time.Millisecond, 50 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			rings := 0
			var j Job
			j.Init(func() { t.Error("a quick write has lost the job") })
			j.alarm = newTimerAlarm(func() { rings++; j.check() })
			for range 1000 {
				<-time.After(interval)
				j.End(j.Begin())
			}
			synctest.Wait()
			if rings > 0 {
				t.Errorf("a write every %v: the alarm has rung %d times", interval, rings)
			}
		})
	}
}

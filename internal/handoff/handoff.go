// Package handoff lets the goroutine that runs a job, such as the event loop, write to the disk itself. If a write stalls, a new
// goroutine takes the job over.
package handoff

import (
	"sync"
	"time"
)

// Patience is how long a write may take. The job changes goroutines within twice that time.
const Patience = 5 * time.Millisecond

// An alarm calls a function on a new goroutine, once, at the time that was set last. A call that was already due may still follow a
// change.
type alarm interface {
	set(after time.Duration) // 0 cancels it
	close()
}

// Job is work that one goroutine at a time runs. The mutex makes sure that the next one sees all that the last one has done.
//
// The alarm is a watchdog: writes keep postponing it, so it wakes no thread while they end in time.
type Job struct {
	takeOver func() // continues the job from the end of a write
	start    time.Time

	mu       sync.Mutex
	alarm    alarm         // nil before the first write
	writes   uint64        // so many have begun
	writing  uint64        // the one in flight, 0 for none
	began    time.Duration // of the newest write, since start
	rings    time.Duration // when the alarm is due, since start
	isolated bool          // the newest write began long after the one before
}

// Init names the function that continues the job after a write has stalled. It is called on a goroutine of its own.
func (j *Job) Init(takeOver func()) { j.takeOver, j.start = takeOver, time.Now() }

// Close releases the job's timer. No write may begin afterwards.
func (j *Job) Close() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.alarm != nil {
		j.alarm.close()
	}
	j.alarm = nil
}

// Begin says that the calling goroutine begins to write. It may lose the job from here on.
func (j *Job) Begin() (write uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.alarm == nil {
		j.alarm = newAlarm(j.check)
	}
	now := time.Since(j.start)
	j.writes++
	j.writing, j.began, j.isolated = j.writes, now, now-j.began > 2*Patience
	if j.rings-now < Patience {
		j.setAlarm(now, 2*Patience)
	}
	return j.writing
}

// End says that a write has ended, and reports whether the calling goroutine still has the job.
func (j *Job) End(write uint64) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.writing != write {
		return false
	}
	j.writing = 0
	if j.isolated { // probably no further write will postpone the alarm
		j.setAlarm(0, 0)
	}
	return true
}

func (j *Job) setAlarm(now, after time.Duration) {
	j.rings = now + after
	if j.alarm != nil {
		j.alarm.set(after)
	}
}

// check runs when the alarm rings. Its goroutine takes the job over if a write has stalled.
func (j *Job) check() {
	j.mu.Lock()
	stalled := j.writing != 0 && time.Since(j.start)-j.began >= Patience
	if stalled {
		j.writing = 0
	}
	j.mu.Unlock()
	if stalled {
		j.takeOver()
	}
}

// A timerAlarm is portable. Go wakes a thread at each time that was set, even if the alarm has been postponed since.
type timerAlarm struct{ *time.Timer }

func newTimerAlarm(ring func()) alarm {
	a := timerAlarm{time.AfterFunc(time.Hour, ring)}
	a.Stop()
	return a
}

func (a timerAlarm) set(after time.Duration) {
	if after == 0 {
		a.Stop()
		return
	}
	a.Reset(after)
}

func (a timerAlarm) close() { a.Stop() }

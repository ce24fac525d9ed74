// Package handoff lets one goroutine do a job and write to the disk in between. While the disk stalls, another one goes on with the job.
package handoff

import (
	"sync"
	"time"
)

// Patience is how long a write may take. The job changes goroutines within twice that time.
const Patience = 5 * time.Millisecond

// Job is what one goroutine at a time does. The mutex makes sure that the next one sees all that the last one has done.
type Job struct {
	takeOver func() // goes on with the job, from the end of a write on

	mu       sync.Mutex
	writes   uint64      // so many have begun
	writing  uint64      // the one under way, 0 for none
	seen     uint64      // what writing was at the last look
	watching bool        // timer is set
	timer    *time.Timer // looks at writing, every Patience
}

// Init names the function that goes on with the job after a write that has not ended. It is called on a goroutine of its own.
func (j *Job) Init(takeOver func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.takeOver, j.watching = takeOver, true
	j.timer = time.AfterFunc(Patience, j.look)
}

// Begin says that the calling goroutine begins to write. It may lose the job from here on.
func (j *Job) Begin() (write uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.writes++
	j.writing = j.writes
	if !j.watching {
		j.watching, j.seen = true, j.writing
		j.timer.Reset(Patience)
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
	return true
}

// look runs on a goroutine of the timer. That goroutine takes the job over if the same write was under way at the last look. If none
// is under way, the timer rests until the next one.
func (j *Job) look() {
	j.mu.Lock()
	stalled := j.writing != 0 && j.writing == j.seen
	if stalled {
		j.writing = 0
	}
	j.seen = j.writing
	j.watching = j.writing != 0
	if j.watching {
		j.timer.Reset(Patience)
	}
	j.mu.Unlock()
	if stalled {
		j.takeOver()
	}
}

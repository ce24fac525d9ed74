package trigger

// The memory of dead letters. They are dropped only beyond a limit that the operator has set.

import "github.com/evald/evald/engine"

// CheckLetters announces that the dead letters may exceed their limit.
func (d *Dispatcher) CheckLetters() { d.untrimmed = true }

// LettersUnchecked reports whether TrimLetters may have work.
func (d *Dispatcher) LettersUnchecked() bool { return d.untrimmed }

// LetterMemory returns the bytes of all dead letters.
func (d *Dispatcher) LetterMemory() (n int64) {
	for _, q := range d.ks.Queues() {
		if q.Class == letterClass {
			n += q.Memory()
		}
	}
	return n
}

// EvictionLetterMemory returns the bytes of the dead letters of the triggers that an eviction can fire.
func (d *Dispatcher) EvictionLetterMemory() (n int64) {
	for _, q := range d.ks.Queues() {
		if b := d.byName[q.Name]; q.Class == letterClass && b != nil && b.Kind == Trigger && !b.paused && !b.Ignores[Evict] {
			n += q.Memory()
		}
	}
	return n
}

// excess returns the queue that must drop its oldest letter, or nil. Memory is taken from the largest queue, so that a
// flood of failures does not push out the few letters of another registration.
func (d *Dispatcher) excess() *engine.Queue {
	var largest *engine.Queue
	for _, q := range d.ks.Queues() {
		switch {
		case q.Class != letterClass || q.Len() == 0 || q.Next() == engine.Never: // Never: their slots are moving
		case largest == nil || q.Memory() > largest.Memory():
			largest = q
		}
	}
	if largest == nil || d.LetterMemory() <= d.host.MaxLetterMemory() {
		return nil
	}
	return largest
}

// TrimLetters drops the dead letters beyond the limit, in a unit of its own. Only a leader that may write calls it.
func (d *Dispatcher) TrimLetters() {
	if d.trimFailed && d.ks.HasSuspended() { // the preempted unit has the letters, and each attempt may undo thousands
		return
	}
	d.untrimmed, d.trimFailed = false, false
	if d.excess() == nil {
		return
	}
	dropped := map[string]int64{}
	done := d.host.Unit(func() {
		for q := d.excess(); q != nil; q = d.excess() {
			if key := q.At(0).Key; !q.Park(key) && q.Delete(key) {
				dropped[q.Name]++
			}
		}
	})
	if !done {
		d.untrimmed, d.trimFailed = true, true
		return
	}
	for name, n := range dropped {
		d.dropped[name] += n
	}
}

// Info returns names and values for INFO.
func (d *Dispatcher) Info() []any {
	var count, dropped int64
	for _, q := range d.ks.Queues() {
		if q.Class == letterClass {
			count += int64(q.Len())
		}
	}
	for _, n := range d.dropped {
		dropped += n
	}
	return []any{"dead_letters", count, "dead_letters_bytes", d.LetterMemory(), "dead_letters_dropped", dropped}
}

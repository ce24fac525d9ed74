package engine

// The deadline of a module value is a reserved entry of a map, and a value with one is always an object. The queue of deadlines names
// objects and not keys, so RENAME, MOVE and SWAPDB need not change it. It is not stored, and neither are retries.
//
// An object's time in the queue is later than its deadline after a failure. It is earlier after the deadline has moved to a later time,
// which is frequent and so leaves the queue alone.

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/evald/evald/engine/reserved"
)

// The delay after a failed wake-up doubles between these limits, in ms.
const (
	firstWakeRetry = 100
	lastWakeRetry  = 60_000
)

// postponeWake is the delay after a conflict, in ms.
const postponeWake = 10

type deadlineQueue struct {
	heap     timeHeap[*moduleObject] // by moduleObject.due
	failures map[uint32]int          // by slot: wake-ups that have failed in a row
	parked   map[uint32]struct{}     // objects whose keys were idle when they were due: see slotindex.go
}

func (o *moduleObject) index() int     { return int(o.queued) }
func (o *moduleObject) setIndex(i int) { o.queued = uint32(i) }

// schedule moves an attached object in the queue. 0 removes it.
func (q *deadlineQueue) schedule(o *moduleObject, due int64) {
	switch {
	case o.due != 0 && due != 0:
		q.heap.change(o.index(), o, due)
	case o.due != 0:
		q.heap.take(o.index())
	case due != 0:
		q.heap.put(o, due)
	}
	if o.due == Never {
		delete(q.parked, o.slot)
	}
	if due == 0 {
		delete(q.failures, o.slot)
	}
	o.due = due
}

func (o *moduleObject) setDeadline(at int64) {
	o.deadline = at
	if o.table == nil {
		return
	}
	q := &o.table.deadlines
	if o.due == 0 || at < o.due {
		q.schedule(o, at)
	}
	delete(q.failures, o.slot)
}

// resetDue makes a postponed object due at its deadline again.
func (t *objectTable) resetDue(slot uint32) {
	o := t.at(slot).v.(*moduleObject)
	t.deadlines.schedule(o, o.deadline)
}

func (t *objectTable) unparkDeadlines() {
	for slot := range t.deadlines.parked {
		t.resetDue(slot)
	}
}

// Deadline returns when the value wants to be woken, in Unix ms, or 0.
func (m *ModuleValue) Deadline() int64 {
	if m.o == nil {
		return 0
	}
	if m.o.reverted != nil {
		stored, _ := m.Map(reserved.Map).Get([]byte(reserved.DeadlineKey))
		return reserved.Deadline(stored)
	}
	return m.o.deadline
}

// SetDeadline replaces the deadline by one up to 2^53. 0 removes it.
func (m *ModuleValue) SetDeadline(at int64) {
	switch x := m.Map(reserved.Map); at {
	case m.Deadline():
	case 0:
		x.Delete([]byte(reserved.DeadlineKey))
	default:
		var value [8]byte
		binary.BigEndian.PutUint64(value[:], uint64(at))
		x.Set([]byte(reserved.DeadlineKey), value[:])
	}
}

// Deadlines returns how many values have a deadline, and how many of them wait for a retry.
func (ks *Keyspace) Deadlines() (all, failing int) {
	return ks.objects.deadlines.heap.items.Len(), len(ks.objects.deadlines.failures)
}

// NextWake returns when WakeNext has work, in Unix ms, or 0. That can be before the first deadline.
func (ks *Keyspace) NextWake() int64 {
	if due := ks.objects.deadlines.heap.next(); due != Never {
		return due
	}
	return 0
}

// A WakeResult says how a wake-up has ended.
type WakeResult uint8

// The results.
const (
	Woken         WakeResult = iota // the deadline was removed or replaced
	WakeFailed                      // the value is due again after a delay that grows
	WakePostponed                   // the unit had a Conflict, and the value is due again soon
)

// A Waker wakes a value in a unit of its own.
type Waker func(db *DB, key []byte, typeName string) WakeResult

// WakeNext passes the first value that is due, if there is one, to wake. No unit may be running. A value whose type has a later time in
// notBefore is only postponed.
func (ks *Keyspace) WakeNext(notBefore map[string]int64, wake Waker) {
	q := &ks.objects.deadlines
	if due := q.heap.next(); due == 0 || due > ks.now {
		return
	}
	o := q.heap.items.At(0).t
	i, slot := o.slot, ks.objects.at(o.slot)
	switch {
	case o.deadline > ks.now:
		q.schedule(o, o.deadline)
	case slot.gone: // a suspended unit has removed it
		q.schedule(o, ks.now+postponeWake)
	case !ks.Serves(slot.name):
		if q.parked == nil {
			q.parked = map[uint32]struct{}{}
		}
		q.schedule(o, Never)
		q.parked[i] = struct{}{}
	case notBefore[string(o.header.name())] > ks.now:
		q.schedule(o, notBefore[string(o.header.name())]+int64(min(q.failures[i], 1))) // values that have not failed go first
	default:
		ks.Wake(ModuleRef{i, slot.id}, wake)
	}
}

// Wake passes a value that PeekModule finds, and whose deadline has come, to wake. No unit may be running.
func (ks *Keyspace) Wake(ref ModuleRef, wake Waker) WakeResult {
	q := &ks.objects.deadlines
	db, m := ks.PeekModule(ref)
	key, failures, result := bytes.Clone(m.Key()), q.failures[ref.slot], WakePostponed
	if e := db.dict.Find(key); e != nil && !db.usedBySuspended(e) {
		result = wake(db, key, string(m.TypeName()))
		m = db.moduleAt(key, db.dict.Find(key)) // wake may have replaced the value
	}
	switch o := m.o; {
	case o == nil || o.deadline == 0:
	case result == Woken: // a new deadline in the past must not keep the value ahead of all others
		q.schedule(o, max(o.deadline, ks.now+1))
	case result == WakePostponed:
		q.schedule(o, ks.now+postponeWake)
	default:
		if q.failures == nil {
			q.failures = map[uint32]int{}
		}
		q.schedule(o, ks.now+min(int64(firstWakeRetry)<<min(failures, 16), lastWakeRetry))
		q.failures[o.slot] = failures + 1
	}
	return result
}

// WakeFails reports whether the last wake-up of a value has failed.
func (ks *Keyspace) WakeFails(ref ModuleRef) bool { return ks.objects.deadlines.failures[ref.slot] > 0 }

// CountAsExpiry makes the running unit's changes of a key so far look like the expiry of hash fields to triggers, which cannot refuse them.
func (db *DB) CountAsExpiry(key []byte) {
	ks, cause := db.ks, ByExpiry|lastOfCause
	for i := ks.turn.touches.Len() - 1; i >= ks.unit.first; i-- {
		if t := ks.turn.touches.At(i); t.kind <= touchModified && t.db == uint8(db.id) && bytes.Equal(ks.span(t.name), key) {
			t.cause, cause = cause, ByExpiry
		}
	}
}

// RetryWakes ends the delays after failed wake-ups.
func (ks *Keyspace) RetryWakes() {
	for slot := range ks.objects.deadlines.failures {
		ks.objects.resetDue(slot)
	}
	clear(ks.objects.deadlines.failures)
}

// check verifies that the queue has the objects with a deadline and no others, and the same for the list of conversions.
func (q *deadlineQueue) check(t *objectTable) error {
	n := 0
	for i := range t.slots.Len() {
		o, ok := t.slots.At(i).v.(*moduleObject)
		if !ok {
			continue
		}
		stored, _ := o.maps[reserved.Map].Get([]byte(reserved.DeadlineKey))
		queued := o.index() < q.heap.items.Len() && *q.heap.items.At(o.index()) == timeItem[*moduleObject]{o.due, o}
		if o.deadline != reserved.Deadline(stored) || queued != (o.deadline != 0) {
			return errors.New("the deadline of a module value differs from its place in the queue")
		}
		_, converting := o.maps[reserved.Map].Get([]byte(reserved.ConversionKey))
		if _, listed := t.converting.Get(binary.BigEndian.AppendUint32(nil, o.slot)); listed != converting || o.converting != converting {
			return errors.New("the conversion of a module value differs from the list of conversions")
		}
		if queued {
			n++
		}
	}
	if n != q.heap.items.Len() {
		return errors.New("the queue of deadlines has a value that is gone")
	}
	return nil
}

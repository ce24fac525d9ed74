package engine

// The deadline of a module value is a reserved entry of a map, and a value with one is always an object. The queue of deadlines names
// object slots, like the index of terms, so RENAME, MOVE and SWAPDB need not change it. It is not stored, and neither are retries.

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/evald/evald/engine/omap"
	"github.com/evald/evald/engine/reserved"
)

// The delay after a failed wake-up doubles between these limits, in ms.
const (
	firstWakeRetry = 100
	lastWakeRetry  = 60_000
)

type deadlineQueue struct {
	keys     omap.Map            // moduleObject.due u64, slot u32
	failures map[uint32]int      // by slot: wake-ups that have failed in a row
	parked   map[uint32]struct{} // objects whose keys were idle when they were due: see slotindex.go
}

func (o *moduleObject) queueKey() (key [12]byte) {
	binary.BigEndian.PutUint64(key[:], uint64(o.due))
	binary.BigEndian.PutUint32(key[8:], o.slot)
	return key
}

// schedule moves an attached object in the queue. 0 removes it.
func (q *deadlineQueue) schedule(o *moduleObject, due int64) {
	if key := o.queueKey(); o.due != 0 {
		q.keys.Delete(key[:])
		delete(q.parked, o.slot)
	}
	o.due = due
	if key := o.queueKey(); due != 0 {
		q.keys.Set(key[:], nil)
	} else {
		delete(q.failures, o.slot)
	}
}

func (q *deadlineQueue) first() (due int64, slot uint32) {
	q.keys.Walk(0, false, func(key, _ []byte) bool {
		due, slot = int64(binary.BigEndian.Uint64(key)), binary.BigEndian.Uint32(key[8:])
		return false
	})
	return due, slot
}

func (o *moduleObject) setDeadline(at int64) {
	o.deadline = at
	if o.table != nil {
		o.table.deadlines.schedule(o, at)
		delete(o.table.deadlines.failures, o.slot)
	}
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
	return ks.objects.deadlines.keys.Len(), len(ks.objects.deadlines.failures)
}

// NextWake returns when WakeNext has work, in Unix ms, or 0.
func (ks *Keyspace) NextWake() int64 {
	if due, _ := ks.objects.deadlines.first(); due != Never {
		return due
	}
	return 0
}

// WakeNext passes the first value that is due, if there is one, to wake. No unit may be running or suspended. wake runs one that removes
// or replaces the deadline, and reports whether that has succeeded. If not, the value is due again after a delay.
// A value whose type has a later time in notBefore is only postponed.
func (ks *Keyspace) WakeNext(notBefore map[string]int64, wake func(db *DB, key []byte, typeName string) bool) {
	q := &ks.objects.deadlines
	due, i := q.first()
	if due == 0 || due > ks.now {
		return
	}
	if q.failures == nil {
		q.failures, q.parked = map[uint32]int{}, map[uint32]struct{}{}
	}
	slot := ks.objects.at(i)
	o, failures := slot.v.(*moduleObject), q.failures[i]
	if !ks.Serves(slot.name) {
		q.schedule(o, Never)
		q.parked[i] = struct{}{}
		return
	}
	if at := notBefore[string(o.header.name())]; at > ks.now {
		q.schedule(o, at+int64(min(failures, 1))) // values that have not failed go first
		return
	}
	db, key := ks.byID[slot.owner], bytes.Clone(slot.name)
	ok := wake(db, key, string(o.header.name()))
	switch o = db.moduleAt(key, db.dict.Find(key)).o; { // wake may have replaced the value
	case o == nil || o.deadline == 0:
	case ok: // a new deadline in the past must not keep the value ahead of all others
		q.schedule(o, max(o.deadline, ks.now+1))
	default:
		q.schedule(o, ks.now+min(int64(firstWakeRetry)<<min(failures, 16), lastWakeRetry))
		q.failures[o.slot] = failures + 1
	}
}

// CountAsExpiry makes the changes of the running unit so far look like the expiry of hash fields to triggers, which cannot refuse them.
func (ks *Keyspace) CountAsExpiry() { ks.blame(ks.unit.first, ByExpiry) }

// RetryWakes ends the delays after failed wake-ups.
func (ks *Keyspace) RetryWakes() {
	for slot := range ks.objects.deadlines.failures {
		ks.objects.resetDue(slot)
	}
	clear(ks.objects.deadlines.failures)
}

// check verifies that the queue has the objects with a deadline, and no others.
func (q *deadlineQueue) check(t *objectTable) error {
	n := 0
	for i := range t.slots.Len() {
		o, ok := t.slots.At(i).v.(*moduleObject)
		if !ok {
			continue
		}
		stored, _ := o.maps[reserved.Map].Get([]byte(reserved.DeadlineKey))
		key := o.queueKey()
		_, queued := q.keys.Get(key[:])
		if o.deadline != reserved.Deadline(stored) || queued != (o.deadline != 0) || o.due < o.deadline {
			return errors.New("the deadline of a module value differs from its place in the queue")
		}
		if queued {
			n++
		}
	}
	if n != q.keys.Len() {
		return errors.New("the queue of deadlines has a value that is gone")
	}
	return nil
}

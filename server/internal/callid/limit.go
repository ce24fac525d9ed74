package callid

// Which ids are admitted, and their expiry. No record goes early to make room: at the limit, new ids are refused.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/fair"
)

// minSessionRoom is for about 1,000 sessions.
const minSessionRoom = 256 << 10

// admit makes sure that one more record can be stored. replaces says that it takes the place of another.
//
// A session takes little and gives it back, so it may exceed the limit by a quarter, and can drain a full disk. Otherwise a burst of
// other ids would stop every lock, limiter and cache of the client packages.
func (t *Table) admit(s session, user string, limit int64, diskFull, replaces, addsData bool) error {
	inSession := s.number > 0
	switch {
	case t.KS.Linked() || t.KS.Following:
		return errState
	case limit == 0:
		return errOff
	case diskFull && !inSession:
		return errDisk
	case inSession:
		limit += max(limit/4, minSessionRoom)
	}
	// Beyond that, a call can replace a record, which may grow, and a session can finish work: settle a hold or release a lock.
	if (replaces || inSession && !addsData) && t.queue().Users().Held(user) < 2*limit || t.hasRoom(user, limit) {
		return nil
	}
	return errFull
}

// hasRoom reports whether a user may add a record.
//
// At the limit, the user who holds the most is refused, and the others borrow beyond it. Each borrows only while it holds less than
// remains of twice the limit, so several busy users still leave room for a quiet one.
func (t *Table) hasRoom(user string, limit int64) bool {
	q := t.queue()
	if q.Memory() >= limit {
		t.Drop()
	}
	if q.Memory() < limit {
		return true
	}
	most := q.Users().Yielding(user, 0)
	if most == nil {
		return false
	}
	excess := q.Memory() - max(limit, most.Items.Memory()) // one user holds more than the limit after that was lowered
	return q.Users().Held(user)+excess < limit
}

// due returns the records of a user whose oldest has expired, or nil. One call looks at a bounded number of users.
func (t *Table) due(now int64) *engine.Queue {
	ttl, _ := t.Limits()
	all := t.queue().Users().All()
	for range min(len(all), scannedUsers) {
		t.scanned %= len(all)
		if q := all[t.scanned].Items; q.Len() > 0 && now-q.Next() >= ttl {
			return q
		}
		t.scanned++
	}
	return nil
}

// Due reports whether Drop has work at the time now, in Unix ms.
func (t *Table) Due(now int64) bool {
	return len(t.KS.Queues()) > 0 && t.due(now) != nil // the loop has less to do while no queue exists
}

// Drop deletes a batch of expired records in the running unit. Those of one millisecond go together, so that they can be prefetched.
func (t *Table) Drop() {
	for n := 0; n < dropBatch; {
		q := t.due(t.KS.Now())
		if q == nil {
			return
		}
		for _, key := range t.oldest[:q.Earliest(&t.oldest)] {
			n++
			if !q.Park(key) {
				q.Delete(key)
			}
		}
	}
}

// Top returns the bytes of the n users who hold the most.
func (t *Table) Top(n int) []fair.Holding {
	if len(t.KS.Queues()) == 0 {
		return nil
	}
	return t.queue().Users().Top(n)
}

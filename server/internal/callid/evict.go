package callid

// Which records go, and when. At the limit only the user who holds the most loses records early.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/fair"
)

// hasRoom reports whether a user may add a record, after evicting what it can.
//
// The largest share may be too young to evict. The other users then borrow beyond the limit until it is old enough. Each borrows only while
// it holds less than remains of twice the limit, so several busy users still leave room for a quiet one.
func (t *Table) hasRoom(user string, limit int64) bool {
	q := t.queue()
	if q.Memory() >= limit {
		t.dropFrom(t.evictable)
	}
	excess := q.Memory() - limit
	if excess < 0 {
		return true
	}
	if t.evictable(t.KS.Now()) != nil { // the limit was lowered, and eviction has not caught up yet
		excess = 0
	}
	return q.Users().Yielding(user, 0) != nil && q.Users().Held(user)+excess < limit
}

// evictable returns the records of the user who must give way, or nil.
func (t *Table) evictable(now int64) *engine.Queue {
	ttl, limit := t.Limits()
	if most := t.queue().Users().Largest(); most != nil && t.queue().Memory() >= limit && now-most.Items.Next() >= min(ttl, minAge) {
		return most.Items
	}
	return nil
}

// due returns the records of a user whose oldest has expired or must be evicted, or nil. One call looks at a bounded number of users.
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
	return t.evictable(now)
}

// Due reports whether Drop has work at the time now, in Unix ms.
func (t *Table) Due(now int64) bool {
	return len(t.KS.Queues()) > 0 && t.due(now) != nil // the loop has less to do while no queue exists
}

// Drop deletes a batch of due records in the running unit.
func (t *Table) Drop() { t.dropFrom(t.due) }

// dropFrom deletes the oldest records of the queues that next returns.
// Those of one millisecond go together, so that they can be prefetched.
func (t *Table) dropFrom(next func(now int64) *engine.Queue) {
	ttl, _ := t.Limits()
	for n := 0; n < dropBatch; {
		q := next(t.KS.Now())
		if q == nil {
			return
		}
		early := q.Next()+ttl > t.KS.Now()
		for _, key := range t.oldest[:q.Earliest(&t.oldest)] {
			n++
			if !q.Park(key) && q.Delete(key) && early {
				t.evicted++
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

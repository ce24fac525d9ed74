package server

// The order of the commands that wait for a key. They are grouped into queues, such that if the first of a queue cannot be served,
// the rest can be skipped. The cost of a write then depends on the number of queues, not of clients. The loop owns all of this.

import (
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// awaitedKey is a key with at least one parked command.
type awaitedKey struct {
	name    string // see dbKey
	queues  []*waitQueue
	changed uint64 // waits.events at its last change
}

// waitCondition is what the commands of one queue have in common.
type waitCondition struct {
	typ    engine.Type   // the type that the key must have; TypeNone: any change will do
	onGone bool          // the end of the key wakes them too
	fifo   *command.Spec // with role: see command.Block.Roles. If nil, each command must run to find out
	role   int
}

// waitQueue is a doubly linked list in the order of arrival. It is never empty.
type waitQueue struct {
	waitCondition
	key         *awaitedKey
	first, last *waitEntry
	cursor      *waitEntry // the next to serve, during serveKey
}

// waitEntry is the place of a command in one queue.
type waitEntry struct {
	wait       *wait
	queue      *waitQueue
	prev, next *waitEntry
}

// enqueue appends w to a queue of the key. w.entries must have the capacity, because the queues point into it.
func (t *waits) enqueue(w *wait, key []byte, condition waitCondition) {
	t.buf = dbKey(t.buf[:0], w.db.Index(), key)
	k := t.awaited[string(t.buf)]
	if k == nil {
		if t.awaited == nil {
			t.awaited = map[string]*awaitedKey{}
		}
		k = &awaitedKey{name: string(t.buf)}
		t.awaited[k.name] = k
	}
	i := slices.IndexFunc(k.queues, func(q *waitQueue) bool { return q.waitCondition == condition })
	if i < 0 {
		i = len(k.queues)
		k.queues = append(k.queues, &waitQueue{waitCondition: condition, key: k})
	}
	q := k.queues[i]
	if q.last != nil && q.last.wait == w {
		return // the command names the key twice
	}
	w.keys = append(w.keys, k.name)
	w.entries = append(w.entries, waitEntry{wait: w, queue: q, prev: q.last})
	e := &w.entries[len(w.entries)-1]
	if q.last == nil {
		q.first = e
	} else {
		q.last.next = e
	}
	q.last = e
}

// dequeue unlinks an entry. The first of a FIFO queue has watched the key and the time for the others, so its successor runs next.
func (t *waits) dequeue(e *waitEntry) {
	q := e.queue
	if q.cursor == e {
		q.cursor = e.next
	}
	if e.next == nil {
		q.last = e.prev
	} else {
		e.next.prev = e.prev
	}
	if e.prev != nil {
		e.prev.next = e.next
		return
	}
	q.first = e.next
	switch k := q.key; {
	case q.first == nil:
		k.queues = slices.DeleteFunc(k.queues, func(other *waitQueue) bool { return other == q })
		if len(k.queues) == 0 {
			delete(t.awaited, k.name)
		}
	case q.fifo != nil:
		t.retries.set(&q.first.wait.retry, t.clock.Millis)
	}
}

// behindOthers reports whether, for each of its keys, an earlier command of a FIFO queue waits on behalf of w.
func (w *wait) behindOthers() bool {
	return len(w.entries) > 0 && !slices.ContainsFunc(w.entries, func(e waitEntry) bool { return e.queue.fifo == nil || e.prev == nil })
}

// oldest returns the queue whose cursor is at the command that arrived first, or nil.
func (k *awaitedKey) oldest() (found *waitQueue) {
	for _, q := range k.queues {
		if q.cursor != nil && (found == nil || q.cursor.wait.arrived < found.cursor.wait.arrived) {
			found = q
		}
	}
	return found
}

// serveKey runs the commands that a change of the key may serve, in the order of their arrival.
func (t *waits) serveKey(k *awaitedKey) {
	db, key := t.ks.DB(int(k.name[0])), []byte(k.name[1:])
	for _, q := range k.queues {
		q.cursor = q.first
	}
	for q := k.oldest(); q != nil; q = k.oldest() {
		w := q.cursor.wait
		q.cursor = q.cursor.next
		switch typ := db.Type(key); {
		case q.typ != engine.TypeNone && typ != q.typ && !q.onGone:
			q.cursor = nil
		case q.fifo != nil && w.blocked > k.changed: // it has already seen this change
			q.cursor = nil
		default:
			t.rerun(w)
			if q.fifo != nil && w.c.wait.block == w {
				q.cursor = nil
			}
		}
	}
}

package engine

// Queues that order and count each user's records separately. That exists only in memory: the rows are those of any queue.

import (
	"bytes"

	"github.com/evald/evald/internal/fair"
)

// ClassByUser is the class of queues whose keys end in @ and a user's name. Use Next and Earliest on their Users.
const ClassByUser = 'i'

// recordOverhead estimates a record's places in the table and the heap.
const recordOverhead = 32

// Users returns the parts of a queue of ClassByUser, each with its Memory. The caller must not change the shares.
func (q *Queue) Users() *fair.Shares[*Queue] { return q.users }

// shareOf returns the share for the key of an entry.
func (q *Queue) shareOf(name []byte) *fair.Share[*Queue] {
	user := name[len(q.prefix):]
	user = user[bytes.IndexByte(user, '@')+1:]
	share := q.users.Find(user)
	if share == nil {
		share = q.users.Of(string(user))
		share.Items = &Queue{Class: q.Class, DB: q.DB, Name: q.Name, db: q.db, prefix: q.prefix}
	}
	return share
}

// account adds e to the counts (sign 1), or takes it out of them (sign -1).
func (q *Queue) account(e entry, sign int) {
	size := int64(sign * (entrySize(e) + recordOverhead))
	q.used, q.count = q.used+size, q.count+sign
	if q.users != nil {
		share := q.shareOf(entryKey(e))
		share.Items.account(e, sign)
		q.users.Add(share, size)
	}
}

// heapOf returns the heap for the key of an entry.
func (q *Queue) heapOf(name []byte) *expiryHeap {
	if q.users != nil {
		q = q.shareOf(name).Items
	}
	return &q.heap
}

// entryAt returns the entry of record i < Len.
func (q *Queue) entryAt(i int) entry {
	if q.users != nil {
		for _, share := range q.users.All() {
			if i < share.Items.Len() {
				return share.Items.entryAt(i)
			}
			i -= share.Items.Len()
		}
	}
	return q.heap.items.At(i).t.entry()
}

package transport

// The queues between the loop and an I/O thread. Each has one producer and one consumer. They take no lock, so a thread that has lost its
// CPU never holds up the loop. Messages and their bytes lie next to each other, because the consumer reads them from another core's cache.

import (
	"sync"
	"sync/atomic"
)

// batchBytes is the capacity of a batch for data, and so the most that one message can carry.
const batchBytes = chunkSize

// A message concerns one socket. Its data follows that of the previous message in the batch.
type message[T any] struct {
	to   *T
	kind messageKind
	size int32 // of its data
	n    int32 // depends on the kind
}

type messageKind uint8

type batch[T any] struct {
	next     *batch[T]
	messages []message[T]
	data     []byte
}

// A sleeper is the consumer of one or more queues. It sets asleep, looks at its queues once more, and then waits in its poller.
// So a producer pays for a wake-up only if one is needed.
type sleeper struct {
	asleep atomic.Bool
	wake   func()
}

func (s *sleeper) notify() {
	if s.asleep.Load() && s.asleep.CompareAndSwap(true, false) {
		s.wake()
	}
}

// cacheLine keeps fields apart that different cores write.
type cacheLine [64]byte

type queue[T any] struct {
	consumer  *sleeper
	free      sync.Pool
	published atomic.Pointer[batch[T]] // the first of a list
	_         cacheLine

	// These belong to the producer.
	first, last *batch[T] // the list that is not yet published
	urgent      bool      // the consumer must wake up for that list
	tail        *batch[T] // of the published list, unless the consumer has taken that
	wakes       bool      // urgent, for the published list
	length      int       // of the published list
	_           cacheLine
}

// add appends a message with a copy of data.
func (q *queue[T]) add(to *T, kind messageKind, n int, data []byte) {
	if q.last == nil || len(q.last.data)+len(data) > batchBytes {
		q.extend()
	}
	b := q.last
	b.messages = append(b.messages, message[T]{to, kind, int32(len(data)), int32(n)})
	b.data = append(b.data, data...)
}

func (q *queue[T]) extend() {
	b, _ := q.free.Get().(*batch[T])
	if b == nil {
		b = new(batch[T])
	}
	b.data = newBuffer(batchBytes)
	if q.last == nil {
		q.first = b
	} else {
		q.last.next = b
	}
	q.last = b
}

// publish makes all added messages visible at once. It takes back what the consumer has not taken yet, and extends that.
func (q *queue[T]) publish() {
	added := q.first
	if added == nil && !q.urgent {
		return
	}
	head := q.published.Swap(nil)
	switch {
	case head == nil:
		head, q.wakes, q.length = added, false, 0
	case added != nil && len(q.tail.data)+len(added.data) <= batchBytes:
		q.tail.messages = append(q.tail.messages, added.messages...)
		q.tail.data = append(q.tail.data, added.data...)
		added = q.recycle(added)
		fallthrough
	default:
		q.tail.next = added
	}
	for ; added != nil; added = added.next {
		q.tail = added
		q.length++
	}
	q.wakes = q.wakes || q.urgent // the consumer may have gone to sleep while the list was taken back
	q.first, q.last, q.urgent = nil, nil, false
	q.published.Store(head)
	if q.wakes && head != nil {
		q.consumer.notify()
	}
}

// waiting reports whether there is something to take. Either side may call it.
func (q *queue[T]) waiting() bool { return q.published.Load() != nil }

// take returns the published list to the consumer, which must recycle its batches.
func (q *queue[T]) take() *batch[T] {
	if !q.waiting() {
		return nil
	}
	return q.published.Swap(nil)
}

// recycle frees a batch, and returns the next one.
func (q *queue[T]) recycle(b *batch[T]) *batch[T] {
	next := b.next
	clear(b.messages)
	freeBuffer(b.data)
	b.next, b.messages, b.data = nil, b.messages[:0], nil
	q.free.Put(b)
	return next
}

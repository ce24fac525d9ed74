package live

// Who gets a result, and when.

import (
	"math"
	"slices"
	"time"
)

// A Conn is the connection of a subscriber.
type Conn interface {
	// HasRoom reports whether the client has taken most of its output.
	HasRoom() bool
	// Send writes a message, which must not leave the server until the turn is durable. It may end subscriptions.
	Send(ch Channel, message []byte, turn uint64)
	// End tells the client why a subscription ends, and calls Unsubscribe.
	End(ch Channel, why string)
}

// A Subscriber is a connection with its subscriptions.
type Subscriber struct {
	Conn          Conn
	Subscriptions map[Channel]*Subscription

	queue  []*Subscription // whose queries have a result that they have not had
	ended  int             // in queue
	listed bool            // in the outbox
}

// outbox has the subscribers that are owed a message.
type outbox struct {
	ready   []*Subscriber
	full    []*Subscriber // their connections had no room
	recheck int64         // when these are tried again
}

const (
	// stepMessages bounds the system calls of one iteration of the loop, so that other clients are served during a fan-out.
	stepMessages = 64
	fullInterval = int64(5 * time.Millisecond)
)

// offer queues the result of the run that has just ended.
func (t *Table) offer(q *Query) {
	q.joined = false
	for sub := range q.subscriptions {
		switch to := sub.subscriber; {
		case sub.after == q.begun:
			q.joined = true
		case !sub.pending && sub.sent != q.digest:
			sub.pending, to.queue = true, append(to.queue, sub)
			if !to.listed {
				to.listed, t.ready = true, append(t.ready, to)
			}
		}
	}
}

// forget notes that sub has ended. A client that never reads must not collect ended subscriptions.
func (s *Subscriber) forget(sub *Subscription) {
	if sub.query = nil; !sub.pending {
		return
	}
	if s.ended++; s.ended > len(s.queue)/2 {
		s.queue, s.ended = slices.DeleteFunc(s.queue, func(sub *Subscription) bool { return sub.query == nil }), 0
	}
}

func (o *outbox) nextDelivery() int64 {
	switch {
	case len(o.ready) > 0:
		return 0
	case len(o.full) > 0:
		return o.recheck
	}
	return math.MaxInt64
}

func (t *Table) deliver(now int64) {
	if len(t.full) > 0 && now >= t.recheck {
		t.recheck = now + fullInterval
		t.full = slices.DeleteFunc(t.full, func(s *Subscriber) bool {
			again := len(s.queue) == 0 || s.Conn.HasRoom()
			if again {
				t.ready = append(t.ready, s)
			}
			return again
		})
	}
	for n := 0; n < stepMessages && len(t.ready) > 0; {
		s := t.ready[0]
		t.ready[0], t.ready = nil, t.ready[1:]
		for ; n < stepMessages && len(s.queue) > 0 && s.Conn.HasRoom(); n++ {
			t.sendNext(s)
		}
		switch {
		case len(s.queue) == 0:
			s.listed = false
		case n == stepMessages:
			t.ready = append(t.ready, s)
		default:
			t.full = append(t.full, s)
		}
	}
}

func (t *Table) sendNext(s *Subscriber) {
	sub := s.queue[0]
	if s.queue[0], sub.pending = nil, false; len(s.queue) == 1 {
		s.queue = s.queue[:0] // keeps its memory
	} else {
		s.queue = s.queue[1:]
	}
	if q := sub.query; q == nil {
		s.ended--
	} else if sub.sent != q.digest {
		sub.sent = q.digest
		t.Stats.Messages++
		s.Conn.Send(sub.Channel, q.message, q.turn)
	}
}

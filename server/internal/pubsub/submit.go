package pubsub

// PUBLISH on a follower. The message goes to the leader, which gives it its place in the stream. The publisher's reply waits for that, but
// its next commands do not. A message that a former leader has refused goes to the next one. If its outcome is unknown, the publisher
// is closed.

import "slices"

// Submit and ShardSubmit are the first words of a submission.
const (
	Submit      = "SUBMIT"
	ShardSubmit = "SSUBMIT"
)

const (
	// From crowdedBytes of pending messages on, PUBLISH waits. A script or transaction cannot, so beyond maxPendingBytes its client is
	// closed.
	crowdedBytes    = 4 << 20
	maxPendingBytes = 32 << 20
	submissionBytes = 48 // besides the channel and payload
	// answerTimeouts is for how many election timeouts the leader may leave submissions unanswered: as long as a handover may take.
	answerTimeouts = 10
	keptBytes      = 64 << 10 // of the buffers, when they are empty
)

type submission struct {
	publisher        Conn
	sharded          bool
	channel, payload int // their lengths in submissions.text
}

// submissions is a queue. Its first entries have been sent, and the first of those may have been refused.
type submissions struct {
	list  []submission
	text  []byte
	first int // in list
	from  int // in text

	sent, sentBytes int
	refused         int
	link            *Link  // on which answers are outstanding, or nil
	term            uint64 // in which they were sent
	closedTerm      uint64 // the newest in which one was refused

	taken uint64 // how many have left the queue
	since int64  // when the last one left, or the first one came
}

func (q *submissions) len() int   { return len(q.list) - q.first }
func (q *submissions) bytes() int { return len(q.text) - q.from + q.len()*submissionBytes }

// at returns the message of entry i, which begins at that offset after the first one's.
func (q *submissions) at(i, offset int) Message {
	e, text := &q.list[q.first+i], q.text[q.from+offset:]
	return Message{Sharded: e.sharded, Channel: text[:e.channel], Payload: text[e.channel : e.channel+e.payload]}
}

// pop removes the first entry, and returns it.
func (q *submissions) pop() submission {
	e := q.list[q.first]
	q.list[q.first] = submission{}
	q.first, q.from, q.taken = q.first+1, q.from+e.channel+e.payload, q.taken+1
	if q.len() <= q.first {
		q.list, q.first = slices.Delete(q.list, 0, q.first), 0
		q.text, q.from = q.text[:copy(q.text, q.text[q.from:])], 0
	}
	if q.len() == 0 && cap(q.text)+cap(q.list)*submissionBytes > keptBytes {
		q.list, q.text = nil, nil
	}
	return e
}

// Taken returns the newest ticket of Submit whose reply may be sent.
func (s *Stream) Taken() uint64 { return s.submissions.taken }

// Submitting reports whether replies wait for the leader.
func (s *Stream) Submitting() bool { return s.submissions.len() > 0 }

// Accepts reports whether a follower can pass a message on now.
func (s *Stream) Accepts() bool {
	return s.target() != nil && s.Host.View().Leader != 0 && s.submissions.bytes() < crowdedBytes
}

// Submit queues a message of a follower's client. It returns a ticket for output.Buffer.Delay, or 0 if the reply need not wait.
func (s *Stream) Submit(publisher Conn, m *Message) (ticket uint64) {
	q := &s.submissions
	if q.bytes() > maxPendingBytes {
		publisher.Close()
		return 0
	}
	if q.len() == 0 {
		q.since = s.Host.Now()
	}
	q.list = append(q.list, submission{publisher, m.Sharded, len(m.Channel), len(m.Payload)})
	q.text = append(append(q.text, m.Channel...), m.Payload...)
	ticket = q.taken + uint64(q.len())
	if s.sendSubmissions(); ticket <= q.taken {
		return 0
	}
	return ticket
}

// target returns the link to a leader that takes submissions, or nil.
func (s *Stream) target() *Link {
	if s.state != following || s.term <= s.submissions.closedTerm {
		return nil
	}
	return s.linkTo(s.source.node)
}

// sendSubmissions passes on what it can. All answers of one leader must be in before the next one gets anything, to keep the order.
func (s *Stream) sendSubmissions() {
	q := &s.submissions
	for q.sent == 0 && q.len() > 0 && s.state == leading {
		s.pass(s.Host.Publish, q.at(0, 0))
		s.release()
	}
	l := s.target()
	if l == nil || q.sent == q.len() || q.link != nil && (q.link != l || q.term != s.term) {
		return
	}
	q.link, q.term = l, s.term
	for ; q.sent < q.len(); q.sent++ {
		m, w := q.at(q.sent, q.sentBytes), l.Conn.Output().Writer()
		w.Buf = appendNumber(appendBulk(appendCount(w.Buf, '*', 4), m.Word(Submit, ShardSubmit)), s.term)
		w.Buf = appendBulk(appendBulk(w.Buf, m.Channel), m.Payload)
		q.sentBytes += len(m.Channel) + len(m.Payload)
	}
	l.write(nil)
}

// release lets the publisher of the first entry have its reply.
func (s *Stream) release() submission {
	q := &s.submissions
	e := q.pop()
	q.since = s.Host.Now()
	e.publisher.Output().Lift(q.taken)
	e.publisher.Wrote()
	return e
}

// take handles SUBMIT at the leader. Like the reply to PUBLISH, TAKEN waits for the confirmation of its lease.
func (s *Stream) take(l *Link, term uint64, sharded bool, channel, payload []byte) Result {
	switch {
	case s.waits(l, forHandover, term):
		return Wait
	case s.state != leading || term != s.term:
		l.write(s.command("REFUSED"))
	default:
		s.pass(s.Host.Publish, Message{Sharded: sharded, Channel: channel, Payload: payload})
		l.Conn.Output().Append(s.command("TAKEN"))
		l.Conn.Wrote()
	}
	return Done
}

// answered handles the leader's answer to the oldest submission that has none.
func (s *Stream) answered(taken bool) {
	q := &s.submissions
	if taken {
		crowded := q.bytes() >= crowdedBytes
		e := s.release()
		q.sent, q.sentBytes = q.sent-1, q.sentBytes-e.channel-e.payload
		if crowded && q.bytes() < crowdedBytes {
			s.Host.Unblocked()
		}
	} else {
		q.refused, q.closedTerm = q.refused+1, q.term
	}
	if q.refused == q.sent {
		q.sent, q.sentBytes, q.refused, q.link = 0, 0, 0, nil
		s.sendSubmissions()
	}
}

// abandonSent gives up if answers are outstanding.
func (s *Stream) abandonSent() {
	if l := s.submissions.link; l != nil {
		l.Conn.Close()
	}
}

// abandonSubmissions closes all publishers that wait. Their later messages must not follow one that may be lost.
func (s *Stream) abandonSubmissions() {
	q := &s.submissions
	q.sent, q.sentBytes, q.refused, q.link = 0, 0, 0, nil
	for q.len() > 0 {
		q.pop().publisher.Close()
	}
	s.Host.Unblocked()
}

func (s *Stream) watchSubmissions(now, timeout int64) {
	if s.Submitting() && now-s.submissions.since >= answerTimeouts*timeout {
		s.abandonSent()
		s.abandonSubmissions()
	}
}

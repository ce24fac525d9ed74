package pubsub

// What a node does with the input of its links: when it delivers an item, and when it declares a gap.

import (
	"bytes"
	"slices"
	"strconv"
)

// patience is for how many election timeouts a node may deliver nothing, for lack of a leader or of log entries, before it closes its
// subscribers. A command waits as long for a leader.
const patience = 4

const unplanned = "the leader has changed without a handover"

// A cursor is a follower's progress.
type cursor struct {
	source     *Link  // of the stream that it follows, or nil
	moving     []Move // at the end of that stream
	overdue    bool   // it has had no leader for longer than its patience
	read       uint64 // items so far
	seen       uint64 // a sum that grows with any progress, as of the last Watch
	progressed int64  // when seen last changed
	healthy    int64  // when it last had nothing to wait for, or closed its subscribers
	superseded int64  // when it learned of a later leader; 0: there is none
}

// A Result is what Receive has done with a command.
type Result int

// The results.
const (
	Done    Result = iota
	Wait           // keep the command until Conn.Resume
	Invalid        // close the link
)

type waitReason uint8

const (
	notWaiting     waitReason = iota
	forLog                    // an item, for the entry of its AFTER
	forPredecessor            // STREAM, for the end of the previous one
	forHandover               // SUBMIT, for the outcome of a planned failover
)

// Receive handles a command that has arrived on a link.
func (s *Stream) Receive(l *Link, args [][]byte) Result {
	if l.waits != notWaiting { // the server may retry at any time
		l.waits, s.waiting = notWaiting, slices.DeleteFunc(s.waiting, func(other *Link) bool { return other == l })
	}
	switch word, n := args[0], len(args)-1; {
	case n == 2 && (string(word) == Item || string(word) == ShardItem):
		return s.item(l, len(word) > len(Item), args[1], args[2])
	case n == 1 && string(word) == "AFTER":
		l.after = number(args[1])
	case n == 3 && (string(word) == Submit || string(word) == ShardSubmit):
		return s.take(l, number(args[1]), len(word) > len(Submit), args[2], args[3])
	case n == 0 && l == s.submissions.link && (string(word) == "REFUSED" || string(word) == "TAKEN" && s.submissions.refused == 0):
		s.answered(string(word) == "TAKEN")
	case n == 2 && string(word) == "STREAM":
		return s.begin(l, number(args[1]), number(args[2]) != 0)
	case n >= 1 && string(word) == moves:
		if l == s.source {
			m := make(Move, len(args))
			for i := range m {
				m[i] = bytes.Clone(args[i])
			}
			s.moving = append(s.moving, m)
		}
	case n == 0 && string(word) == "END":
		if l == s.source {
			s.enter(ended)
		}
	case n == 0 && string(word) == "ABORT":
		if l == s.source {
			s.detach("the leader has stepped down with uncommitted writes or messages")
		}
	default:
		return Invalid
	}
	return Done
}

func number(digits []byte) uint64 {
	n, _ := strconv.ParseUint(string(digits), 10, 64)
	return n
}

func (s *Stream) item(l *Link, sharded bool, channel, payload []byte) Result {
	switch {
	case l != s.source: // of a stream that this node has given up
	case s.waits(l, forLog, 0):
		return Wait
	default:
		s.read++
		s.pass(s.Host.Deliver, Message{Sharded: sharded, Channel: channel, Payload: payload})
	}
	return Done
}

func (s *Stream) pass(to func(*Message), m Message) {
	s.message = m
	to(&s.message)
	s.message = Message{}
}

// begin handles STREAM.
func (s *Stream) begin(l *Link, term uint64, skipped bool) Result {
	switch {
	case term < s.term: // its leader was deposed
		return Done
	case term > s.term && (!skipped || s.state == leading) && s.waits(l, forPredecessor, term):
		return Wait
	case skipped:
		s.Host.Gap("the link to the leader was interrupted")
	case !s.continues(term):
		s.Host.Gap(unplanned)
	}
	s.term, s.moving, l.after = term, nil, 0
	s.enter(following)
	s.source = l
	s.sendSubmissions()
	return Done
}

// continues reports whether this node has missed nothing before the start of a term's stream. A planned failover raises the term by one.
// After a longer step, another node may have led in between.
func (s *Stream) continues(term uint64) bool { return s.state == ended && term == s.term+1 }

// predecessorWaits reports whether a stream that comes before that of term is about to begin.
func (s *Stream) predecessorWaits(term uint64) bool {
	return slices.ContainsFunc(s.waiting, func(l *Link) bool { return l.waits == forPredecessor && l.waitTerm < term })
}

// waits reports whether a command of l must wait, and then notes that it does.
func (s *Stream) waits(l *Link, reason waitReason, term uint64) bool {
	if !s.blocks(l, reason, term) {
		return false
	}
	l.waits, l.waitTerm, s.waiting = reason, term, append(s.waiting, l)
	return true
}

func (s *Stream) blocks(l *Link, reason waitReason, term uint64) bool {
	switch reason {
	case forLog:
		return l == s.source && s.Host.HasSubscribers() && (l.after > s.Host.Applied() || s.Host.Busy())
	case forPredecessor:
		return term > s.term && (s.state == following || s.state == leading || s.predecessorWaits(term))
	}
	return s.state == leading && term == s.term && (s.Host.HandsOver() || s.Host.Busy())
}

// Due reports whether Step has work.
func (s *Stream) Due() bool {
	return slices.ContainsFunc(s.waiting, func(l *Link) bool { return !s.blocks(l, l.waits, l.waitTerm) })
}

// Step resumes the links whose command can run now.
func (s *Stream) Step() {
	for _, l := range s.waiting {
		if !s.blocks(l, l.waits, l.waitTerm) {
			l.Conn.Resume()
		}
	}
}

func (s *Stream) enter(state state) {
	now := s.Host.Now()
	s.state, s.source, s.overdue = state, nil, false
	s.progressed, s.healthy = now, now
	s.Host.Unblocked()
}

func (s *Stream) detach(why string) {
	s.enter(detached)
	s.Host.Gap(why)
}

// Attaching reports whether a new subscriber should wait, because it would be closed when this node finds the stream.
func (s *Stream) Attaching() bool { return s.state == detached && !s.overdue }

// Ended reports whether this node has all of one stream, and waits for the next.
func (s *Stream) Ended() bool { return s.state == ended }

// Overdue reports whether this node has waited in vain for a leader and its stream.
func (s *Stream) Overdue() bool { return s.overdue }

// Watch applies the timeouts. The server calls it when its view changes, and ten times a second.
func (s *Stream) Watch() {
	v, now, timeout := s.Host.View(), s.Host.Now(), s.Host.Timeout()
	if s.state == leading {
		return
	}
	lacksEntries := s.source != nil && s.source.waits == forLog
	seen := s.read
	if lacksEntries {
		seen += s.Host.Applied()
	} else if s.source != nil {
		seen += s.source.Conn.Received() // an item may be large
	}
	if seen != s.seen {
		s.seen, s.progressed = seen, now
	}
	s.watchPredecessor(now, timeout)
	s.watchSubmissions(now, timeout)
	switch {
	case s.state == following && v.Leader == s.source.node && v.Term == s.term && !lacksEntries:
		s.healthy, s.overdue = now, false
	case now-max(s.healthy, s.progressed) < patience*timeout:
	case lacksEntries:
		s.healthy = now
		s.Host.Gap("this node does not apply the Raft log")
	default:
		s.healthy, s.overdue = now, true
		s.Host.Gap("this node has no stream from a leader")
		s.Host.Unblocked()
	}
}

// watchPredecessor gives up on a former leader that neither ends its stream nor answers. The wait is shorter if Raft has not heard it
// either, so that the failure of a leader is no reason to delay the next one.
func (s *Stream) watchPredecessor(now, timeout int64) {
	v := s.Host.View()
	if v.Term <= s.term || v.Leader == 0 {
		s.superseded = 0
		return
	}
	if s.superseded == 0 {
		s.superseded = now
	}
	former := s.submissions.link
	if s.source != nil {
		former = s.source
	}
	if former == nil {
		return
	}
	n, quiet, heard := v.Node(former.node), timeout*3/4, max(s.progressed, s.submissions.since)
	silent := (n == nil || n.Lag.Milliseconds() >= quiet) && now-heard >= quiet
	limit := patience * timeout
	if v.Leader == v.Self { // writes wait meanwhile, and must not be refused
		limit /= 2
	}
	if !silent && now-max(s.superseded, heard) < limit {
		return
	}
	if s.abandonSent(); s.state == following {
		s.detach(unplanned)
	}
}

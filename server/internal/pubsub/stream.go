package pubsub

// The links between the nodes, and the leader's side of the stream.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/server/internal/output"
)

// Greeting is the first word on a link. Item and ShardItem begin the items that the server gives to Broadcast.
const (
	Greeting  = "MESSAGES"
	Item      = "ITEM"
	ShardItem = "SITEM"

	streamSuffix = " stream=1"
)

// A Conn is the connection of a link, or of a publisher.
type Conn interface {
	Output() *output.Buffer
	// Wrote schedules the new output, and applies the output limit. It may close the connection.
	Wrote()
	// Resume runs the command again for which Receive has returned Wait.
	Resume()
	// Received returns how many bytes have arrived.
	Received() uint64
	// Close must call Stream.Closed for a link.
	Close()
}

// A Host is the server of a Stream.
type Host interface {
	View() *cluster.View
	// Now returns the uptime, and Timeout the election timeout, both in ms.
	Now() int64
	Timeout() int64
	// Applied returns the newest committed entry of the Raft log that the keyspace has.
	Applied() uint64
	// Busy reports whether a script is in the middle of its unit, so that nothing may be delivered.
	Busy() bool
	// HandsOver reports whether this leader is in a planned failover.
	HandsOver() bool
	HasSubscribers() bool
	// Deliver sends m to this node's subscribers, and Publish to those of all nodes. m is valid only during the call.
	Deliver(m *Message)
	Publish(m *Message)
	// Gap closes this node's subscribers.
	Gap(why string)
	// Unblocked says that the commands which wait for the stream should try again.
	Unblocked()
}

// A Link is a connection to another node. Only the node that has dialled it begins an exchange.
type Link struct {
	Conn    Conn
	Dialled bool // by this node

	node  uint64
	term  uint64 // of the stream that it carries
	after uint64 // of the last AFTER

	waits    waitReason
	waitTerm uint64 // of the command that waits
}

// A Stream orders the messages of a Raft group. The zero value needs its Host, and Start.
type Stream struct {
	Host Host

	links   []*Link // that this node has dialled
	waiting []*Link

	term    uint64 // of the stream that this node writes or has read last
	state   state
	started bool // this leader has sent an item

	cursor
	submissions submissions

	message Message // that is being delivered. A local variable would escape
	scratch []byte
}

// A state is a node's position in the stream of Stream.term.
type state uint8

const (
	detached  state = iota // it has missed items, or will. The next stream begins with a gap
	following              // it reads the stream
	ended                  // it has read all of it
	leading                // it writes the stream
)

// Start begins with a node that has no stream.
func (s *Stream) Start() { s.enter(detached) }

// Loaded restarts the wait for a stream, because a node opens no links while it loads its data.
func (s *Stream) Loaded() {
	if s.state == detached {
		s.enter(detached)
	}
}

// Dialled adds a new link to a node, and greets that with this node's name.
func (s *Stream) Dialled(l *Link, node uint64, name string) {
	l.Dialled, l.node = true, node
	s.links = append(s.links, l)
	l.write(appendWords(nil, Greeting, name+streamSuffix))
	s.linksChanged()
}

// Accepted returns the link that another node has begun with Greeting and that argument, and the node's name. current is false if
// its release has no stream.
func Accepted(c Conn, greeting string) (l *Link, name string, current bool) {
	name, current = strings.CutSuffix(greeting, streamSuffix)
	l = &Link{Conn: c}
	l.node, _ = strconv.ParseUint(name[:min(len(name), 16)], 16, 64) // see cluster.Node.Name
	return l, name, current
}

// Closed forgets a link.
func (s *Stream) Closed(l *Link) {
	isLink := func(other *Link) bool { return other == l }
	s.links = slices.DeleteFunc(slices.Clone(s.links), isLink) // a write may close a link while the old slice is in use
	s.waiting = slices.DeleteFunc(s.waiting, isLink)
	if l == s.source {
		s.detach("the link to the leader has closed")
	}
	if l == s.submissions.link {
		s.abandonSubmissions()
	}
}

// Links returns those that this node has dialled.
func (s *Stream) Links() []*Link { return s.links }

// Reaches reports whether this node has dialled a link to that one.
func (s *Stream) Reaches(node uint64) bool { return s.linkTo(node) != nil }

func (s *Stream) linkTo(node uint64) *Link {
	for _, l := range s.links {
		if l.node == node {
			return l
		}
	}
	return nil
}

// linksChanged begins the leader's stream on each link that lacks it.
func (s *Stream) linksChanged() {
	for _, l := range s.links {
		if s.state == leading && l.term != s.term {
			l.term, l.after = s.term, 0
			skipped := uint64(0)
			if s.started {
				skipped = 1
			}
			l.write(s.command("STREAM", s.term, skipped))
		}
	}
	s.sendSubmissions()
	s.Host.Unblocked()
}

// MayLead reports whether an elected node may begin to lead: it has read the rest of its predecessor's stream, or has given that up.
func (s *Stream) MayLead() bool {
	s.Watch()
	return s.state != following && s.submissions.link == nil && !s.predecessorWaits(s.Host.View().Term)
}

// Lead begins this node's stream. Before the first item, it calls expect for each subscriber that moves here.
func (s *Stream) Lead(term uint64, expect func(Move)) {
	if s.continues(term) {
		for _, m := range s.moving {
			expect(m)
		}
	} else {
		s.Host.Gap(unplanned)
	}
	s.term, s.started, s.moving = term, false, nil
	s.enter(leading)
	s.linksChanged()
}

// Broadcast sends encoded items to the followers. Their writes are committed, and this node was the leader after they were published.
func (s *Stream) Broadcast(items []byte) {
	if s.state != leading {
		return
	}
	s.started = true
	index := s.Host.Applied()
	for _, l := range s.links {
		if l.term != s.term {
			continue
		}
		if l.after != index {
			l.after = index
			l.Conn.Output().Append(s.command("AFTER", index))
		}
		l.write(items)
	}
}

// Interrupt says that the leader has lost items. The followers notice a gap, and continue on new links.
func (s *Stream) Interrupt() {
	s.started = true
	for _, l := range s.links {
		if l.term == s.term {
			l.Conn.Close()
		}
	}
}

// Resign ends this node's stream. complete says that Broadcast has got all items.
func (s *Stream) Resign(complete bool, moving []Move) {
	var last []byte
	for _, m := range moving {
		last = appendWords(last, m...)
	}
	if complete {
		last = appendWords(last, "END")
	} else {
		last = appendWords(last, "ABORT")
	}
	for _, l := range s.links {
		if l.term == s.term {
			l.write(last)
		}
	}
	s.moving = moving
	if s.enter(ended); !complete {
		s.detach("this node has lost its leadership with uncommitted writes or messages")
	}
}

// write sends bytes that need no confirmation of the leader's lease.
func (l *Link) write(b []byte) {
	l.Conn.Output().Append(b)
	l.Conn.Output().Confirm()
	l.Conn.Wrote()
}

// command encodes a word and numbers. The result is valid until the next call.
func (s *Stream) command(word string, numbers ...uint64) []byte {
	s.scratch = appendBulk(appendCount(s.scratch[:0], '*', 1+len(numbers)), word)
	for _, n := range numbers {
		s.scratch = appendNumber(s.scratch, n)
	}
	return s.scratch
}

func appendWords[T string | []byte](dst []byte, words ...T) []byte {
	dst = appendCount(dst, '*', len(words))
	for _, word := range words {
		dst = appendBulk(dst, word)
	}
	return dst
}

func appendCount(dst []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(dst, kind), int64(n), 10), "\r\n"...)
}

func appendBulk[T string | []byte](dst []byte, text T) []byte {
	return append(append(appendCount(dst, '$', len(text)), text...), "\r\n"...)
}

func appendNumber(dst []byte, n uint64) []byte {
	var digits [20]byte
	return appendBulk(dst, strconv.AppendUint(digits[:0], n, 10))
}

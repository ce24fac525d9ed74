package peer

// Raft messages on their way between two nodes. Each is a length u32 and its protobuf encoding.

import (
	"encoding/binary"
	"io"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/evald/evald/internal/handoff"
)

const (
	maxQueued  = 64 << 20 // bytes of messages that wait for one connection. Raft's own window is far smaller
	maxMessage = 256 << 20
)

// A sender sends one class of messages to one node. They wait while a connection is being dialled. They are dropped if that fails, or if
// too many wait: Raft repeats what matters, and must never wait for a node.
type sender struct {
	remote *remote
	class  class
	conn   atomic.Pointer[channel] // nil: none
	wake   chan struct{}           // of run

	mu    sync.Mutex
	queue []*raftpb.Message
	bytes int // of the messages in queue, about

	writing sync.Mutex // held by the goroutine that writes. It guards the fields below
	taken   []*raftpb.Message
	frames  []byte
}

// classOf keeps entries, and what must stay in order with them, away from the messages that elections and leases depend on.
func classOf(m *raftpb.Message) class {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgSnap:
		return classLog
	}
	return classControl
}

// Send sends messages to the members they name. It never waits, and may lose any. The messages must not change any more.
func (t *Transport) Send(messages []*raftpb.Message) {
	group := *t.group.Load()
	for _, m := range messages {
		if r := group[m.GetTo()]; r != nil {
			r.senders[classOf(m)].add(m)
		}
	}
	for _, r := range group {
		r.senders[classControl].send()
		r.senders[classLog].send()
	}
}

func size(m *raftpb.Message) int {
	n := 64
	for _, e := range m.GetEntries() {
		n += len(e.GetData()) + 32
	}
	return n
}

func (s *sender) add(m *raftpb.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes += size(m); s.bytes > maxQueued {
		go s.lost() // not here: the caller may hold what Lost wants
		s.queue, s.bytes = nil, size(m)
	}
	s.queue = append(s.queue, m)
}

// use sets the connection, which may be nil.
func (s *sender) use(c *channel) {
	s.conn.Store(c)
	if c != nil {
		signal(s.wake)
	}
}

// send sends what is queued. If the socket does not take it at once, run continues. To wake run for every message would take
// longer than to write it.
func (s *sender) send() {
	s.mu.Lock()
	bytes := s.bytes
	s.mu.Unlock()
	c := s.conn.Load()
	if bytes == 0 || c == nil {
		return
	}
	if bytes < writeSize && s.writing.TryLock() {
		all := c.idle() && s.sendNow(c)
		s.writing.Unlock()
		if all {
			return
		}
	}
	signal(s.wake)
}

// sendNow reports whether the socket has taken everything.
func (s *sender) sendNow(c *channel) bool {
	s.taken = s.take(s.taken)
	s.frames = s.frames[:0]
	for _, m := range s.taken {
		s.frames = appendMessage(s.frames, m)
	}
	all, err := c.writeNow(s.frames)
	return all && err == nil // the next write finds the error again
}

// take returns what waits. done is the slice that take has returned before.
func (s *sender) take(done []*raftpb.Message) []*raftpb.Message {
	clear(done)
	s.mu.Lock()
	defer s.mu.Unlock()
	taken := s.queue
	s.queue, s.bytes = done[:0], 0
	return taken
}

func (s *sender) drop() {
	s.take(nil)
	s.lost()
}

// lost makes Raft find out how far the follower's log goes.
func (s *sender) lost() {
	if r := s.remote.t.replica.Load(); r != nil && s.class == classLog {
		(*r).Lost(s.remote.id)
	}
}

// run sends what send has left, until the remote ends.
func (s *sender) run() {
	for {
		select {
		case <-s.wake:
		case <-s.remote.ctx.Done():
			return
		}
		if c := s.conn.Load(); c != nil && s.sendAll(c) != nil { // its reader notices that too
			s.lost()
		}
	}
}

// sendAll sends what is queued, and waits for the socket.
func (s *sender) sendAll(c *channel) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := c.flush(); err != nil {
		return err
	}
	s.taken = s.take(s.taken)
	s.frames = s.frames[:0]
	for i, m := range s.taken {
		s.frames = appendMessage(s.frames, m)
		if len(s.frames) < writeSize && i < len(s.taken)-1 {
			continue
		}
		if _, err := c.Write(s.frames); err != nil {
			return err
		}
		if s.frames = s.frames[:0]; cap(s.frames) > 4*writeSize {
			s.frames = nil
		}
	}
	return nil
}

// appendMessage appends a message as a frame.
func appendMessage(buf []byte, m *raftpb.Message) []byte {
	head := len(buf)
	buf, err := proto.MarshalOptions{}.MarshalAppend(append(buf, 0, 0, 0, 0), m)
	if err != nil {
		panic(err) // there are no required fields, and no text
	}
	binary.BigEndian.PutUint32(buf[head:], uint32(len(buf)-head-4))
	return buf
}

// receive gives the messages of a node to the replica, until the connection ends.
func (t *Transport) receive(c *channel, from uint64) {
	var reading handoff.Job
	ended := make(chan struct{})
	read := func() {
		var buf []byte
		for m := t.next(c, from, &buf); m != nil; m = t.next(c, from, &buf) {
			r := t.replica.Load()
			if r == nil || m.GetFrom() != from || m.GetTo() != t.self.Load().ID {
				continue
			}
			more := c.more() // before the connection may belong to another goroutine
			began := reading.Begin()
			if (*r).Step(m, more); !reading.End(began) {
				return
			}
		}
		close(ended)
	}
	reading.Init(read) // the leader must hear of this node while its disk stalls
	defer reading.Close()
	read()
	<-ended
}

// next reads a message into buf. It returns nil if the connection has ended.
func (t *Transport) next(c io.Reader, from uint64, buf *[]byte) *raftpb.Message {
	data, err := readFrame(c, *buf, maxMessage)
	if err != nil {
		return nil
	}
	m := &raftpb.Message{}
	if err := proto.Unmarshal(data, m); err != nil {
		t.log.printf("a message of node %x cannot be read: %v", from, err)
		return nil
	}
	if *buf = data[:0]; cap(data) > 4*writeSize {
		*buf = nil
	}
	return m
}

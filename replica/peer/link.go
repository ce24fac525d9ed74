package peer

import (
	"context"
	"encoding/binary"
	"maps"
	"sync"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/base/handoff"
	"github.com/evald/evald/internal/base/redial"
)

// A link sends the consensus's messages to one other node, over one connection after the other. While there is none, or
// when too much waits, messages are dropped: the consensus repeats what matters, and must never wait for a node.
//
// The other node answers only with heartbeats. They tell the replica that it is alive, also if its release has no sessions.
type link struct {
	t      *Transport
	node   cluster.Node
	member bool            // Members has named it. Guarded by Transport.mu
	ctx    context.Context // ends when the node is no member any more, or the transport closes
	end    context.CancelFunc
	wake   chan struct{} // holds a value while there is something in queue

	mu    sync.Mutex
	queue []*raftpb.Message
	bytes int // of the messages in queue, about

	writing sync.Mutex // held by whoever writes. It guards the fields below
	conn    *secured   // nil: none
	taken   []*raftpb.Message
	frames  []byte
}

const (
	maxQueued  = 64 << 20 // bytes of messages that wait for one node
	maxMessage = 256 << 20
)

// Members says who belongs to the cluster, this node included. Only these get messages, and nodes that send some: a new node
// does not know the members yet, and must answer them.
func (t *Transport) Members(nodes []cluster.Node) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old, links := *t.links.Load(), map[uint64]*link{}
	for _, n := range nodes {
		if t.isSelf(n) {
			continue
		}
		l := old[n.ID]
		if l == nil || l.node.FullAddr() != n.FullAddr() {
			l = t.newLink(n)
		}
		l.member = true
		links[n.ID] = l
	}
	for id, l := range old {
		switch from := t.from[id]; {
		case links[id] == l:
		case links[id] == nil && !l.member && from != nil:
			links[id] = l
		default:
			l.end()
			if links[id] == nil && from != nil { // it was removed. When it connects again, it is told so
				from.Close()
			}
		}
	}
	t.links.Store(&links)
}

// answerable makes sure that a node which sends messages can get some.
func (t *Transport) answerable(n cluster.Node) {
	if old := *t.links.Load(); old[n.ID] == nil && !t.isSelf(n) {
		links := maps.Clone(old)
		links[n.ID] = t.newLink(n)
		t.links.Store(&links)
	}
}

// isSelf reports whether a node is this one, or what this one was before its directory was emptied.
func (t *Transport) isSelf(n cluster.Node) bool {
	self := t.self.Load()
	return n.ID == self.ID || n.Host == self.Host && n.Port == self.Port
}

func (t *Transport) newLink(n cluster.Node) *link {
	l := &link{t: t, node: n, wake: make(chan struct{}, 1)}
	l.ctx, l.end = context.WithCancel(t.ctx)
	if t.ctx.Err() == nil {
		t.running.Go(l.run)
	}
	return l
}

// Send sends messages to the members they name. It never waits, and may lose any. The messages must not change any more.
func (t *Transport) Send(messages []*raftpb.Message) {
	links := *t.links.Load()
	for _, m := range messages {
		if l := links[m.GetTo()]; l != nil {
			l.add(m)
		}
	}
	for _, l := range links {
		l.send()
	}
}

func size(m *raftpb.Message) int {
	n := 64
	for _, e := range m.GetEntries() {
		n += len(e.GetData()) + 32
	}
	return n
}

func (l *link) add(m *raftpb.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes += size(m); l.bytes > maxQueued {
		go l.lost() // not here: the caller may hold what Lost wants
		l.queue, l.bytes = nil, size(m)
	}
	l.queue = append(l.queue, m)
}

// send sends what is queued. If the socket does not take it at once, run goes on. To wake run for every message would take
// longer than to write it.
func (l *link) send() {
	l.mu.Lock()
	bytes := l.bytes
	l.mu.Unlock()
	if bytes == 0 {
		return
	}
	if bytes < writeSize && l.writing.TryLock() {
		all := l.conn != nil && len(l.conn.rest) == 0 && l.sendNow()
		l.writing.Unlock()
		if all {
			return
		}
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// sendNow reports whether the socket has taken everything.
func (l *link) sendNow() bool {
	l.taken = l.take(l.taken)
	l.frames = l.frames[:0]
	for _, m := range l.taken {
		l.frames = appendMessage(l.frames, m)
	}
	all, err := l.conn.writeNow(l.frames)
	return all && err == nil // the next write finds the error again
}

// take returns what waits. done is the slice that take has returned before.
func (l *link) take(done []*raftpb.Message) []*raftpb.Message {
	clear(done)
	l.mu.Lock()
	defer l.mu.Unlock()
	taken := l.queue
	l.queue, l.bytes = done[:0], 0
	return taken
}

func (l *link) lost() {
	if r := l.t.replica.Load(); r != nil {
		(*r).Lost(l.node.ID)
	}
}

func (l *link) heard() {
	if r := l.t.replica.Load(); r != nil {
		(*r).Heard(l.node.ID)
	}
}

// run keeps a connection to the node.
func (l *link) run() {
	addr := l.node.FullAddr()
	for retry := redial.Backoff(0); ; {
		c, _, err := l.t.dial(l.ctx, l.node, wantMessages, l.node.ID)
		if err == nil {
			retry = 0
			err = l.write(c)
			c.Abort()
		}
		l.take(nil)
		l.lost()
		if !retry.Wait(l.ctx) {
			return
		}
		l.t.log.printf("no connection to %s: %v", addr, cause(err))
	}
}

// write sends what is queued until the connection breaks.
func (l *link) write(c *secured) error {
	broken := make(chan error, 1)
	go func() {
		err := awaitHeartbeats(c, l.heard)
		c.Abort() // write may be waiting for the other node
		broken <- err
	}()
	l.use(c)
	defer l.use(nil)
	for {
		select {
		case <-l.wake:
		case err := <-broken:
			return err
		}
		if err := l.sendAll(c); err != nil {
			return err
		}
	}
}

func (l *link) use(c *secured) {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.conn = c
}

// sendAll sends what is queued, and waits for the socket.
func (l *link) sendAll(c *secured) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := c.flush(); err != nil {
		return err
	}
	l.taken = l.take(l.taken)
	l.frames = l.frames[:0]
	for i, m := range l.taken {
		l.frames = appendMessage(l.frames, m)
		if len(l.frames) < writeSize && i < len(l.taken)-1 {
			continue
		}
		if _, err := c.Write(l.frames); err != nil {
			return err
		}
		if l.frames = l.frames[:0]; cap(l.frames) > 4*writeSize {
			l.frames = nil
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

// receive gives the messages of a node to the replica.
func (t *Transport) receive(c *secured, node cluster.Node) {
	from := node.ID
	t.mu.Lock()
	if old := t.from[from]; old != nil { // it has given that connection up
		old.Close()
	}
	t.from[from] = c
	t.answerable(node)
	t.mu.Unlock()
	ctx, end := context.WithCancel(t.ctx)
	defer func() {
		end()
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.from[from] == c {
			delete(t.from, from)
		}
	}()
	t.running.Go(func() { sendHeartbeats(ctx, c) })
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
func (t *Transport) next(c *secured, from uint64, buf *[]byte) *raftpb.Message {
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

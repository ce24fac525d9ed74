package server

import (
	"bytes"
	"unsafe"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/pubsub"
)

// The messages of PUBLISH, keyspace events and invalidations are collected while a unit runs. Their memory
// counts for the unit. They go out when it has ended.

// outbox collects the messages of the running unit, and delivers them through the reply gate when it ends.
type outbox struct {
	config  *config.Table
	ks      *engine.Keyspace
	clients *clients
	gate    *gate
	running *running
	group   *groupStream

	lost map[uint64]bool // IDs of closed clients that may have missed a redirected invalidation: see push_redirect.go

	pushes // exchanged while a unit is preempted
}

// pushes are the messages of the running unit.
type pushes struct {
	list       pushList
	firstEvent int    // in list, once the unit's keyspace events have been added; else 0
	buf        []byte // short strings are copied into it
}

// push is one message for one client.
type push struct {
	c                *conn
	kind             string // the first word of a message or of a command for another node; or invalidate, flush, broken or overflow
	pattern          string // pmessage: the pattern; invalidate: the prefix of a broadcast client
	channel, payload []byte
	keys             [][]byte // invalidate: the keys
	at               int      // its place in the list
	order            int      // among the keyspace events: see Keyspace.EventPosition
}

const pushChunk = 64 << 10 // bytes of a buffer for short strings

// copy returns a copy of b that stays until the unit ends.
func (o *outbox) copy(b []byte) []byte {
	if len(b) > pushChunk/8 {
		o.ks.Hold(len(b))
		return bytes.Clone(b)
	}
	if cap(o.buf)-len(o.buf) < len(b) {
		o.buf = make([]byte, 0, pushChunk)
		o.ks.Hold(pushChunk)
	}
	from := len(o.buf)
	o.buf = append(o.buf, b...)
	return o.buf[from:len(o.buf):len(o.buf)]
}

// send queues a message for c. If more is queued already than client-output-buffer-limit allows, c gets no more messages and is closed
// when the unit ends.
func (o *outbox) send(c *conn, kind, pattern string, m *pubsub.Message) {
	if limit := o.config.OutputLimits[config.ClassPubSub].Hard; limit == 0 || c.usage.queued < limit {
		o.save(m)
		o.queue(push{c: c, kind: kind, pattern: pattern, channel: m.Channel, payload: m.Payload})
	} else if once := (invalidation{c: c, overflow: true}); o.list.told[once] == nil {
		o.queue(push{c: c, kind: "overflow"})
		o.list.tell(once, o.list.at(o.list.len()-1))
	}
}

// pass queues a message on its way to other processes. Only the unit's own limits apply to it.
func (o *outbox) pass(c *conn, kind string, m *pubsub.Message) {
	o.save(m)
	o.queue(push{c: c, kind: kind, channel: m.Channel, payload: m.Payload})
}

// save makes the bytes of m stay until the unit ends. They are copied once, for the first receiver.
func (o *outbox) save(m *pubsub.Message) {
	if !m.Saved {
		m.Channel, m.Payload, m.Saved = o.copy(m.Channel), o.copy(m.Payload), true
	}
}

// queue adds a message.
func (o *outbox) queue(p push) {
	n := p.size()
	p.order = o.ks.EventPosition()
	p.c.usage.queued += n
	o.ks.Hold(n + int(unsafe.Sizeof(p)))
	o.list.append(p)
}

// size returns how many bytes the client gets at most, so that its buffer need not grow while they are written.
func (p *push) size() int {
	n := 60 + len(p.pattern) + len(p.channel) + len(p.payload)
	for _, k := range p.keys {
		n += 14 + len(k)
	}
	return n
}

// drop removes the messages after the first n. The commands that sent them have been undone.
func (o *outbox) drop(n int) {
	for i := n; i < o.list.len(); i++ {
		p := o.list.at(i)
		p.c.usage.queued -= p.size()
	}
	o.list.truncate(n)
	o.firstEvent = 0
	o.running.invalidated = 0
}

// addEvents adds the messages for the unit's keyspace events, when it can no longer roll back.
func (o *outbox) addEvents(publish func(engine.Event, []byte)) {
	o.firstEvent = o.list.len()
	o.ks.EachEvent(publish)
}

// deliver writes the collected messages to the output of their clients. They are held until turn seq is durable.
func (o *outbox) deliver(seq uint64) {
	o.writeAll(seq)
	o.list.truncate(0)
	o.buf, o.firstEvent = o.buf[:0], 0
}

// writeAll writes the invalidations first, so that a client which reacts to a message finds no older value in its cache. The messages and
// keyspace events follow in the order of their commands.
func (o *outbox) writeAll(seq uint64) {
	n := o.list.len()
	for i := range n {
		if p := o.list.at(i); p.invalidates() {
			o.write(p, seq)
		}
	}
	for message, event := 0, o.firstEvent; message < o.firstEvent || event < n; {
		next := &message
		if message == o.firstEvent || event < n && o.list.at(event).order < o.list.at(message).order {
			next = &event
		}
		if p := o.list.at(*next); !p.invalidates() {
			o.write(p, seq)
		}
		*next++
	}
}

func (p *push) invalidates() bool { return p.kind == "invalidate" || p.kind == "flush" }

// immediately delivers at once what f publishes. A unit may be running, whose own messages wait for its end.
func (o *outbox) immediately(f func()) {
	if o.list.len() > 0 {
		defer func(unit pushes) { o.pushes = unit }(o.pushes)
		o.pushes = pushes{}
	}
	f()
	o.deliver(0)
}

// write writes a message to its client's output. The client's first message makes room for all of them.
func (o *outbox) write(p *push, seq uint64) {
	switch {
	case p.kind == pubsub.Submit || p.kind == pubsub.ShardSubmit:
		o.submit(p)
		return
	case p.c.flags&closed != 0:
		p.c.usage.queued = 0
		return
	case p.kind == "overflow":
		o.clients.closeAtLimit(p.c)
		return
	}
	if saved := p.c.keepApart(); saved != nil {
		defer p.c.out.Resume(saved)
	}
	w, from := p.c.out.Writer(), p.c.out.Mark()
	if p.c.usage.queued > pushChunk {
		p.c.out.Grow(p.c.usage.queued)
	}
	p.c.usage.queued = 0
	p.c.out.Limit(o.clients.outputRoom(p.c))
	switch p.kind {
	case "pmessage":
		w.Push(4)
		w.BulkString(p.kind)
		w.BulkString(p.pattern)
		w.Bulk(p.channel)
		w.Bulk(p.payload)
	case "invalidate":
		o.writeInvalidation(p.c, p.keys, seq)
	case "flush":
		o.writeInvalidation(p.c, nil, seq)
	case "broken":
		p.c.reportBrokenRedirect()
	default:
		w.Push(3)
		w.BulkString(p.kind)
		w.Bulk(p.channel)
		w.Bulk(p.payload)
	}
	o.gate.hold(p.c, from, seq)
	o.clients.wrote(p.c)
	o.clients.limitOutput(p.c)
}

// keepApart makes a message late output if CLIENT REPLY may drop what precedes it. The caller must then call Resume with the result.
func (c *conn) keepApart() *output.Saved {
	if c.flags&(isMuted|isPreempted) != isMuted {
		return nil
	}
	saved := new(output.Saved)
	c.out.Suspend(saved)
	return saved
}

// submit passes the message of a follower's client to the leader. The unit's reply waits until that has taken it.
func (o *outbox) submit(p *push) {
	p.c.usage.queued = 0
	m := pubsub.Message{Sharded: p.kind == pubsub.ShardSubmit, Channel: p.channel, Payload: p.payload}
	if ticket := o.group.Submit((*groupConn)(p.c), &m); ticket != 0 {
		p.c.out.Delay(o.running.replyAt, ticket)
	}
}

// invalidate collects an invalidation for c. A broadcast client gets one message for each prefix,
// with each key once.
func (o *outbox) invalidate(c *conn, key []byte, prefix string) {
	l := &o.list
	if l.told[invalidation{c: c, prefix: prefix, key: string(key)}] != nil {
		return
	}
	o.ks.Hold(int(unsafe.Sizeof(invalidation{})))
	key = o.copy(key)
	every := invalidation{c: c, prefix: prefix, any: true}
	p := l.told[every]
	if p != nil && c.Tracking.Bcast {
		p.keys = append(p.keys, key)
		c.usage.queued += 14 + len(key)
	} else {
		o.queue(push{c: c, kind: "invalidate", keys: [][]byte{key}, pattern: prefix})
		p = l.at(l.len() - 1)
		l.tell(every, p)
	}
	l.tell(invalidation{c: c, prefix: prefix, key: unsafe.String(unsafe.SliceData(key), len(key))}, p)
}

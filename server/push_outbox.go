package server

import (
	"bytes"
	"unsafe"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/config"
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

	pushes // exchanged while a unit is preempted
}

// pushes are the messages of the running unit.
type pushes struct {
	list pushList
	buf  []byte // short strings are copied into it
}

// push is one message for one client.
type push struct {
	c                *conn
	kind             string // message, pmessage, smessage, invalidate or flush
	pattern          string // pmessage: the pattern; invalidate: the prefix of a broadcast client
	channel, payload []byte
	keys             [][]byte // invalidate: the keys
	at               int      // its place in the list
}

const pushChunk = 64 << 10 // bytes of a buffer for short strings

// save returns a copy of b that stays until the unit ends.
func (o *outbox) save(b []byte) []byte {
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

// message is a published message. Its bytes are copied when the first client gets it.
type message struct {
	channel, payload []byte
	saved            bool
}

// send queues a message for c. If more is queued already than client-output-buffer-limit allows, c gets no
// more messages and is closed when the unit ends.
func (o *outbox) send(c *conn, kind, pattern string, m *message) {
	if limit := o.config.OutputLimits[config.ClassPubSub].Hard; limit > 0 && c.usage.queued >= limit {
		return
	}
	if !m.saved {
		m.channel, m.payload, m.saved = o.save(m.channel), o.save(m.payload), true
	}
	o.queue(push{c: c, kind: kind, pattern: pattern, channel: m.channel, payload: m.payload})
}

// queue adds a message.
func (o *outbox) queue(p push) {
	n := p.size()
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
	o.running.invalidated = 0
}

// deliver writes the collected messages to the output of their clients. They are held until turn seq is durable.
func (o *outbox) deliver(seq uint64) {
	o.writeAll(seq)
	o.list.truncate(0)
	o.buf = o.buf[:0]
}

// writeAll writes the invalidations first, so that a client which reacts to a message finds no older value in its cache.
func (o *outbox) writeAll(seq uint64) {
	for _, invalidations := range [...]bool{true, false} {
		for i := range o.list.len() {
			if p := o.list.at(i); p.invalidates() == invalidations && p.c.flags&closed == 0 {
				o.write(p, seq)
			}
		}
	}
}

func (p *push) invalidates() bool { return p.kind == "invalidate" || p.kind == "flush" }

// immediately delivers at once what f publishes. A unit may be running, whose own messages wait for its end.
func (o *outbox) immediately(f func()) {
	list := o.list
	o.list = pushList{}
	f()
	o.writeAll(0)
	o.list = list
}

// write writes a message to its client's output. The client's first message makes room for all of them.
func (o *outbox) write(p *push, seq uint64) {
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

// invalidate collects an invalidation for c. A broadcast client gets one message for each prefix,
// with each key once.
func (o *outbox) invalidate(c *conn, key []byte, prefix string) {
	l := &o.list
	if l.told[invalidation{c: c, prefix: prefix, key: string(key)}] != nil {
		return
	}
	if l.told == nil {
		l.told = map[invalidation]*push{}
	}
	o.ks.Hold(int(unsafe.Sizeof(invalidation{})))
	key = o.save(key)
	every := invalidation{c: c, prefix: prefix, any: true}
	p := l.told[every]
	if p != nil && c.Tracking.Bcast {
		p.keys = append(p.keys, key)
		c.usage.queued += 14 + len(key)
	} else {
		o.queue(push{c: c, kind: "invalidate", keys: [][]byte{key}, pattern: prefix})
		p = l.at(l.len() - 1)
		l.told[every] = p
	}
	l.told[invalidation{c: c, prefix: prefix, key: unsafe.String(unsafe.SliceData(key), len(key))}] = p
}

// writeInvalidation writes an invalidation to c, or to the client that c redirects to. It is held until
// turn seq is durable. Without keys it stands for all keys.
func (o *outbox) writeInvalidation(c *conn, keys [][]byte, seq uint64) {
	to := c
	if t := c.Tracking; t != nil && t.Redirect != 0 {
		if to = o.clients.byID[t.Redirect]; to == nil {
			if !t.Broken && c.out.Writer().RESP3 {
				c.out.Writer().Push(2)
				c.out.Writer().BulkString("tracking-redir-broken")
				c.out.Writer().Int(int64(t.Redirect))
			}
			t.Broken = true
			return
		}
	}
	w, from := to.out.Writer(), to.out.Mark()
	to.out.Limit(o.clients.outputRoom(to))
	switch {
	case w.RESP3:
		w.Push(2)
		w.BulkString("invalidate")
	case to != c && to.Subs != nil && to.subscribed("__redis__:invalidate"):
		w.Push(3)
		w.BulkString("message")
		w.BulkString("__redis__:invalidate")
	default:
		return // RESP2 has no messages for a client without redirection
	}
	if keys == nil {
		w.NilArray()
	} else {
		w.Array(len(keys))
	}
	for _, k := range keys {
		w.Bulk(k)
	}
	to.out.Exempt(from)
	o.gate.hold(to, from, seq)
	o.clients.wrote(to)
}

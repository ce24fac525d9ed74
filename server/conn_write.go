package server

import (
	"strings"
	"syscall"

	"github.com/evald/evald/internal/base/bigcopy"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/server/resp"
)

// Replies and messages wait in the connection's buffer until the commit that holds them back is durable and
// the socket has room.

// wrote puts c on the list of connections with new output.
func (l *clients) wrote(c *conn) {
	if c.flags&(dirtyOut|closed) == 0 {
		c.flags |= dirtyOut
		l.dirty = append(l.dirty, c)
	}
}

// flush sends the output that no commit holds back, and frees the part of the buffer that has been sent.
func (l *clients) flush(c *conn) {
	if !l.transmit(c) {
		return
	}
	switch left := len(c.out.Buf) - c.sent; {
	case left == 0:
		if cap(c.out.Buf) > keepOutput {
			c.out.Release()
		}
		c.out.Buf, c.sent, c.settled = c.out.Buf[:0], 0, 0
		if c.flags&closeAfter != 0 && c.secure.unsent() == 0 {
			l.close(c)
		}
	case c.sent > left && c.sent > keepOutput:
		bigcopy.Copy(c.out.Buf, c.out.Buf[c.sent:])
		for i := range c.holds {
			c.holds[i].from -= c.sent
		}
		c.out.Buf, c.sent, c.settled = c.out.Buf[:left], 0, max(0, c.settled-c.sent)
	}
	if c.flags&closed == 0 {
		held := 0
		if len(c.holds) > 0 {
			held = len(c.out.Buf) - c.holds[0].from
		}
		c.notices = min(c.notices, held)
		l.recount(c)
		l.caughtUp(c)
	}
}

// transmit sends the output up to the first reply that is held back. It returns false if the client has gone.
func (l *clients) transmit(c *conn) bool {
	if c.flags&isPreempted != 0 {
		return true // its output is incomplete
	}
	end := c.free()
	if (c.sent < end || c.secure.unsent() > 0) && c.flags&wantWrite == 0 {
		n, err := c.send(c.out.Buf[c.sent:end])
		if err != nil {
			l.hangUp(c)
			return false
		}
		l.sentTo(c, n)
		if c.sent < end || c.secure.unsent() > 0 {
			c.flags |= wantWrite
			l.watchSocket(c)
		}
	}
	return true
}

// sendMany sends the output of many connections with one system call. flush then handles what is left: errors, full sockets,
// connections without a socket, and TLS output beyond sealSize in total.
func (l *clients) sendMany(list []*conn) {
	if len(list) < 2 || !l.sockets.poll.Many() {
		return
	}
	ts, sealed := l.sockets.transfers[:0], l.sockets.sealed[:0]
	for _, c := range list {
		if c.flags&(closed|wantWrite) != 0 || c.fd < 0 || !c.secure.batchable() || c.executing() || c.sent >= c.free() {
			continue
		}
		out := c.out.Buf[c.sent:c.free()]
		if c.secure != nil {
			if len(sealed)+len(out) > sealSize {
				continue
			}
			records, err := c.secure.seal(sealed, out)
			if err != nil { // crypto/tls repeats it to flush
				continue
			}
			l.sentTo(c, len(out))
			out, sealed = records[len(sealed):], records
		}
		ts = append(ts, poll.Transfer{FD: c.fd, Buf: out})
	}
	l.sockets.poll.Send(ts)
	for _, t := range ts {
		if c := l.byFD[t.FD]; c.secure != nil {
			c.secure.keep(t.Buf[t.N:])
		} else {
			l.sentTo(c, t.N)
		}
	}
	clear(ts)
	l.sockets.transfers, l.sockets.sealed = ts[:0], sealed
}

// free returns where the output ends that no commit holds back.
func (c *conn) free() int {
	if len(c.holds) > 0 {
		return c.holds[0].from
	}
	return len(c.out.Buf)
}

// sentTo notes that c's socket has taken n bytes.
func (l *clients) sentTo(c *conn, n int) {
	c.sent += n
	c.delivered += uint64(n)
	l.stats.BytesOut += uint64(n)
}

// send hands bytes to the socket or to the stream's writer and returns how many it took.
func (c *conn) send(b []byte) (int, error) {
	switch {
	case c.internal != nil:
		c.internal.sink.replies(b)
		return len(b), nil
	case c.stream != nil:
		c.stream.write(b)
		return len(b), nil
	case c.secure != nil:
		return c.s.tls.send(c, b)
	}
	n, err := poll.Write(c.fd, b)
	if err == syscall.EAGAIN || err == syscall.EINTR {
		return 0, nil
	}
	return n, err
}

// awaitsRoom reports whether c has output for which the socket had no room. Nothing is sent to a client that has gone, and the
// poller no longer watches its socket.
func (c *conn) awaitsRoom() bool { return c.flags&(wantWrite|closed|hungUp) == wantWrite }

// writable resumes sending when a socket that was full has room again.
func (l *clients) writable(c *conn) {
	if !c.awaitsRoom() {
		return
	}
	c.flags &^= wantWrite
	l.watchSocket(c)
	l.flush(c)
}

// limitOutput closes a client whose output has passed client-output-buffer-limit.
func (l *clients) limitOutput(c *conn) {
	if len(c.out.Buf) < keepOutput && !c.out.Refused && c.softSince == 0 && c.stream == nil || c.flags&closed != 0 {
		return
	}
	if c.isReplica() { // replication has its own limits
		return
	}
	limit, n := l.config.OutputLimits[c.class()], c.unsent()
	over := limit.Hard > 0 && n >= limit.Hard || c.out.Refused
	if limit.Soft > 0 && n >= limit.Soft {
		if c.softSince == 0 {
			c.softSince = l.clock.Uptime
		}
		over = over || l.clock.Uptime-c.softSince > int64(limit.Seconds)*1000
	} else {
		c.softSince = 0
	}
	if over {
		l.log.Warn("closing client that reached its output buffer limit", "client", c)
		l.stats.OutputBufferDisconnects++
		l.close(c)
	}
}

// outputRoom returns how long c's output may get while the next command runs. If c's class has no hard
// limit, the command may add DefaultLimit bytes: no reply may be endless.
func (l *clients) outputRoom(c *conn) int {
	if hard := l.config.OutputLimits[c.class()].Hard; hard > 0 {
		return c.sent + hard
	}
	return len(c.out.Buf) + resp.DefaultLimit
}

// class is the client's class for output limits and CLIENT KILL TYPE.
func (c *conn) class() int {
	if c.isReplica() {
		return config.ClassReplica
	}
	if c.subs.count() > 0 || c.flags&(monitoring|link) != 0 || c.proxied != nil && strings.Contains(c.proxied.flags, "P") {
		return config.ClassPubSub
	}
	return config.ClassNormal
}

// unsent is the output that the client has not taken, held replies included.
func (c *conn) unsent() int {
	n := len(c.out.Buf) - c.sent + c.secure.unsent()
	if c.stream != nil {
		n += c.stream.unsent()
	}
	return n
}

// flushAll sends all new output, and closes the sockets of dropped connections.
func (l *clients) flushAll() {
	l.sendMany(l.dirty)
	held := false // by a commit: it tells nothing about a client that it has not taken such output
	for i := 0; i < len(l.dirty); i++ {
		c := l.dirty[i]
		l.dirty[i] = nil
		c.flags &^= dirtyOut
		if c.flags&closed == 0 && !c.executing() {
			l.flush(c)
			l.limitOutput(c)
			held = held || len(c.holds) > 0
		}
	}
	l.dirty = l.dirty[:0]
	if !held {
		l.evict()
	}
	if c := l.running.client; c != nil && len(c.out.Buf) > c.sent {
		l.wrote(c) // the client of a busy script, whose unit is not over
	}
	for i, c := range l.closing {
		l.closing[i] = nil
		c.closeSocket()
		if !c.executing() { // else its command still uses them
			c.in.End()
			c.out.Release()
		}
	}
	l.closing = l.closing[:0]
}

// keepOutput is the largest output buffer that a connection keeps when it is empty.
const keepOutput = 16 << 10

// outputAhead is how much output a client may leave unread before its next command waits. The loop still receives from it,
// because many clients send everything before they read, and the command runs anyway once input exceeds output. So a
// client holds little more memory than it has sent, plus one reply.
const outputAhead = 128 << 10

// lags reports whether c has so much output left that its next command must wait.
func (c *conn) lags() bool {
	n := len(c.out.Buf) - c.sent
	if c.stream != nil {
		n += c.stream.unsent()
	}
	return n > outputAhead && n > c.in.Pending() && !c.isReplica()
}

// caughtUp lets c continue if it has waited until it has taken replies.
func (l *clients) caughtUp(c *conn) {
	if c.flags&isLagging != 0 && !c.lags() {
		c.flags &^= isLagging
		l.resumeLater(c)
	}
}

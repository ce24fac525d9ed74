package server

import (
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/config"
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
	c.out.Compact()
	if c.flags&closeAfter != 0 && c.out.Unsent() == 0 && !c.transport.Blocked() {
		l.closeWhenSent(c)
	}
	if c.flags&closed == 0 {
		l.recount(c)
		l.caughtUp(c)
	}
}

// closeWhenSent closes a client whose transport has taken all output, unless an I/O thread still has some of it.
func (l *clients) closeWhenSent(c *conn) {
	if c.socket.InFlight() == 0 {
		l.close(c)
	}
	c.awaitThread()
}

// awaitThread asks for a call of writable when the client's I/O thread has sent its output, if it has any.
func (c *conn) awaitThread() {
	if c.socket.InFlight() > 0 && c.flags&wantWrite == 0 {
		c.flags |= wantWrite
		c.watch()
	}
}

// transmit sends the output up to the first reply that is held back. It returns false if the client has gone.
func (l *clients) transmit(c *conn) bool {
	if c.flags&isPreempted != 0 {
		return true // its output is incomplete
	}
	ready := c.out.Sendable()
	if (len(ready) > 0 || c.transport.Blocked()) && c.flags&wantWrite == 0 {
		if c.Subs != nil && c.peer.origin.node != 0 {
			c.s.group.stampMessages(c)
		}
		n, err := c.transport.Send(ready)
		if err != nil {
			l.hangUp(c)
			return false
		}
		c.sent(n)
		if n < len(ready) || c.transport.Blocked() {
			c.flags |= wantWrite
			c.watch()
		}
	}
	return true
}

// sent records that the transport has taken n bytes. A replica shows only by its input that it is alive.
func (c *conn) sent(n int) {
	if c.out.Sent(n); n > 0 && c.replica == nil {
		c.active = c.s.clock.Uptime
	}
}

// sendMany sends the output of many connections with one system call. flush then handles what is left: errors, full sockets, and
// output that does not fit into a batch.
func (l *clients) sendMany(list []*conn) {
	if len(list) < 2 || l.sockets.Threaded() || !l.sockets.Kernel.Many() {
		return
	}
	batch := l.sending[:0]
	for _, c := range list {
		if c.flags&(closed|wantWrite) != 0 || c.socket == nil || c.executing() {
			continue
		}
		if ready := c.out.Sendable(); len(ready) > 0 && l.sockets.Queue(c.socket, ready) {
			batch = append(batch, c)
		}
	}
	for i, n := range l.sockets.SendQueued() {
		batch[i].sent(n)
	}
	clear(batch)
	l.sending = batch
}

// awaitsRoom reports whether c has output for which the socket had no room. Nothing is sent to a client that has gone, and the
// poller no longer watches its socket.
func (c *conn) awaitsRoom() bool { return c.flags&(wantWrite|closed|hungUp) == wantWrite }

// writable resumes sending when the transport has room again. Output of this turn is left to flushAll, because the gate may yet hold
// it (confirmReads), and so is that of a running command.
func (l *clients) writable(c *conn) {
	if c.flags&(closed|hungUp) != 0 {
		return
	}
	if c.flags&wantWrite != 0 {
		c.flags &^= wantWrite
		c.watch()
	}
	if c.flags&dirtyOut == 0 && !c.executing() {
		l.flush(c)
	}
}

// mayExceedLimit reports whether limitOutput needs to look at c.
func (c *conn) mayExceedLimit() bool {
	return c.out.Len() >= keepOutput || c.out.Overflowed() || c.usage.softSince != 0
}

// limitOutput closes a client whose output has passed client-output-buffer-limit.
func (l *clients) limitOutput(c *conn) {
	if !c.mayExceedLimit() || c.flags&closed != 0 {
		return
	}
	if c.isReplica() { // replication has its own limits
		return
	}
	limit, n := l.config.OutputLimits[c.class()], c.unsent()
	over := limit.Hard > 0 && n >= limit.Hard || c.out.Overflowed()
	if limit.Soft > 0 && n >= limit.Soft {
		if c.usage.softSince == 0 {
			c.usage.softSince = l.clock.Uptime
		}
		over = over || l.clock.Uptime-c.usage.softSince > int64(limit.Seconds)*1000
	} else {
		c.usage.softSince = 0
	}
	if over {
		l.closeAtLimit(c)
	}
}

func (l *clients) closeAtLimit(c *conn) {
	l.log.Warn("closing client that reached its output buffer limit", "client", c)
	l.stats.OutputBufferDisconnects++
	l.close(c)
}

// outputRoom returns how long c's unsent output may get while the next command runs. If c's class has no hard
// limit, the command may add DefaultLimit bytes: no reply may be endless.
func (l *clients) outputRoom(c *conn) int {
	room := c.out.Unsent() + resp.DefaultLimit
	if hard := l.config.OutputLimits[c.class()].Hard; hard > 0 {
		room = hard
	}
	if c.awaitsResponse() {
		room = min(room, l.http.Room(c.usage.charged, c))
	}
	return room
}

// class is the client's class for output limits and CLIENT KILL TYPE.
func (c *conn) class() int {
	if c.isReplica() {
		return config.ClassReplica
	}
	if c.Subs.Count() > 0 || c.Monitoring || c.kind == peerLink || c.proxied != nil && strings.Contains(c.proxied.flags, "P") {
		return config.ClassPubSub
	}
	return config.ClassNormal
}

// unsent is the output that the client has not taken, held replies included.
func (c *conn) unsent() int { return c.out.Unsent() + c.transport.Unsent() }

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
			if c.socket.Draining() {
				l.drainNearLimit(c)
			}
			l.limitOutput(c)
			held = held || c.out.Held()
		}
	}
	l.dirty = l.dirty[:0]
	if !held {
		l.evict()
	}
	if c := l.running.client; c != nil && c.out.Unsent() > 0 {
		l.wrote(c) // the client of a busy script, whose unit is not over
	}
	for i, c := range l.closing {
		l.closing[i] = nil
		c.transport.Close(false)
		if !c.executing() { // else its command still uses them
			c.in.End()
			c.out.Free()
		}
	}
	l.closing = l.closing[:0]
	l.sockets.Flush()
}

// keepOutput is the largest output buffer that a connection keeps when it is empty.
const keepOutput = command.SmallOutput

// outputAhead is how much output a client may leave unread before its next command waits. The loop still receives from it,
// because many clients send everything before they read, and the command runs anyway once input exceeds output. So a
// client holds little more memory than it has sent, plus one reply.
const outputAhead = 128 << 10

// lags reports whether c has so much output left that its next command must wait.
func (c *conn) lags() bool {
	n := c.out.Unsent() + c.socket.InFlight()
	return n > outputAhead && n > c.in.Pending() && !c.isReplica() && c.kind != peerLink
}

// caughtUp lets c continue if it has waited until it has taken replies.
func (l *clients) caughtUp(c *conn) {
	switch {
	case c.flags&isLagging == 0:
	case c.lags():
		c.awaitThread()
	default:
		c.flags &^= isLagging
		l.resumeLater(c)
	}
}

package server

// How a connection ends. What its client has sent still runs after a close, up to the first command whose wait does not survive that
// (conn_wait.go). Redis would have run those commands before it saw the end, so clients such as `nc -N` and ioredis rely on it.
//
//	inputEnded   a half close, or a close that looks like one: the replies are still sent
//	hangUp       the client has gone: they are dropped
//	windDown     closes either kind of client when nothing is left to run

import (
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/session"
)

// halfClosedTimeout is how long, in ms, a half-closed client can wait without progress. It looks the same as a client that has given up,
// and during a disk stall those must not use up maxclients.
const halfClosedTimeout = 1000

// hasWork reports whether c has commands that must run even if its input has ended.
func (c *conn) hasWork() bool {
	switch {
	case c.flags&closeAfter != 0:
		return false
	case c.flags&(isResumed|isLagging) != 0 && (c.in.Pending() > 0 || c.wait.postponed()):
		return true
	case c.wait.reason == forTask && c.flags&hungUp != 0: // the task continues by itself
		return c.in.Pending() > 0
	}
	return c.wait.rule().survivesClose
}

func (l *clients) inputEnded(c *conn) {
	if c.inputDone || c.class() != config.ClassNormal {
		l.hangUp(c)
		return
	}
	c.inputDone = true
	c.watch()
	l.windDown(c)
}

func (l *clients) hangUp(c *conn) {
	if c.flags&(hungUp|closed) != 0 {
		return
	}
	if c.flags |= hungUp; c.executing() || !c.hasWork() {
		l.close(c)
		return
	}
	c.flags = c.flags&^isLagging | wantWrite // nothing is sent any more
	c.Replies |= session.RepliesOff
	if c.socket != nil {
		c.socket.Unwatch() // it would be ready for ever
		c.drain()
	}
	c.out.Discard()
	if c.wait.reason == notWaiting {
		l.resumeLater(c)
	}
}

// windDown is called whenever a client whose input has ended has had its turn.
func (l *clients) windDown(c *conn) {
	c.active = l.clock.Uptime
	switch {
	case c.flags&closed != 0 || c.executing():
	case c.flags&hungUp != 0:
		if c.out.Discard(); !c.hasWork() {
			l.close(c)
		}
		l.caughtUp(c)
	case c.hasWork():
	case c.unsent() == 0:
		l.close(c)
	default:
		c.s.waits.remove(c)
		c.dismiss()
	}
}

// finishOutput dismisses the clients whose replies the last turn of a shutdown could not send. It reports whether all of them have
// taken those, or have stopped reading.
func (l *clients) finishOutput() (done bool) {
	done = true
	for _, c := range l.all {
		if c.unsent() <= keepOutput && !c.awaitsRoom() || c.class() != config.ClassNormal || c.executing() || c.wait.rule().delaysShutdown {
			continue
		}
		if c.flags&closeAfter == 0 {
			c.active = l.clock.Uptime
			c.dismiss()
		}
		done = done && l.clock.Uptime-c.active > halfClosedTimeout
	}
	return done
}

// endIfIdle applies the timeouts. As in Redis, a client is not idle while it waits for the server, for whatever reason, or takes output.
func (l *clients) endIfIdle(c *conn, idle int64) {
	switch limit := int64(l.config.Timeout) * 1000; {
	case c.executing():
	case c.inputDone:
		if idle > halfClosedTimeout && !c.wait.rule().keepsHalfClosed {
			l.hangUp(c)
		}
	case limit == 0 || idle <= limit:
	case c.wait.reason != notWaiting, c.out.Held() && !c.awaitsRoom(), c.flags&(isResumed|dirtyOut) != 0:
	case c.kind == peerLink, c.kind == internalClient, c.Monitoring, c.Subs.Count() > 0, c.isReplica():
	default:
		l.logEvent("closing idle client", c)
		l.close(c)
	}
}

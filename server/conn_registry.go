package server

import (
	"cmp"
	"context"
	"log/slog"
	"math/bits"
	"slices"

	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/rest"
	"github.com/evald/evald/server/internal/stats"
	"github.com/evald/evald/server/logs"
)

// This file has the registry of connections, and their limits on idle time and memory. It runs on the loop.

// clients owns the connections: their registry, their output and their memory. It runs no commands.
type clients struct {
	config  *config.Table
	clock   *clock.Clock
	log     *slog.Logger
	stats   *stats.Counters
	sockets *sockets
	running *running
	http    *rest.Budget
	onClose func(*conn) // releases what other subsystems hold for the connection

	memory       int64 // bytes of all their buffers
	awaited      int64 // bytes still to come of the commands that they have begun to send
	lastEviction int64 // uptime at which maxmemory-clients last closed one

	all      []*conn
	standIns []*conn // the proxied clients for which this node holds much: see countStandIns
	byID     map[uint64]*conn
	byFD     []*conn
	lastID   uint64
	dirty    []*conn // with output to be sent
	resumed  []*conn // whose buffered commands may run again: see sched.go
	next     int     // the first in resumed that has not been taken from it in this turn
	sending  []*conn // scratch for sendMany
	closing  []*conn // closed in this turn
	shared   int     // how many of all have conn.shared
	cronLast int     // the index in all of the client that cron has looked at last
}

func (l *clients) add(c *conn) {
	c.index = len(l.all)
	l.all = append(l.all, c)
	l.byID[c.id] = c
	if c.shared {
		l.shared++
	}
	if fd := c.socket.FD(); fd >= 0 {
		for len(l.byFD) <= fd {
			l.byFD = append(l.byFD, nil)
		}
		l.byFD[fd] = c
	}
}

// renumber gives c another ID, unless that is taken.
func (l *clients) renumber(c *conn, id uint64) {
	if l.byID[id] == nil {
		delete(l.byID, c.id)
		c.id, l.byID[id] = id, c
	}
}

// at returns the client with descriptor fd, or nil.
func (l *clients) at(fd int) *conn {
	if fd < len(l.byFD) {
		return l.byFD[fd]
	}
	return nil
}

// close drops the connection and everything it holds. The socket itself is closed at the end of the turn.
// Until then, the system cannot give its descriptor to a new connection, which would get the old one's events.
func (l *clients) close(c *conn) {
	if c.flags&closed != 0 {
		return
	}
	if c.proxied != nil {
		c.flags |= closed
		l.uncount(c)
		c.transport.Close(true)
		return
	}
	l.logEvent("client disconnected", c)
	l.onClose(c)
	c.flags |= closed
	l.uncount(c)
	last := len(l.all) - 1
	l.all[c.index] = l.all[last]
	l.all[c.index].index = c.index
	l.all[last] = nil
	l.all = l.all[:last]
	delete(l.byID, c.id)
	if c.shared {
		l.shared--
	}
	if c.socket != nil {
		l.byFD[c.socket.FD()] = nil
		c.socket.Unwatch()
		l.closing = append(l.closing, c)
		return
	}
	c.transport.Close(c.flags&closeAfter == 0)
}

// kill closes c. If c is the caller itself, it gets its reply first.
func (l *clients) kill(c, me *conn) {
	switch {
	case c == me:
		c.flags |= closeAfter
	case c.proxied != nil:
		c.s.member.killStandIn(c, me)
	default:
		l.close(c)
	}
}

// logEvent logs the everyday events of a client.
func (l *clients) logEvent(what string, c *conn) {
	l.log.Log(context.Background(), logs.Verbose, what, "client", c)
}

// watch tells the transport what c waits for.
func (c *conn) watch() {
	c.transport.Watch(c.flags&isBulk == 0 && !c.inputDone && !c.inputPaused, c.flags&wantWrite != 0)
}

// unauthQueryBuffer is how much an unauthenticated client may send without a complete command.
const unauthQueryBuffer = 1 << 20

func (l *clients) checkQueryBuffer(c *conn) {
	if n := c.in.Pending(); n > l.config.ClientQueryBufferLimit || n > unauthQueryBuffer && c.Anonymous && !c.kind.isPeer() {
		l.log.Warn("closing client that reached max query buffer length", "client", c)
		l.stats.QueryBufferDisconnects++
		l.close(c)
	}
}

// recount notes what c's buffers take now. Invalidations count only when the client could have taken them. Otherwise those of
// evicted keys would evict more keys, and so on until none is left.
func (l *clients) recount(c *conn) {
	n := c.memory() - c.out.Exempted()
	awaited := c.in.Awaited()
	l.memory += int64(n - c.usage.counted)
	l.awaited += int64(awaited - c.usage.awaited)
	c.usage.counted, c.usage.awaited = n, awaited
	if c.awaitsResponse() {
		l.http.Resize(&c.usage.charged, c, c.out.Unsent()) // outputRoom has left the room for it
	}
}

// uncount takes c's buffers out of the sums.
func (l *clients) uncount(c *conn) {
	l.memory -= int64(c.usage.counted)
	l.awaited -= int64(c.usage.awaited)
	c.usage.counted, c.usage.awaited = 0, 0
	l.http.Resize(&c.usage.charged, c, 0)
}

// evict closes clients, the largest first, until all together take no more than maxmemory-clients. What they have begun
// to send counts as a whole, as in Redis, although its memory is not taken before it comes. Among clients of about the same size
// the newest go first: those that have waited longest can finish.
func (l *clients) evict() {
	limit := int64(l.config.MaxMemoryClients)
	if limit < 0 { // a percentage
		limit = int64(l.config.MaxMemory) / 100 * -limit
	}
	fits := func() bool { return limit == 0 || l.memory+l.awaited <= limit }
	if l.sockets.Threaded() && !fits() {
		l.drainLarge(fits)
	}
	for !fits() {
		list := l.largest()
		if len(list) == 0 {
			return
		}
		for _, c := range list {
			if fits() {
				return
			}
			l.stats.EvictedClients++
			l.lastEviction = l.clock.Uptime
			l.log.Info("evicting client", "client", c, "awaited", c.usage.awaited)
			l.close(c)
		}
	}
}

// largest returns the clients that are at least half as large as the largest one, the newest first.
func (l *clients) largest() (list []*conn) {
	largest := 0
	for _, c := range slices.Concat(l.all, l.standIns) {
		if c.NoEvict || c.flags&closed != 0 || c == l.running.client {
			continue
		}
		switch size := bits.Len(uint(c.usage.counted + c.usage.awaited)); {
		case size > largest:
			largest, list = size, append(list[:0], c)
		case size == largest:
			list = append(list, c)
		}
	}
	slices.SortFunc(list, func(a, b *conn) int { return cmp.Compare(b.id, a.id) })
	return list
}

// clientsPerCron bounds how many clients one housekeeping round looks at.
const clientsPerCron = 200

// cron closes idle clients, releases their spare memory and watches soft output limits.
func (l *clients) cron() {
	for range min(clientsPerCron, len(l.all)) {
		if len(l.all) == 0 {
			return
		}
		l.cronLast = (l.cronLast + 1) % len(l.all)
		c := l.all[l.cronLast]
		idle := l.clock.Uptime - c.active
		if l.endIfIdle(c, idle); c.flags&closed != 0 {
			continue
		}
		if idle > 2000 {
			c.in.Release()
			c.out.Shrink(0)
		}
		l.limitOutput(c)
	}
}

package server

// A limit on output is meant for clients that do not read. Without I/O threads, the loop applies it to what the kernel has refused. With
// them, output may only be waiting for its thread. So before a limit closes a client, the loop waits until the threads have caught up. That
// takes as long as writing the output itself, and slows down the publishers that outrun a thread.

import (
	"cmp"
	"slices"
)

// drainRounds bounds that wait. Each round passes 1 MB of a client to the kernel, whose buffer for a socket has up to 4 MB by default.
const drainRounds = 5

// drain sends the output of clients until their sockets are full, or until enough is true. It changes list.
func (l *clients) drain(list []*conn, enough func() bool) {
	for range drainRounds {
		list = slices.DeleteFunc(list, func(c *conn) bool { return !c.socket.Draining() })
		if len(list) == 0 || enough() {
			return
		}
		for _, c := range list {
			l.writable(c)
		}
		l.sockets.Settle()
	}
}

// drainNearLimit drains a client that has used half of client-output-buffer-limit.
func (l *clients) drainNearLimit(c *conn) {
	if c.unsent() < keepOutput {
		return
	}
	limits := l.config.OutputLimits[c.class()]
	if limit := min(cmp.Or(limits.Soft, limits.Hard), cmp.Or(limits.Hard, limits.Soft)); limit > 0 {
		l.drain([]*conn{c}, func() bool { return c.unsent() < limit/2 })
	}
}

// drainLarge drains the clients that have more output than their thread has taken. Only that part counts towards maxmemory-clients.
func (l *clients) drainLarge(fits func() bool) {
	var list []*conn
	for _, c := range l.all {
		if c.awaitsRoom() && len(c.out.Sendable()) > 0 {
			list = append(list, c)
		}
	}
	l.drain(list, fits)
}

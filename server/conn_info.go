package server

import (
	"fmt"
	"strings"

	"github.com/evald/evald/internal/printable"
)

// describe returns the client's line in CLIENT LIST, without the line break.
func (c *conn) describe() string {
	if c.proxied != nil && c.proxied.line != "" {
		return c.proxied.line
	}
	s := c.s
	used, free := c.in.Buffered()
	multi, cmd := -1, "NULL"
	if c.Tx.Open {
		multi = len(c.Tx.Queued)
	}
	if c.last != nil {
		cmd = c.last.FullName()
	}
	resp := 2
	if c.out.Writer().RESP3 {
		resp = 3
	}
	redirect := int64(-1)
	if c.Tracking != nil {
		redirect = int64(c.Tracking.Redirect)
	}
	sub, psub, ssub := 0, 0, 0
	if c.Subs != nil {
		sub, psub, ssub = len(c.Subs.Channels), len(c.Subs.Patterns), len(c.Subs.Shards)
	}
	omem := 0
	if n := c.unsent(); n > keepOutput {
		omem = n
	}
	user := "(superuser)"
	if c.User != nil {
		user = printable.Escape(c.User.Name)
	}
	obl, oll := c.unsent(), 0
	if omem > 0 {
		obl, oll = 0, 1
	}
	// Each line of the format has its own line of values. One call for all fields is faster than one for each:
	// ACL LOG describes the client of every refused command.
	return fmt.Sprintf("id=%d addr=%s laddr=%s fd=%d name=%s "+
		"age=%d idle=%d flags=%s "+
		"db=%d sub=%d psub=%d ssub=%d multi=%d "+
		"qbuf=%d qbuf-free=%d argv-mem=0 multi-mem=%d "+
		"rbs=%d rbp=%d obl=%d oll=%d omem=%d "+
		"tot-mem=%d events=%s cmd=%s user=%s "+
		"redir=%d resp=%d lib-name=%s lib-ver=%s",
		c.id, c.Addr, c.laddr, c.socket.FD(), c.Name,
		(s.clock.Uptime-c.created)/1000, c.idleSeconds(), c.flagLetters(),
		c.DB.Index(), sub, psub, ssub, multi,
		used, free, c.Tx.Bytes,
		c.out.Cap(), c.out.Cap(), obl, oll, omem,
		c.memory(), c.eventLetters(), cmd, user,
		redirect, resp, c.LibName, c.LibVer)
}

// idleSeconds returns for how long the client has done nothing. One whose command is running is not idle.
func (c *conn) idleSeconds() int64 {
	if c.executing() {
		return 0
	}
	return (c.s.clock.Uptime - c.active) / 1000
}

// memory estimates the bytes that the client takes.
func (c *conn) memory() int {
	used, free := c.in.Buffered()
	n := 1024 + used + free + c.socket.ReadAhead() + c.out.Cap() + c.Tx.Memory() + c.usage.names
	// A transport does not report when it has sent less than keepOutput. What waits only for an I/O thread is not the client's doing.
	if unsent := c.transport.Unsent(); unsent > keepOutput && !c.socket.Draining() {
		n += unsent
	}
	return n + c.wait.bytes
}

// nameSize returns what a name takes that the server remembers for a client: the name and its places in two tables.
func nameSize(length int) int { return 160 + length }

func (c *conn) flagLetters() string {
	if c.proxied != nil && c.proxied.flags != "" {
		return c.proxied.flags
	}
	var b strings.Builder
	for _, f := range []struct {
		on     bool
		letter byte
	}{
		{c.Monitoring, 'O'},
		{c.isReplica(), 'S'},
		{c.Subs.Count() > 0, 'P'},
		{c.Tx.Open, 'x'},
		{c.wait.reason != notWaiting, 'b'},
		{c.Tracking != nil, 't'},
		{c.Tracking != nil && c.Tracking.Broken, 'R'},
		{c.Tracking != nil && c.Tracking.Bcast, 'B'},
		{c.Tx.Conflict, 'd'},
		{c.flags&closeAfter != 0, 'c'},
		{c.unix, 'U'},
		{c.NoEvict, 'e'},
		{c.NoTouch, 'T'},
	} {
		if f.on {
			b.WriteByte(f.letter)
		}
	}
	if b.Len() == 0 {
		return "N"
	}
	return b.String()
}

func (c *conn) eventLetters() string {
	if c.flags&wantWrite != 0 {
		return "rw"
	}
	return "r"
}

package server

// Invalidations on their way to a client, or to the target that it has named in CLIENT TRACKING REDIRECT. If the target cannot take one,
// or ends before it has certainly got one, a RESP3 client is sent tracking-redir-broken instead. The loop runs this file.

// redirectTarget returns the client with that ID, or nil if it is gone or about to close. An I/O thread sends the reply to QUIT some time
// before the loop closes the connection, and other clients can act on that reply meanwhile.
func (l *clients) redirectTarget(id uint64) *conn {
	if c := l.byID[id]; c != nil && c.flags&(closeAfter|hungUp) == 0 && !c.inputDone {
		return c
	}
	return nil
}

// writeInvalidation writes an invalidation to c, or to the client that c redirects to. It is held until
// turn seq is durable. Without keys it stands for all keys.
func (o *outbox) writeInvalidation(c *conn, keys [][]byte, seq uint64) {
	to := c
	if t := c.Tracking; t != nil && t.Redirect != 0 && t.Redirect != c.id {
		if to = o.clients.redirectTarget(t.Redirect); to == nil || !to.hearsInvalidations() {
			c.reportBrokenRedirect()
			return
		}
		to.flags |= gotRedirected
		if saved := to.keepApart(); saved != nil {
			defer to.out.Resume(saved)
		}
	}
	w, from := to.out.Writer(), to.out.Mark()
	to.out.Limit(o.clients.outputRoom(to))
	switch {
	case w.RESP3:
		w.Push(2)
		w.BulkString("invalidate")
	case to != c:
		w.Push(3)
		w.BulkString("message")
		w.BulkString(invalidations)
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

func (c *conn) hearsInvalidations() bool {
	return c.out.Writer().RESP3 || c.Subs != nil && c.subscribed(invalidations)
}

// reportBrokenRedirect writes the message, which RESP2 does not have. As in Redis, the flag is only for a target that is gone.
func (c *conn) reportBrokenRedirect() {
	t, w, from := c.Tracking, c.out.Writer(), c.out.Mark()
	t.Broken = c.s.clients.redirectTarget(t.Redirect) == nil
	if w.RESP3 {
		w.Push(2)
		w.BulkString("tracking-redir-broken")
		w.Int(int64(t.Redirect))
		c.out.Exempt(from)
	}
}

// noteClose is called for every client that closes. Only after an orderly end is it certain that the client has got its output: it
// may have closed its socket before an invalidation that the loop wrote without knowing that.
func (o *outbox) noteClose(c *conn) {
	if c.flags&gotRedirected == 0 || c.flags&(closeAfter|hungUp) == closeAfter && c.unsent() == 0 {
		return
	}
	if o.lost == nil {
		o.lost = map[uint64]bool{}
	}
	o.lost[c.id] = true
}

// lossPhase tells the clients whose targets noteClose has recorded. A close can happen in the middle of their replies, so it cannot.
func (o *outbox) lossPhase() phase {
	return phase{in: ordinary | nested, step: o.reportLost, deadline: func() int64 { return dueIf(o.lost != nil) }}
}

func (o *outbox) reportLost() {
	lost := o.lost
	if lost == nil {
		return
	}
	o.lost = nil
	o.immediately(func() {
		for _, c := range o.clients.all {
			if c.Tracking != nil && lost[c.Tracking.Redirect] {
				o.queue(push{c: c, kind: "broken"})
			}
		}
	})
}

package server

import "slices"

// How the loop divides its time and memory between clients. Nobody should wait long because another client sends or asks
// for very much.
//
// Time: a client runs its commands until it has used up its share of the turn. Then it continues a list. At the end of each
// turn, the clients on the list get as much time together as all others have had.
//
// Memory: a client that does not take its replies gets no more of them. Its next command waits. The loop still receives
// what it sends, because many clients send everything before they read. Once there is more input than output, the next
// command runs all the same. So a client can hold little more memory than it has sent bytes, and one command's reply.

const (
	shareTime   = 500_000   // ns
	shareLook   = 8         // commands between two looks at the clock: reading it takes as long as a short command
	outputAhead = 128 << 10 // bytes of output that a client need not have taken before its next command runs
)

// share is what a client has had of the turn.
type share struct {
	commands int
	began    int64 // when it had run shareLook commands
	uptime   int64 // of the server when it began. It changes after a command that takes clockGrain
}

// up counts a command, and reports whether the share is used up.
func (u *share) up(s *Server) bool {
	switch u.commands++; {
	case u.uptime != s.clock.UptimeNanos:
		return true
	case u.commands%shareLook != 0:
		return false
	case u.commands == shareLook:
		u.began = s.env.Nanotime()
		return false
	}
	return s.env.Nanotime()-u.began > shareTime
}

// mustYield reports whether c's next command must wait: for other clients, or until c has taken replies.
func (s *Server) mustYield(c *conn) bool {
	if c.flags&isResumed != 0 && s.busy.depth == 0 {
		return true
	}
	if !c.lags() {
		return false
	}
	c.flags |= isLagging
	return true
}

// lags reports whether c has so much output left that its next command must wait.
func (c *conn) lags() bool {
	n := len(c.out.Buf) - c.sent
	return n > outputAhead && n > c.in.Pending()
}

// caughtUp lets c continue if it has waited until it has taken replies.
func (l *clients) caughtUp(c *conn) {
	if c.flags&isLagging != 0 && !c.lags() {
		c.flags &^= isLagging
		l.resumeLater(c)
	}
}

// resumeLater puts c on the list of connections whose buffered commands may run again.
func (l *clients) resumeLater(c *conn) {
	if c.flags&(isResumed|closed) == 0 {
		c.flags |= isResumed
		l.resumed = append(l.resumed, c)
	}
}

// resume runs the buffered commands of the connections on that list, until their time is over. A connection that is put on
// the list meanwhile waits for the next turn. A long script may call resume for a turn beside it, which then continues with
// the list.
func (s *Server) resume() {
	l := &s.clients
	if len(l.resumed) == 0 {
		return
	}
	others, began := s.clock.Since(), s.env.Nanotime()
	for n := len(l.resumed) - l.next; n > 0 && l.next < len(l.resumed); n-- {
		c := l.resumed[l.next]
		l.next++
		c.flags &^= isResumed
		if c.flags&closed == 0 {
			s.continueClient(c)
		}
		if s.env.Nanotime()-began > max(others, shareTime) {
			break
		}
	}
	l.resumed, l.next = slices.Delete(l.resumed, 0, l.next), 0
}

// continueClient runs the command of c that had to wait, and those behind it.
func (s *Server) continueClient(c *conn) {
	if args := c.paused; args != nil {
		if c.flags&waitsSlow != 0 && s.scripts.SlowMustWait() {
			s.preempt.waits = append(s.preempt.waits, yielded{c, args})
			return
		}
		if c.flags&commitsFirst != 0 {
			s.commit()
		}
		c.paused, c.flags = nil, c.flags&^(isPaused|commitsFirst|waitsSlow) // a new pause stops it again
		s.running.toldBefore, c.told = c.told, told{}
		s.execute(c, args)
		s.running.toldBefore = told{}
	}
	s.process(c)
	if c.flags&(hungUp|closed) == hungUp {
		c.takeBack(c.sent)
		if c.flags&isResumed == 0 && c.flags&isLagging == 0 {
			s.clients.close(c)
		}
		s.clients.caughtUp(c)
	}
}

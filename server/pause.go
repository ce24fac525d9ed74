package server

import "github.com/evald/evald/command"

// During CLIENT PAUSE, commands wait in their connections, and no key expires or is evicted. Only pause,
// unpause and endPause begin or end a pause. endPause runs whenever the clock is read. So clients and
// keyspace always agree whether there is a pause.

// paused says how long commands wait.
type paused struct {
	until int64 // uptime, 0: not paused
	all   bool  // reading commands wait too
}

// mustWait reports whether a command must wait for the end of the present pause.
func (s *Server) mustWait(c *conn, x *command.Ctx) bool {
	spec := x.Spec
	if spec == s.specs.clientUnpause || spec == s.specs.clientPause && s.paused.all {
		return spec == s.specs.clientPause
	}
	if s.paused.all {
		return true
	}
	if spec == s.specs.exec {
		for _, q := range c.tx.queued {
			if mayWrite(q.spec, q.args) {
				return true
			}
		}
		return false
	}
	return mayWrite(spec, x.Args)
}

// mayWrite reports whether a call can change data or publish a message.
func mayWrite(spec *command.Spec, args [][]byte) bool {
	return spec.CallFlags(args)&(command.Write|command.MayReplicate) != 0
}

// pause stops commands until the given uptime. If there is a pause already, the later end counts.
func (s *Server) pause(until int64, all bool) {
	if until > s.paused.until {
		s.paused.until = until
	}
	s.paused.all = s.paused.all || all
	s.ks.ExpirePaused = true
}

// unpause ends the pause. The waiting commands run later in this turn. Their clients stay stopped until
// then, because the commands that they sent afterwards must also run afterwards.
func (s *Server) unpause() {
	s.paused.until, s.paused.all = 0, false
	s.ks.ExpirePaused = false
	for _, c := range s.clients.all {
		if c.flags&isPaused != 0 {
			s.clients.resumeLater(c)
		}
	}
}

// endPause ends a pause whose time is over.
func (s *Server) endPause() {
	if s.paused.until != 0 && s.clock.Uptime >= s.paused.until {
		s.unpause()
	}
}

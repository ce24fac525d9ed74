package server

import (
	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/clock"
)

// During CLIENT PAUSE, commands wait in their connections, and no key expires or is evicted. Only pause,
// unpause and endPause begin or end a pause. endPause runs whenever the clock is read. So clients and
// keyspace always agree whether there is a pause.

// pauser implements CLIENT PAUSE.
type pauser struct {
	clock   *clock.Clock
	ks      *engine.Keyspace
	clients *clients
	specs   *special

	paused
	ended uint64 // pauses so far
}

// paused says how long commands wait.
type paused struct {
	until int64 // uptime, 0: not paused
	all   bool  // reading commands wait too
}

// mustWait reports whether a command must wait for the end of the present pause.
func (p *pauser) mustWait(c *conn, x *command.Ctx) bool {
	spec := x.Spec
	if spec == p.specs.clientUnpause || spec == p.specs.clientPause && p.all {
		return spec == p.specs.clientPause
	}
	if p.all {
		return true
	}
	if spec == p.specs.exec {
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
func (p *pauser) pause(until int64, all bool) {
	if until > p.until {
		p.until = until
	}
	p.all = p.all || all
	p.ks.ExpirePaused = true
}

// unpause ends the pause. The waiting commands run later in this turn. Their clients stay stopped until
// then, because the commands that they sent afterwards must also run afterwards.
func (p *pauser) unpause() {
	p.until, p.all = 0, false
	p.ended++
	p.ks.ExpirePaused = false
	for _, c := range p.clients.all {
		if c.flags&isPaused != 0 {
			p.clients.resumeLater(c)
		}
	}
}

// endPause ends a pause whose time is over.
func (p *pauser) endPause() {
	if p.until != 0 && p.clock.Uptime >= p.until {
		p.unpause()
	}
}

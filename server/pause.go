package server

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
)

// During CLIENT PAUSE, commands wait in their connections, and no key expires or is evicted. Only the methods
// in this file begin or end a pause. endPause runs whenever the clock is read. So clients and
// keyspace always agree whether there is a pause.

// pauser implements CLIENT PAUSE.
type pauser struct {
	clock   *clock.Clock
	ks      *engine.Keyspace
	clients *clients
	specs   *special

	paused         // what is in effect: asked, or longer during a freeze
	asked   paused // by CLIENT PAUSE, a failover or a transfer of leadership
	freezes int    // in progress (slowdisk.go); neither a timeout nor CLIENT UNPAUSE ends them
	ended   uint64 // asked pauses so far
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
	return p.all || p.specs.mayWriteNow(c, x)
}

// mayWriteNow is mayWrite for a client's command, which may be EXEC.
func (specs *special) mayWriteNow(c *conn, x *command.Ctx) bool {
	spec := x.Spec
	if spec == specs.exec {
		for _, q := range c.Tx.Queued {
			if mayWrite(q.Spec, q.Args) {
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
	p.asked = paused{max(until, p.asked.until), all || p.asked.all}
	p.apply()
}

// interpose pauses writes for the server's own purpose, until the given uptime. resume restores the pause that was asked for before.
func (p *pauser) interpose(until int64) (resume func()) {
	before := p.asked
	p.pause(until, false)
	return func() {
		p.unpause()
		if before.until > p.clock.Uptime {
			p.pause(before.until, before.all)
		}
	}
}

// freeze pauses writes until thaw is called.
func (p *pauser) freeze() {
	p.freezes++
	p.apply()
}

func (p *pauser) thaw() {
	p.freezes--
	p.resume()
}

// reason returns what a command waits for during the present pause.
func (p *pauser) reason() waitReason {
	if p.freezes > 0 {
		return forCheckpoint
	}
	return forPause
}

func (p *pauser) apply() {
	p.paused = p.asked
	if p.freezes > 0 {
		p.until = math.MaxInt64
	}
	p.ks.ExpirePaused = p.until != 0
}

// unpause ends the pause that was asked for.
func (p *pauser) unpause() {
	p.asked = paused{}
	p.ended++
	p.resume()
}

// resume retries the waiting commands later in this turn. Their clients stay stopped until then, because the commands that they
// sent afterwards must also run afterwards.
func (p *pauser) resume() {
	p.apply()
	for _, c := range p.clients.all {
		if c.wait.postponed() {
			p.clients.resumeLater(c)
		}
	}
}

// endPause ends a pause whose time is over.
func (p *pauser) endPause() {
	if p.asked.until != 0 && p.clock.Uptime >= p.asked.until {
		p.unpause()
	}
}

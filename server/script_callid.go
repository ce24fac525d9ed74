package server

// This file connects the table of call ids with the event loop.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/callid"
)

// callIDShare limits call ids to 5% of maxmemory, since they displace keys.
const callIDShare = 20

func newCallIDs(s *Server) callid.Table {
	return callid.Table{
		KS: s.ks,
		Limits: func() (ttl, memory int64) {
			memory = int64(s.config.CallIDMaxMemory)
			if s.config.MaxMemory != 0 {
				memory = min(memory, max(1, int64(s.config.MaxMemory)/callIDShare))
			}
			return 1000 * int64(s.config.CallIDTTL), memory
		},
		Caller: func(c command.Client) (string, bool) {
			return c.(*conn).User.Name, s.scripts.Debugging(c.ID())
		},
		Messages: func() int { return s.pushes.list.len() },
	}
}

// expireCallIDs is part of the housekeeping. What it has no time for is dropped by the calls that need the memory.
func expireCallIDs(s *Server) {
	if s.env.Loading || !s.member.leads || s.ks.Linked() || s.paused.until != 0 || s.disk.removals == 0 || s.ks.InUnit() {
		return
	}
	start := s.env.Nanotime()
	for s.callIDs.Due(s.clock.Millis) {
		// The budget is checked after a batch, so that a round that loses the CPU still makes progress.
		if !s.ownUnit(s.callIDs.Drop) || s.env.Nanotime()-start >= expireBudget {
			return
		}
	}
}

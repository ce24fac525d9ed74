package server

import "github.com/evald/evald/engine/command"

// This file feeds finished calls to whatever observes them.

// afterCall runs after every call, for SLOWLOG, LATENCY, MONITOR and client tracking.
func (s *Server) afterCall(x *command.Ctx, nanos int64) {
	if nanos >= clockGrain {
		s.running.late = true
		s.delays.SlowCommand()
	}
	if s.slow.isSlow(nanos) && x.Spec.Flags&command.SkipSlowlog == 0 {
		s.slow.noteDuration(x, nanos, s.running.client)
	}
	if c := s.running.client; x.Mode&command.InScript == 0 && c != nil && s.slow.MayBeLarge(x.Args, c.out.Len()) && s.busy.depth == 0 {
		s.slow.noteSize(x, c)
	}
	if s.config.LatencyThreshold > 0 {
		event := "command"
		if x.Spec.Flags&command.Fast != 0 {
			event = "fast-command"
		}
		s.latency.Record(event, nanos)
	}
	// The commands of a script count as part of the script, and those of a transaction by themselves.
	if r := &s.running; s.hot.Running() && r.client != nil && x.Mode&command.InScript == 0 && x.Spec != s.specs.exec {
		s.hot.Record(x, nanos, r.units, r.client.out.Since(r.replyAt))
	}
	if s.monitors.all != nil {
		s.monitors.call(x)
	}
	if len(s.tracked.keys) > 0 && (x.Spec == s.specs.flushall || x.Spec == s.specs.flushdb) && !s.ks.UnitTouched() {
		// sic: an empty database counts too, since clients may cache that a key is missing.
		s.tracked.invalidateAll()
	}
	c, ok := x.Client.(*conn)
	if !ok {
		c = s.running.client
	}
	if c != nil && x.Mode&(command.InMulti|command.InScript) == 0 {
		s.sched.classify(c, nanos)
	}
	if c != nil && c.Tracking != nil {
		s.tracked.recordRead(c, x)
		if x.Mode&(command.InMulti|command.InScript) == 0 {
			c.forgetCaching(x.Spec)
		}
	}
}

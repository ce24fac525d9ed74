package server

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/stats"
)

// slowLog decides which calls enter SLOWLOG and COMMANDLOG, and hands slow script runs to a tracing system (script_trace.go).
type slowLog struct {
	stats.CommandLog
	config  *config.Table
	running *running
	busy    *busy
	trace   func(SlowRun) // Options.SlowRun
}

// noteCall logs a command that has just ended, if it was slow or large.
func (l *slowLog) noteCall(x *command.Ctx, nanos int64) {
	c := l.running.client
	if x.Spec.Flags&command.SkipSlowlog == 0 {
		l.noteDuration(x, nanos, c)
	}
	if c != nil && x.Mode&command.InScript == 0 && l.busy.depth == 0 {
		replied := c.out.Since(l.running.replyAt)
		if x.Mode&command.InMulti != 0 {
			replied = 0 // it counts for EXEC
		}
		l.AddIfLarge(x, replied, c.Addr, c.Name)
	}
}

// noteDuration logs a call if it was slow. c is its client, or nil.
func (l *slowLog) noteDuration(x *command.Ctx, nanos int64, c *conn) {
	switch limit := int64(l.config.SlowlogSlowerThan); {
	case limit < 0 || nanos < limit*1000:
	case c == nil:
		l.Add(x, nanos/1000, "", "")
	default:
		l.Add(x, nanos/1000, c.Addr, c.Name)
	}
}

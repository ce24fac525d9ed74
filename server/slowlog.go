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
	trace   func(SlowRun) // Options.SlowRun
}

// isSlow reports whether a call of that duration enters the slow log.
func (l *slowLog) isSlow(nanos int64) bool {
	limit := int64(l.config.SlowlogSlowerThan)
	return nanos >= limit*1000 && limit >= 0
}

// noteSize logs a command of client c that has just ended, if it was large.
func (l *slowLog) noteSize(x *command.Ctx, c *conn) {
	replied := c.out.Since(l.running.replyAt)
	if x.Mode&command.InMulti != 0 {
		replied = 0 // it counts for EXEC
	}
	l.AddIfLarge(x, replied, c.Addr, c.Name)
}

// noteDuration logs a call if it was slow. c is its client, or nil.
func (l *slowLog) noteDuration(x *command.Ctx, nanos int64, c *conn) {
	switch {
	case !l.isSlow(nanos):
	case c == nil:
		l.Add(x, nanos/1000, "", "")
	default:
		l.Add(x, nanos/1000, c.Addr, c.Name)
	}
}

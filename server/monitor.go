package server

import (
	"fmt"
	"slices"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/quote"
	"github.com/evald/evald/server/internal/redact"
)

// monitor makes the client a monitor: it gets a line for every command that runs.
func (l *clients) monitor(x *command.Ctx) error {
	c := x.Client.(*conn)
	if c.flags&monitoring == 0 {
		c.flags |= monitoring
		l.monitors = append(l.monitors, c)
	}
	x.Reply.Status("OK")
	return nil
}

// refuseMonitor refuses the commands that use keys or publish messages. In Redis, a monitor counts as a replica.
func (s *Server) refuseMonitor(c *conn, spec *command.Spec) error {
	flags := spec.Flags
	if spec == s.specs.exec {
		flags |= c.tx.flags
	}
	if flags&(command.Write|command.ReadOnly|command.MayReplicate) != 0 {
		return command.Error("ERR Replica can't interact with the keyspace")
	}
	return nil
}

func (l *clients) stopMonitor(c *conn) {
	if c.flags&monitoring == 0 {
		return
	}
	c.flags &^= monitoring
	if i := slices.Index(l.monitors, c); i >= 0 {
		l.monitors = slices.Delete(l.monitors, i, i+1)
	}
	if len(l.monitors) == 0 {
		l.monitors = nil
	}
}

// monitorName returns the client's name in the output of MONITOR.
func (c *conn) monitorName() string {
	if c.unix {
		return "unix:" + c.addr[:len(c.addr)-len(":0")]
	}
	return c.addr
}

// monitorScript shows the monitors a call of a script before it runs, and so before the commands that it calls.
func (s *Server) monitorScript(c *conn, spec *command.Spec, args [][]byte) {
	if s.clients.monitors != nil && spec.Flags&command.SkipMonitor != 0 && spec.Group == command.GroupScripting {
		s.feedMonitors(c.db, c.monitorName(), spec, args)
	}
}

// monitorCall shows the monitors a call that has ended.
func (s *Server) monitorCall(x *command.Ctx) {
	if x.Spec.Flags&(command.SkipMonitor|command.Admin) != 0 || x.Mode&command.Rerun != 0 {
		return
	}
	switch {
	case x.Mode&command.InScript != 0:
		s.feedMonitors(x.DB, "lua", x.Spec, x.Args)
	case s.running.client != nil:
		s.feedMonitors(x.DB, s.running.client.monitorName(), x.Spec, x.Args)
	}
}

// feedMonitors sends the monitors the line of a command: time, database, client and arguments.
func (s *Server) feedMonitors(db *engine.DB, from string, spec *command.Spec, args [][]byte) {
	if r := &s.running; s.busy.depth == 0 {
		if r.told.monitor++; r.told.monitor <= r.toldBefore.monitor {
			return
		}
	}
	line := fmt.Appendf(nil, "+%d.%06d [%d %s]", s.clock.Micros/1e6, s.clock.Micros%1e6, db.Index(), from)
	for i, a := range args {
		line = append(line, ' ')
		if redact.IsSecret(spec, args, i) {
			a = []byte(redact.Text)
		}
		line = quote.Append(line, a)
	}
	line = append(line, '\r', '\n')
	for _, m := range s.clients.monitors {
		m.out.Buf = append(m.out.Buf, line...)
		s.clients.wrote(m)
	}
}

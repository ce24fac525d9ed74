package server

import (
	"fmt"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/server/internal/redact"
)

// monitors are the clients in MONITOR.
type monitors struct {
	clock   *clock.Clock
	clients *clients
	running *running
	busy    *busy
	specs   *special

	all     []*conn // nil if there are none
	scripts []*conn // the clients whose script has been shown, and has not ended
	last    *conn   // whose command or script the last line shows
}

// start makes the client a monitor: it gets a line for every command that runs.
func (m *monitors) start(x *command.Ctx) error {
	c := x.Client.(*conn)
	if !c.Monitoring {
		c.Monitoring = true
		m.all = append(m.all, c)
	}
	x.Reply.Status("OK")
	return nil
}

// refusal refuses the commands that use keys or publish messages. In Redis, a monitor counts as a replica.
func (m *monitors) refusal(c *conn, spec *command.Spec) error {
	flags := spec.Flags
	if spec == m.specs.exec {
		flags |= c.Tx.Flags
	}
	if flags&(command.Write|command.ReadOnly|command.MayReplicate) != 0 {
		return command.Error("ERR Replica can't interact with the keyspace")
	}
	return nil
}

func (m *monitors) stop(c *conn) {
	m.scriptEnded(c)
	if !c.Monitoring {
		return
	}
	c.Monitoring = false
	if i := slices.Index(m.all, c); i >= 0 {
		m.all = slices.Delete(m.all, i, i+1)
	}
	if len(m.all) == 0 {
		m.all, m.scripts, m.last = nil, nil, nil
	}
}

func (m *monitors) scriptEnded(c *conn) {
	if i := slices.Index(m.scripts, c); i >= 0 {
		m.scripts = slices.Delete(m.scripts, i, i+1)
	}
}

func callsScript(spec *command.Spec) bool {
	return spec.Flags&command.SkipMonitor != 0 && spec.Group == command.GroupScripting
}

// monitorName returns the client's name in the output of MONITOR.
func (c *conn) monitorName() string {
	if c.unix {
		return "unix:" + c.Addr[:len(c.Addr)-len(":0")]
	}
	return c.Addr
}

// script shows the monitors a call of a script before it runs, and so before the commands that it calls.
func (m *monitors) script(c *conn, spec *command.Spec, args [][]byte) {
	if m.all != nil && callsScript(spec) {
		m.scriptEnded(c)
		m.scripts = append(m.scripts, c)
		m.feed(c.DB, c, false, spec, args)
	}
}

// call shows the monitors a call that has ended.
func (m *monitors) call(x *command.Ctx) {
	if callsScript(x.Spec) {
		m.scriptEnded(m.running.client)
	}
	if x.Spec.Flags&(command.SkipMonitor|command.Admin) != 0 || x.Mode&command.Rerun != 0 {
		return
	}
	if inScript := x.Mode&command.InScript != 0; inScript || m.running.client != nil {
		m.feed(x.DB, m.running.client, inScript, x.Spec, x.Args)
	}
}

// feed sends the monitors the line of a command: time, database, client and arguments. If other clients' lines have interrupted those of
// a preempted script, a line first says whose script resumes. c may be nil in a script.
func (m *monitors) feed(db *engine.DB, c *conn, inScript bool, spec *command.Spec, args [][]byte) {
	if r := m.running; m.busy.depth == 0 {
		if r.told.monitor++; r.told.monitor <= r.toldBefore.monitor {
			return
		}
	}
	from := "lua"
	if !inScript {
		from = c.monitorName()
	} else if c != m.last && slices.Contains(m.scripts, c) {
		m.send(quote.Append(append(m.head(db, from), ` "resume" `...), []byte(c.monitorName())))
	}
	m.last = c
	line := m.head(db, from)
	for i, a := range args {
		line = append(line, ' ')
		if redact.IsSecret(spec, args, i) {
			a = []byte(redact.Text)
		}
		line = quote.Append(line, a)
	}
	m.send(line)
}

// snapshot shows the moment at which a replica's snapshot is taken, by which `evald record` joins it to the traffic. The line
// has the number of preempted scripts, which have been shown but are not in the snapshot.
func (m *monitors) snapshot(replica *conn, preempted int) {
	m.last = nil
	m.send(fmt.Appendf(m.head(replica.DB, replica.monitorName()), ` "psync" "%d"`, preempted))
}

func (m *monitors) head(db *engine.DB, from string) []byte {
	return fmt.Appendf(nil, "+%d.%06d [%d %s]", m.clock.Micros/1e6, m.clock.Micros%1e6, db.Index(), from)
}

func (m *monitors) send(line []byte) {
	line = append(line, '\r', '\n')
	for _, c := range m.all {
		c.out.Append(line)
		m.clients.wrote(c)
	}
}

package server

// A refused command must not change the meaning of the next one. A client that pipelines has sent that before it sees the error, and
// cannot foresee a refusal for the server's own reasons: no leader, a load or a busy script.
//
//	MULTI              succeeds, and begins a transaction that cannot run
//	WATCH              is refused, and the next EXEC fails as if the key had changed
//	DISCARD, UNWATCH   succeed
//	EXEC               is refused, and ends the transaction
//	SELECT             is never refused by a server that keeps the connection
//	AUTH, HELLO        the client must log in again (accounts.loaded)
//	modes              are refused, and the connection closes
//
// The loop runs this file.

import (
	"strings"

	"github.com/evald/evald/engine/command"
)

// modeCommands change how the following commands of a connection run.
const modeCommands = `select readwrite script|debug client|reply client|triggers client|tracking client|caching client|no-touch client|capa`

// isTemporary reports whether an error refuses a command because of the server's present state.
func isTemporary(text string) bool {
	code, _, _ := strings.Cut(text, " ")
	return code == "CLUSTERDOWN" || code == "LOADING" || code == "BUSY"
}

// protectNext keeps the commands that follow a refused one from running in another state than the client has asked for. It returns true if
// the command has taken effect after all, so that its reply is OK.
func (c *conn) protectNext(spec *command.Spec, text string) (applied bool) {
	s, queueing := c.s, c.Tx.Open
	// A client that waits for a redirect sends WATCH to another node, and may return this connection to its pool.
	if !isTemporary(text) && (spec != s.specs.watch || !strings.HasPrefix(text, "MOVED ") || c.in.Pending() == 0) {
		return false
	}
	switch {
	case queueing && spec == s.specs.discard:
		s.watches.discard(c)
		return true
	case queueing:
	case spec == s.specs.multi:
		c.Tx.Open, c.Tx.Aborted = true, true
		return true
	case spec == s.specs.unwatch:
		s.watches.discard(c)
		return true
	case spec == s.specs.watch:
		c.Tx.Conflict = true
	case s.specs.modes[spec]:
		c.flags |= closeAfter
	}
	return false
}

// refusePostponed refuses the command that c keeps, and lets its next commands run.
func (c *conn) refusePostponed(text string) {
	s, from := c.s, c.out.Mark()
	spec, _, _ := s.table.ResolveWithID(c.wait.args)
	c.wait, c.Deadline = waitState{}, 0
	if spec != nil {
		spec.Usage().Rejected++
	}
	s.reject(c, spec, text)
	dropReply(c, from)
	s.clients.wrote(c)
	s.clients.resumeLater(c)
}

// waitedInVain reports whether the command had already arrived when an earlier one gave up waiting for the leader. So a pipeline waits
// once, and not for each command.
func (c *conn) waitedInVain() bool {
	return c.gaveUp > 0 && c.received-uint64(c.in.Pending()) <= c.gaveUp
}

package server

// Which uncommitted users, parameters and libraries a reply waits for. While commits stall, a change of one must not silence the commands
// that do not use it, least of all those that show the cause. The loop runs this file.
//
//	command                              waits for
//	diagnostic, such as INFO or PING     its own user
//	of a built-in type, such as GET      its own user, and the parameters
//	any other                            all of them
//
// A handler adds the rows that its arguments name, as EVALSHA, AUTH and CONFIG GET do.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/server/internal/output"
)

// settingsTurn returns the newest turn with such a row on which the reply to spec depends, or 0. spec is nil for an unknown command.
func (s *Server) settingsTurn(c *conn, spec *command.Spec) uint64 {
	all := s.ks.SettingsTurn()
	switch {
	case all == 0 || spec == nil || c.User == nil:
		return all
	case spec.Flags&command.NoAuth != 0:
		return 0
	case spec.IsDiagnostic() && spec.Group != command.GroupCluster:
		return s.acl.UserTurn(c.User.Name)
	case spec.IsDiagnostic():
		return max(s.acl.UserTurn(c.User.Name), s.ks.KindTurn(namedrow.Member))
	case usesNoLibrary(spec):
		return max(s.acl.UserTurn(c.User.Name), s.ks.KindTurn(namedrow.Member), s.ks.KindTurn(namedrow.Parameter))
	}
	return all
}

// usesNoLibrary reports whether no library, index or other user can affect a read. A write may fire triggers, but waits for its own turn.
func usesNoLibrary(spec *command.Spec) bool {
	switch spec.Group {
	case command.GroupString, command.GroupBitmap, command.GroupHash, command.GroupList, command.GroupSet, command.GroupSortedSet,
		command.GroupStream, command.GroupGeo, command.GroupHyperLogLog:
		return spec.Flags&command.Write == 0
	case command.GroupGeneric: // DUMP encodes the values of modules
		return spec.Flags&(command.Write|command.Fast) == command.Fast
	}
	return false
}

// skipConfirmation lets the reply at from leave a Raft leader without a lease, if spec is diagnostic. A follower would answer it too. The
// confirmation is a commit, which would wait for all stalled ones.
func (c *conn) skipConfirmation(spec *command.Spec, from output.Mark) {
	if spec.IsDiagnostic() && c.out.Unconfirmed() == from {
		c.out.Confirm()
	}
}

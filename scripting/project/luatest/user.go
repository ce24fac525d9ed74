package luatest

// This file has what depends on the ACL user of a session.

import (
	"slices"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// userName returns the name of the session's user, or "" if the server does not tell.
func (s *session) userName() string {
	if s.user != "" {
		return s.user
	}
	if name, err := s.r.ask("ACL", "WHOAMI"); err == nil {
		return name.String()
	}
	return ""
}

// permittedCall turns the FCALL of a read-only function into FCALL_RO, if the session's user may run only that.
func (s *session) permittedCall(call []string) []string {
	permits := func(command string) bool {
		verdict, err := s.r.ask("ACL", "DRYRUN", s.user, command, call[1], "0")
		return err == nil && verdict.String() == "OK"
	}
	if s.user != "" && !permits("FCALL") && permits("FCALL_RO") && s.r.isReadOnly(call[1]) {
		call[0] = "FCALL_RO"
	}
	return call
}

// isReadOnly reports whether a function has the flag no-writes. It asks the server, because the code may compute its flags.
func (r *runner) isReadOnly(function string) bool {
	libraries, _ := r.ask("FUNCTION", "LIST") // the call itself reports a broken server
	for _, lib := range libraries.Array() {
		for _, entry := range respclient.Fields(lib)["functions"].Array() {
			if f := respclient.Fields(entry); strings.EqualFold(f["name"].String(), function) {
				return slices.ContainsFunc(f["flags"].Array(), func(flag resp.Value) bool { return flag.String() == "no-writes" })
			}
		}
	}
	bundled, _ := r.header("FCALL", function)
	return slices.Contains(bundled.Flags, "no-writes")
}

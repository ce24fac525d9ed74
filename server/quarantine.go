package server

// This file sets aside rows of the store that a start cannot apply: a library that fails, a user's rule for
// a command that is gone, a parameter that is refused now. They stay in the store without effect. They
// never keep the server from starting, and never give anybody a right.

import (
	"fmt"
	"strings"

	"github.com/evald/evald/scripting"
)

// quarantined lists what is set aside now.
func (s *Server) quarantined() []scripting.SetAside {
	list := s.scripts.SetAside()
	for _, name := range sortedNames(s.acl.users) {
		if err := s.acl.refused[name]; err != nil {
			list = append(list, scripting.SetAside{Kind: "user", Name: name, Reason: err.Error()})
		}
		for _, rule := range s.acl.users[name].MissingCommands(s.table) {
			missing := scripting.SetAside{Kind: "rule", Name: name + " " + rule, Reason: "there is no such command"}
			list = append(list, missing)
		}
	}
	for _, name := range sortedNames(s.config.Refused) {
		list = append(list, scripting.SetAside{Kind: "parameter", Name: name, Reason: s.config.Refused[name].Error()})
	}
	for _, p := range s.config.All() {
		if err := p.Inactive(); err != nil {
			list = append(list, scripting.SetAside{Kind: "parameter", Name: p.Name, Reason: err.Error()})
		}
	}
	return list
}

// logQuarantined logs this list at the end of a load.
func (s *Server) logQuarantined() {
	for _, a := range s.quarantined() {
		s.opts.Log.Warn("quarantined: kept in the store but inactive", "kind", a.Kind, "name", a.Name, "reason", a.Reason)
	}
}

// shownAside is how many entries of this list INFO shows. It counts all of them.
const shownAside = 20

func (s *Server) infoQuarantined(b *strings.Builder) {
	list := s.quarantined()
	fmt.Fprintf(b, "set_aside:%d\r\n", len(list))
	for i, a := range list[:min(len(list), shownAside)] {
		fmt.Fprintf(b, "set_aside_%d:kind=%s,name=%q,reason=%q\r\n", i, a.Kind, a.Name, a.Reason)
	}
}

package server

// This file sets aside rows of the store that a start cannot apply: a library that fails, a user's rule for
// a command that is gone, a parameter that is refused now. They stay in the store without effect. They
// never keep the server from starting, and never give anybody a right.

import (
	"log/slog"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/info"
)

// quarantine reports the stored libraries, users and parameters that are inactive.
type quarantine struct {
	config  *config.Table
	log     *slog.Logger
	env     *command.Env
	acl     *accounts
	scripts *scripting.Runtime
}

// list returns what is quarantined now.
func (q *quarantine) list() []scripting.SetAside {
	list := q.scripts.SetAside()
	for _, name := range sortedNames(q.acl.Users) {
		if err := q.acl.Refused[name]; err != nil {
			list = append(list, scripting.SetAside{Kind: "user", Name: name, Reason: err.Error()})
		}
		for _, rule := range q.acl.Users[name].MissingCommands(q.env.Table) {
			missing := scripting.SetAside{Kind: "rule", Name: name + " " + rule, Reason: "there is no such command"}
			list = append(list, missing)
		}
	}
	for _, name := range sortedNames(q.config.Refused) {
		list = append(list, scripting.SetAside{Kind: "parameter", Name: name, Reason: q.config.Refused[name].Error()})
	}
	for _, p := range q.config.All() {
		if err := p.Inactive(); err != nil {
			list = append(list, scripting.SetAside{Kind: "parameter", Name: p.Name, Reason: err.Error()})
		}
	}
	return list
}

// warn logs this list at the end of a load.
func (q *quarantine) warn() {
	for _, a := range q.list() {
		switch {
		case a.Reason == scripting.AwaitsLeader: // as at the first start of every cluster
			q.log.Info("A module file is new or has changed", "file", a.Name, "note", a.Reason)
		case a.Kind == "loadmodule":
			q.log.Warn("The running module differs from this node's configuration", "name", a.Name, "reason", a.Reason)
		default:
			q.log.Warn("quarantined: kept in the store but inactive", "kind", a.Kind, "name", a.Name, "reason", a.Reason)
		}
	}
}

// shownAside is how many entries of this list INFO shows. It counts all of them.
const shownAside = 20

func (q *quarantine) info(b *strings.Builder) {
	list := q.list()
	info.Fields(b, "set_aside", len(list))
	for i, a := range list[:min(len(list), shownAside)] {
		info.Fields(b, "set_aside_"+strconv.Itoa(i), info.Parts{"kind", a.Kind, "name", strconv.Quote(a.Name), "reason", strconv.Quote(a.Reason)})
	}
}

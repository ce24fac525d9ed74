package acl

import (
	"slices"
	"strings"

	"github.com/evald/evald/command"
)

// newer are the commands without a dot that release 9d09ff5 lacks. tests/compat checks the list.
const newer = `client|capa client|triggers cluster|forgetshard cluster|topology
commandlog failover increx msetex psync replconf script|errors script|record
script|recording sync trigger xackdel xdelex xnack
cluster|cancelslotmigrations cluster|getslotmigrations cluster|migrateslots cluster|slot-stats
` + latest

// latest are those of them that release 0.2.0 lacks too.
const latest = `cluster|assign cluster|inspect pubsub|live`

// HasNewerRules reports whether a node of release 9d09ff5 would refuse one of u's rules, and so lock the user out.
func (u *User) HasNewerRules() bool {
	return slices.ContainsFunc(u.selectors, func(sel *Selector) bool { return slices.ContainsFunc(sel.rules, isNewer) })
}

// HasLatestRules is HasNewerRules for release 0.2.0, which also cannot deny a subcommand of a command that it lacks.
func (u *User) HasLatestRules() bool {
	return slices.ContainsFunc(u.selectors, func(sel *Selector) bool {
		return slices.ContainsFunc(sel.rules, func(rule string) bool {
			return slices.Contains(strings.Fields(latest), rule[1:]) || strings.HasPrefix(rule, "-ft.cursor|")
		})
	})
}

func isNewer(rule string) bool {
	name, list := rule[1:], strings.Fields(newer)
	if category, ok := strings.CutPrefix(name, "@"); ok {
		return category != "all" && command.Category(category) == 0
	}
	parent, _, isSub := strings.Cut(name, "|")
	return Absent(name) || slices.Contains(list, name) || slices.Contains(list, parent) ||
		isSub && rule[0] == '-' && strings.Contains(parent, ".")
}

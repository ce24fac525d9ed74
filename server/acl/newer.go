package acl

import (
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/base/storeformat"
)

// newer are the commands without a dot that release 9d09ff5 lacks. tests/compat checks the list.
const newer = `client|capa client|triggers cluster|forgetshard cluster|topology
commandlog failover increx msetex psync replconf script|errors script|record
script|recording sync trigger xackdel xdelex xnack
cluster|cancelslotmigrations cluster|getslotmigrations cluster|migrateslots cluster|slot-stats
` + latest + " " + since040 + " " + since050 + " " + formerlyAbsent

// formerlyAbsent came with release 0.4.0, but 0.2.0 and 0.3.0 accept rules about them: see Absent.
const formerlyAbsent = `arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset
arnext arop arring arscan arseek arset xcfgset xidmprecord
vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim`

// latest are those of them that release 0.2.0 lacks too.
const latest = `cluster|assign cluster|inspect pubsub|live`

// since040 are those of them that release 0.3.0 lacks too.
const since040 = `blmovem lmovem sdiffcard sunioncard tzdata`

// since050 are those of them that release 0.4.0 lacks too.
const since050 = `script|deploy @roaring`

// Format returns the store format of the oldest release that accepts all of u's rules, or 0 if every release with clustering does.
// A node of an older release would lock the user out.
func (u *User) Format() byte {
	switch {
	case u.hasRule(func(rule string) bool { return namesOneOf(rule, since050) }):
		return storeformat.V9
	case u.hasRule(func(rule string) bool { return namesOneOf(rule, since040) }):
		return storeformat.V8
	case u.HasLatestRules():
		return storeformat.V7
	case u.HasNewerRules():
		return storeformat.V6
	}
	return 0
}

func (u *User) hasRule(f func(rule string) bool) bool {
	return slices.ContainsFunc(u.selectors, func(sel *Selector) bool { return slices.ContainsFunc(sel.rules, f) })
}

// namesOneOf reports whether a rule names one of the listed commands, or a subcommand of one.
func namesOneOf(rule, list string) bool {
	parent, _, _ := strings.Cut(rule[1:], "|")
	return slices.ContainsFunc(strings.Fields(list), func(name string) bool { return name == rule[1:] || name == parent })
}

// HasNewerRules reports whether a node of release 9d09ff5 would refuse one of u's rules, and so lock the user out.
func (u *User) HasNewerRules() bool { return u.hasRule(isNewer) }

// HasLatestRules is HasNewerRules for release 0.2.0, which also cannot deny a subcommand of a command that it lacks.
func (u *User) HasLatestRules() bool {
	return u.hasRule(func(rule string) bool {
		return namesOneOf(rule, latest+" "+since040+" "+since050) || strings.HasPrefix(rule, "-ft.cursor|")
	})
}

func isNewer(rule string) bool {
	name := rule[1:]
	if category, ok := strings.CutPrefix(name, "@"); ok {
		return category != "all" && command.Category(category) == 0
	}
	parent, _, isSub := strings.Cut(name, "|")
	return Absent(name) || namesOneOf(rule, newer) || isSub && rule[0] == '-' && strings.Contains(parent, ".")
}

// Package callback declares what each kind of a library's code may call. The server's errors, evald check and the table in
// docs/build/modules.md all follow Rules. A function that no rule names is allowed everywhere.
package callback

import (
	"slices"
	"strings"
)

// Kind is a kind of a library's code, or a set of kinds.
type Kind uint8

// The kinds.
const (
	TopLevel Kind = 1 << iota
	Command       // the callback or merge of a module's command
	Function      // a function, a command of redis.register_command, or a script
	Job           // a trigger, timer, cron job or consumer
	Wake
	Upgrade
	RDB // rdb.load, rdb.save and rdb.copy
)

// Kinds returns all kinds, in the order of the manual.
func Kinds() []Kind { return []Kind{Command, Function, Job, Wake, Upgrade, RDB, TopLevel} }

// String names one kind.
func (k Kind) String() string {
	switch k {
	case TopLevel:
		return "a library's top level"
	case Command:
		return "a module's command"
	case Function:
		return "a function"
	case Job:
		return "a trigger or job"
	case Wake:
		return "wake"
	case Upgrade:
		return "upgrade"
	}
	return "an rdb callback"
}

// The kinds that may use each group of functions.
const (
	MayUseKeys       = Command | Function | Job | Wake
	MayReadTime      = MayUseKeys | Upgrade | RDB
	MayUseClient     = Command
	MayCallFunctions = Wake
	MayResume        = Upgrade
)

// FCALL stands in a rule for redis.call and redis.pcall with that command, or with FCALL_RO.
const FCALL = "FCALL"

// A Rule allows some functions in some kinds of code.
type Rule struct {
	// Names are paths such as redis.call and module.now. Type stands for a result of module.type, and timer for one of
	// redis.register_timer. A last part * stands for all fields.
	Names []string
	In    Kind
}

// Rules returns all rules.
func Rules() []Rule {
	return []Rule{
		{strings.Fields("module.now redis.date.now"), MayReadTime},
		{strings.Fields("redis.call redis.pcall redis.int64.call redis.int64.pcall timer.*"), MayUseKeys},
		{strings.Fields("redis.json.get redis.json.query redis.json.set redis.json.merge redis.json.numincrby redis.json.arrappend " +
			"redis.json.arrinsert redis.json.arrpop"), MayUseKeys},
		{strings.Fields("redis.acl_check_cmd redis.caller redis.protect redis.rollback redis.setresp redis.set_repl redis.breakpoint " +
			"redis.debug redis.crypto.random_bytes"), MayUseKeys},
		{strings.Fields("Type.* module.notify module.replicate module.db module.user module.from_primary"), MayUseKeys},
		{strings.Fields("module.block module.woken module.forward module.protocol module.charge"), MayUseClient},
		{[]string{FCALL}, MayCallFunctions},
		{[]string{"module.resume"}, MayResume},
	}
}

// Allowed returns the kinds that may call a function, and false if no rule names it.
func Allowed(name string) (Kind, bool) {
	group := name[:strings.LastIndexByte(name, '.')+1] + "*"
	for _, r := range Rules() {
		if slices.Contains(r.Names, name) || slices.Contains(r.Names, group) {
			return r.In, true
		}
	}
	return 0, false
}

// Refusal words the error for a call of name in code of kind k, where only the kinds in allowed may call it.
func Refusal(name string, k, allowed Kind) string {
	var places []string
	for _, other := range Kinds() {
		if other&allowed != 0 {
			places = append(places, other.String())
		}
	}
	return name + " cannot be called in " + k.String() + " (only in: " + strings.Join(places, ", ") + ")"
}

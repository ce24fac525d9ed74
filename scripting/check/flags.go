package check

// This file checks the flags of scripts, functions and commands.

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting"
)

const redisFlags = " no-writes allow-oom allow-stale no-cluster allow-cross-slot-keys "

func (u *unit) flags() {
	if first, _, _ := strings.Cut(u.source, "\n"); u.kind == Script && strings.HasPrefix(first, "#!lua") {
		u.shebang(first)
	}
	for _, f := range u.functions {
		for _, e := range f.flagValues {
			if name := text(e); name != "" {
				u.flag(e.Pos(), strings.ToLower(name), f.moreFlags)
			}
		}
	}
}

func (u *unit) shebang(line string) {
	for _, word := range strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(line))[1:] {
		if u.full() {
			return
		}
		option, value, _ := strings.Cut(word, "=")
		place := max(0, strings.Index(line, option))
		switch option {
		case "flags":
			for name := range strings.SplitSeq(value, ",") {
				if value != "" && !u.full() {
					u.flag(place+max(0, strings.Index(line[place:], name)), name, nil)
				}
			}
		case "max-runtime", "max-memory", "function":
			u.extension(place, "Redis has no option "+option)
		default:
			u.report(place, "flag", "there is no option '"+option+"'"+similar(option, []string{"flags", "max-runtime", "max-memory"}))
		}
	}
}

func (u *unit) flag(place int, name string, more []string) {
	switch known := append(scripting.FlagNames(), more...); {
	case !slices.Contains(known, name):
		u.report(place, "flag", "there is no flag '"+name+"'"+similar(name, known))
	case name == "run-as-owner" && u.kind == Script:
		u.report(place, "flag", "a script has no owner: the flag 'run-as-owner' is for the functions and commands of a library")
	case name == "check-keys" && u.kind == Script:
		u.report(place, "flag", "the flag 'check-keys' is only for the functions of a library")
	case more == nil && !strings.Contains(redisFlags, " "+name+" "):
		u.extension(place, "Redis has no flag "+name)
	}
}

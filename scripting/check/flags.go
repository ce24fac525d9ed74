package check

// This file checks the first line, and the flags of functions and commands.

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting"
)

const redisFlags = " no-writes allow-oom allow-stale no-cluster allow-cross-slot-keys "

func (u *unit) flags() {
	u.shebang()
	for _, f := range u.functions {
		for _, e := range f.flagValues {
			if name := text(e); name != "" {
				u.flag(e.Pos(), strings.ToLower(name), f.moreFlags)
			}
		}
	}
}

// shebang reports what the server says about the first line.
func (u *unit) shebang() {
	line, _, _ := strings.Cut(u.source, "\n")
	place := func(word string) int { return max(0, strings.LastIndex(line, word)) }
	if u.kind == Library {
		if err := scripting.CheckLibraryShebang(u.source); err != nil {
			u.report(0, "load", strings.TrimPrefix(err.Error(), "ERR "))
		}
		return
	}
	if u.kind == Test && strings.HasPrefix(line, "#!") {
		u.report(0, "syntax", "a test has no shebang: remove this line")
		return
	}
	s, err := scripting.ReadShebang(u.source)
	switch {
	case err == nil:
		for _, name := range s.Flags {
			u.flag(place(name), name, nil)
		}
		for _, option := range s.Options {
			if option != "flags" {
				u.extension(place(option), "Redis has no option "+option)
			}
		}
	case s.BadFlag == "run-as-owner":
		u.report(place(s.BadFlag), "flag", "a script has no owner: the flag 'run-as-owner' is for the functions and commands of a library")
	case s.BadFlag == "check-keys":
		u.report(place(s.BadFlag), "flag", "the flag 'check-keys' is only for the functions of a library")
	case s.BadFlag != "":
		u.flag(place(s.BadFlag), s.BadFlag, nil)
	case s.BadOption != "":
		option, _, _ := strings.Cut(s.BadOption, "=")
		u.report(place(s.BadOption), "flag",
			strings.TrimPrefix(err.Error(), "ERR ")+similar(option, []string{"flags", "max-runtime", "max-memory"}))
	default:
		u.report(0, "syntax", strings.TrimPrefix(err.Error(), "ERR ")+" (write a line such as #!lua flags=no-writes, or none)")
	}
}

func (u *unit) flag(place int, name string, more []string) {
	switch known := append(scripting.FlagNames(), more...); {
	case !slices.Contains(known, name):
		u.report(place, "flag", "there is no flag '"+name+"'"+similar(name, known))
	case more == nil && !strings.Contains(redisFlags, " "+name+" "):
		u.extension(place, "Redis has no flag "+name)
	}
}

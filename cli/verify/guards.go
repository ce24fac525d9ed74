package verify

// This file deals with what decides who may call a function: its flags, and the header of one that checks its keys. A log does not name
// its users, so a replay cannot find a change there.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// noteHeaders remembers the headers that a side may enforce in a library.
func (v *Verifier) noteHeaders(side int, source string) {
	if !strings.Contains(source, "run-as-owner") && !strings.Contains(source, "check-keys") {
		return
	}
	headers, _, _ := check.Headers(source)
	for _, h := range headers {
		v.headers[side][strings.ToLower(h.Name)] = h
	}
}

// callerOf returns the user whom a unit names in an argument of the type (caller), or "". Users are created only on verify's own servers.
func (v *Verifier) callerOf(u *unit) string {
	for _, c := range u.calls {
		if !v.VirtualTime || !c.IsFunction() {
			continue
		}
		args := c.Args[3+len(c.Keys(v.Commands)):]
		for _, headers := range v.headers {
			i := slices.IndexFunc(headers[strings.ToLower(c.Args[1])].Args, func(p scripts.Param) bool { return p.Caller })
			if i >= 0 && i < len(args) && args[i] != "default" {
				return args[i]
			}
		}
	}
	return ""
}

// sendAs queues the commands of send as a user with all permissions, or for "" as the connection's user.
func (s *Server) sendAs(user string, send func()) {
	if user == "" {
		send()
		return
	}
	s.send("ACL", "SETUSER", user, "on", "nopass", "~*", "&*", "+@all")
	s.send("AUTH", user, "any")
	send()
	s.send("AUTH", "default", "any")
	s.send("ACL", "DELUSER", user)
}

// compareGuards compares the flags and key checks of the functions that both sides have under test.
func (v *Verifier) compareGuards() error {
	var guards [2]map[string]string
	for side := 0; side < 2 && len(v.libraries) > 0; side++ {
		list, err := v.Servers[side].Do("FUNCTION", "LIST")
		if list.Kind == '-' {
			v.report.OtherGaps = append(v.report.OtherGaps, "the flags of functions were not compared: "+err.Error())
			return nil
		} else if err != nil {
			return err
		}
		guards[side] = map[string]string{}
		for _, entry := range list.Elems {
			library := fields(entry)
			for _, function := range library["functions"].Elems {
				name, flags := fields(function)["name"].Text, []string(nil)
				for _, flag := range fields(function)["flags"].Elems {
					flags = append(flags, flag.Text)
				}
				if v.libraries[library["library_name"].Text] {
					guards[side][name] = describeGuard(flags, v.headers[side][strings.ToLower(name)])
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(guards[0])) {
		if first, second := guards[0][name], guards[1][name]; second != "" && first != second {
			v.report.LibraryDifferences = append(v.report.LibraryDifferences, differ("registration of "+name, first, second))
		}
	}
	return nil
}

// describeGuard names arguments by their positions, so renaming one changes nothing.
func describeGuard(flags []string, h scripts.Header) string {
	slices.Sort(flags)
	text := fmt.Sprint("flags ", flags)
	if !slices.Contains(flags, "run-as-owner") && !slices.Contains(flags, "check-keys") {
		return text
	}
	var positions, keys []string
	for i, arg := range h.Args {
		if arg.Caller {
			text += fmt.Sprintf(", argument %d is the caller", i+1)
		}
		positions = append(positions, "<"+arg.Name+">", fmt.Sprintf("<%d>", i+1), "<"+arg.Name+"!>", fmt.Sprintf("<%d!>", i+1))
	}
	for _, key := range h.Keys {
		keys = append(keys, key.Template)
	}
	return text + strings.NewReplacer(positions...).Replace(fmt.Sprintf(", keys %q", keys))
}

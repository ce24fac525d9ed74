package verify

// This file deals with what decides who may call a function or command, and how: its flags and syntax, and the header of a function that
// checks its keys. A log has only some calls and does not name its users, so a replay can miss a change there.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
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

// compareDeclarations compares the functions and commands of the libraries under test. A new one is no difference.
func (v *Verifier) compareDeclarations() error {
	if !v.edited {
		return nil
	}
	var sides [2]map[string]string
	for side, s := range v.Servers {
		list, err := s.Do("FUNCTION", "LIST", "ALL")
		if list.Kind == '-' { // Redis has neither that option nor commands in Lua
			list, err = s.Do("FUNCTION", "LIST")
		}
		if list.Kind == '-' {
			v.report.OtherGaps = append(v.report.OtherGaps, "the flags of functions were not compared: "+err.Error())
			return nil
		} else if err != nil {
			return err
		}
		sides[side] = map[string]string{}
		for _, entry := range list.Elems {
			if library := fields(entry); v.libraries[library["library_name"].Text] {
				if err := v.describeLibrary(side, library, sides[side]); err != nil {
					return err
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(sides[0])) {
		if first, second := sides[0][name], cmp.Or(sides[1][name], "none"); first != second {
			v.report.LibraryDifferences = append(v.report.LibraryDifferences, differ("registration of "+name, first, second))
		}
	}
	return nil
}

// describeLibrary takes an entry of FUNCTION LIST, and adds a text for each function and command.
func (v *Verifier) describeLibrary(side int, library map[string]reply.Value, texts map[string]string) error {
	for _, function := range library["functions"].Elems {
		name, flags := fields(function)["name"].Text, []string(nil)
		for _, flag := range fields(function)["flags"].Elems {
			flags = append(flags, flag.Text)
		}
		texts[name] = describeGuard(flags, v.headers[side][strings.ToLower(name)])
	}
	s, commands := v.Servers[side], library["commands"].Elems
	for _, command := range commands {
		s.send("COMMAND", "INFO", command.Text)
		s.send("COMMAND", "DOCS", command.Text)
	}
	replies, err := s.exchange()
	for i := 0; i < len(commands) && err == nil; i++ {
		text := v.render(replies[2*i])
		if docs := replies[2*i+1].Elems; len(docs) == 2 {
			text += describeArguments(fields(docs[1])["arguments"])
		}
		texts[strings.ToUpper(commands[i].Text)] = text
	}
	return err
}

// describeArguments prints the syntax that COMMAND DOCS shows, without the names of the values.
func describeArguments(list reply.Value) (text string) {
	for _, argument := range list.Elems {
		f := fields(argument)
		words := []string{f["token"].Text, f["type"].Text}
		for _, flag := range f["flags"].Elems {
			words = append(words, flag.Text)
		}
		text += " (" + strings.TrimSpace(strings.Join(words, " ")) + describeArguments(f["arguments"]) + ")"
	}
	return text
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

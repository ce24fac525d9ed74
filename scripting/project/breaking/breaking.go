// Package breaking finds the changes between two versions of function libraries that would break a running caller. It compares what
// they register when they load, and their headers, but not their behaviour. docs/build/functions.md lists the rules.
package breaking

import (
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// Between returns one explanation for each change that would break a caller of served, ordered by function, then by command. Both
// arguments have all libraries of a server, by name: a function may move from one to another, and a library may register what one that it
// requires tells it to. A library that does not load in next is left out.
func Between(served, next map[string]scripting.Registered) (changes []string) {
	served = maps.Clone(served)
	maps.DeleteFunc(served, func(name string, _ scripting.Registered) bool { return next[name].Err != nil })
	before, after := read(served), read(next)
	add := func(name string, found ...string) {
		for _, text := range found {
			changes = append(changes, name+": "+text)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(before.functions)) {
		old, now := before.functions[id], after.functions[id]
		if now == nil {
			add(old.name, "the function was removed")
			continue
		}
		add(old.name, slices.Concat(compareFlags(old.flags, now.flags, "FCALL_RO and live queries"), compareChecks(old, now),
			compareHeaders(old.header, now.header))...)
	}
	for _, name := range slices.Sorted(maps.Keys(before.commands)) {
		if now := after.commands[name]; now == nil {
			add(name, "the command was removed")
		} else {
			add(name, compareCommands(before.commands[name], now)...)
		}
	}
	return changes
}

// function is what the callers of a function can rely on.
type function struct {
	name   string
	flags  []string
	header *scripts.Header // nil if it has none
}

// api holds the functions and commands of some libraries.
type api struct {
	functions map[string]*function // by lower-case name, because FCALL ignores case
	commands  map[string]*addedCommand
}

func read(libs map[string]scripting.Registered) api {
	a := api{functions: map[string]*function{}, commands: map[string]*addedCommand{}}
	for _, lib := range libs {
		headers, _, _ := check.Headers(lib.Source)
		byName := map[string]*scripts.Header{}
		for i, h := range headers {
			byName[strings.ToLower(h.Name)] = &headers[i]
		}
		for _, f := range lib.Functions {
			id := strings.ToLower(f.Name)
			a.functions[id] = &function{f.Name, f.Flags, byName[id]}
		}
		if len(lib.Commands) == 0 {
			continue
		}
		headerAt := check.CommandHeaders(lib.Source)
		for _, c := range lib.Commands {
			a.commands[c.Name] = &addedCommand{c, headerAt(c.Lines)}
		}
	}
	return a
}

// gained reports whether only the second list has a flag.
func gained(old, now []string, flag string) bool {
	return !slices.Contains(old, flag) && slices.Contains(now, flag)
}

// compareFlags reports the flags whose change makes calls fail. readers names the callers that need no-writes.
func compareFlags(old, now []string, readers string) (changes []string) {
	if gained(now, old, "no-writes") {
		changes = append(changes, "the flag no-writes was removed, so "+readers+" would fail")
	}
	if gained(now, old, "allow-cross-slot-keys") {
		changes = append(changes, "the flag allow-cross-slot-keys was removed, so calls that use several slots would fail")
	}
	if gained(old, now, "no-cluster") {
		changes = append(changes, "the flag no-cluster was added, so calls in a cluster would fail")
	}
	return changes
}

// compareChecks reports that the server would enforce key templates which it has not enforced so far.
func compareChecks(old, now *function) []string {
	if now.enforced() <= old.enforced() {
		return nil
	}
	return []string{"the server would enforce its key templates, so calls with a key prefix or other keys would fail"}
}

// enforced returns how many of the function's key templates and (caller) arguments the server enforces.
func (f *function) enforced() (n int) {
	if f.header == nil || !slices.Contains(f.flags, "check-keys") && !slices.Contains(f.flags, "run-as-owner") {
		return 0
	}
	if n = len(f.header.Keys) - len(f.header.GivenKeys()); n == 0 && f.header.NamesCaller() {
		return 1
	}
	return n
}

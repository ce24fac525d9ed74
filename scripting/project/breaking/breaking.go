// Package breaking finds the changes between two versions of a function library that would break a running caller. It compares
// registrations and headers, not behaviour. docs/build/functions.md lists the rules.
package breaking

import (
	"index/suffixarray"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripts"
)

// Library is one version of a library.
type Library struct {
	Source string
	// Functions has the flags of each function, as FUNCTION LIST reports them. If it is nil, they are read from Source, which
	// misses names and flags that the code computes.
	Functions map[string][]string
}

// Changes compares two sources of a library. It returns one explanation for each change that would break a caller of served,
// ordered by function, then by command. It returns nothing if next is not valid Lua, because no server would load it.
func Changes(served, next string) []string {
	return Between([]Library{{Source: served}}, []Library{{Source: next}})
}

// Between is Changes for libraries that are replaced together, so that a function may move from one to another.
func Between(served, next []Library) (changes []string) {
	before, after := read(served), read(next)
	if after.invalid {
		return nil
	}
	mentions := mentionsIn(next)
	for _, id := range slices.Sorted(maps.Keys(before.functions)) {
		old, now := before.functions[id], after.functions[id]
		var found []string
		switch {
		case now != nil:
			found = slices.Concat(compareFlags(old, now, "FCALL_RO and live queries"), compareChecks(old, now),
				compareHeaders(old.header, now.header))
		case !after.computed:
			found = []string{"the function was removed"}
		case !mentions(id):
			found = []string{"the function seems to be removed: the new code computes its function names, and does not mention this one"}
		}
		for _, text := range found {
			changes = append(changes, old.name+": "+text)
		}
	}
	return append(changes, compareCommands(served, next, mentions)...)
}

// mentionsIn returns a function that reports whether one of the sources contains name, in any case.
func mentionsIn(libs []Library) func(name string) bool {
	index := sync.OnceValue(func() *suffixarray.Index {
		var all []byte
		for _, lib := range libs {
			all = append(append(all, strings.ToLower(lib.Source)...), 0)
		}
		return suffixarray.New(all)
	})
	return func(name string) bool { return len(index().Lookup([]byte(strings.ToLower(name)), 1)) > 0 }
}

// function is what callers can rely on.
type function struct {
	name   string
	flags  []string        // an empty string stands for flags that the code computes
	header *scripts.Header // nil if it has none
}

// api holds the functions of some libraries.
type api struct {
	functions map[string]*function // by lower-case name, because FCALL ignores case
	computed  bool                 // there may be more, whose names the code computes
	invalid   bool                 // a library has a syntax error
}

func read(libs []Library) *api {
	a := &api{functions: map[string]*function{}}
	for _, lib := range libs {
		for name, flags := range lib.Functions {
			a.add(name, flags)
		}
		headers, _, err := check.Headers(lib.Source)
		if err != nil {
			a.invalid = true
			continue
		}
		computed := lib.Functions == nil && a.addRegistered(lib.Source)
		a.computed = a.computed || computed
		for i, h := range headers {
			id := strings.ToLower(h.Name)
			if a.functions[id] == nil && computed && id != "" {
				a.add(h.Name, append([]string{""}, h.Flags...))
			}
			if f := a.functions[id]; f != nil {
				f.header = &headers[i]
			}
		}
	}
	return a
}

func (a *api) add(name string, flags []string) {
	a.functions[strings.ToLower(name)] = &function{name: name, flags: flags}
}

// addRegistered adds the functions that a valid source registers, and reports whether it computes the name of any.
func (a *api) addRegistered(source string) (computed bool) {
	tree, err := syntax.Parse(source, "library")
	if err != nil {
		return true
	}
	syntax.Walk(tree.Main, func(n syntax.Node) bool {
		call, ok := n.(*syntax.Call)
		if !ok || len(call.Args) == 0 {
			return true
		}
		if path := syntax.Path(call.Func); path != "redis.register_function" && path != "server.register_function" {
			return true
		}
		if name, flags := registration(call.Args[0], "function_name"); name != "" {
			a.add(name, flags)
		} else {
			computed = true
		}
		return true
	})
	return computed
}

// registration reads the first argument of a call such as register_function: a name, or a table with the name in nameField.
func registration(arg syntax.Expr, nameField string) (name string, flags []string) {
	table, ok := syntax.Follow(arg).(*syntax.Table)
	if !ok {
		return constant(arg), nil
	}
	for _, field := range table.Fields {
		if field.Key == nil {
			continue
		}
		switch strings.ToLower(constant(field.Key)) {
		case nameField:
			name = constant(field.Value)
		case "flags":
			list, ok := syntax.Follow(field.Value).(*syntax.Table)
			if !ok {
				flags = []string{""}
				continue
			}
			for _, flag := range list.Fields {
				flags = append(flags, strings.ToLower(constant(flag.Value)))
			}
		}
	}
	return name, flags
}

// constant returns the string that an expression is known to be, or "".
func constant(e syntax.Expr) string {
	if s, ok := syntax.Follow(e).(*syntax.String); ok {
		return s.Value
	}
	return ""
}

// compareFlags reports the flags whose change makes calls fail. readers names the callers that need no-writes.
func compareFlags(old, now *function, readers string) (changes []string) {
	only := func(has, lacks *function, flag string) bool {
		return slices.Contains(has.flags, flag) && !slices.Contains(lacks.flags, flag) && !slices.Contains(lacks.flags, "")
	}
	if only(old, now, "no-writes") {
		changes = append(changes, "the flag no-writes was removed, so "+readers+" would fail")
	}
	if only(old, now, "allow-cross-slot-keys") {
		changes = append(changes, "the flag allow-cross-slot-keys was removed, so calls that use several slots would fail")
	}
	if only(now, old, "no-cluster") {
		changes = append(changes, "the flag no-cluster was added, so calls in a cluster would fail")
	}
	return changes
}

// compareChecks reports that the server would enforce key templates which it has not enforced so far.
func compareChecks(old, now *function) []string {
	if now.enforced() <= old.enforced() || slices.Contains(old.flags, "") {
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

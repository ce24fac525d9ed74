package check

// This file checks names: those that do not exist, and those that nothing uses.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
)

// exists reports whether there is a global of that name.
func (u *unit) exists(name string) bool {
	switch name {
	case "redis", "server":
		return true
	case "KEYS", "ARGV":
		return u.kind == Script
	case "test", "expect", "user", "clock", "print":
		return u.kind == Test
	}
	return u.globals[name]
}

// names checks the globals, and the fields of those that are tables of the API.
func (u *unit) names() {
	written, seen := map[string]bool{}, map[string]bool{}
	assigned := map[syntax.Node]bool{}
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Assignment:
			for _, target := range n.Targets {
				assigned[target] = true
				u.assigned(target, written)
			}
		case *syntax.If:
			for _, b := range n.Branches {
				u.guard(b.Cond, b.Body)
			}
		case *syntax.Index:
			if !assigned[n] {
				u.field(n)
				u.innerField(n)
			}
		}
		return !u.full()
	})
	for _, g := range u.tree.Globals {
		if u.full() {
			return
		}
		if g.Name == "server" && u.kind != Test {
			u.extension(g.Pos(), "the global server exists only in Valkey and evald: use redis")
		}
		if u.loading(g) && !types.Loading(g.Name) && u.globals[g.Name] {
			text := "there is no " + g.Name + " while a library is loading: use it inside a function"
			if u.fields["redis.lua."+g.Name] {
				text += ", or on evald write redis.lua." + g.Name
			}
			u.report(g.Pos(), "undefined", text)
			continue
		}
		if u.exists(g.Name) || written[g.Name] || seen[g.Name] {
			continue
		}
		seen[g.Name] = true
		u.report(g.Pos(), "undefined", u.undefined(g))
	}
}

// guard accepts an extension where the code has asked whether it exists: if redis.protect then ... end.
func (u *unit) guard(cond syntax.Expr, body []syntax.Stat) {
	switch c := cond.(type) {
	case *syntax.Binary:
		if c.Op == "and" {
			u.guard(c.X, body)
			u.guard(c.Y, body)
		}
	case *syntax.Index:
		if n, ok := types.Names()[path(c)]; !ok || n.Redis || types.Loading(path(c)) && u.atTopLevel(c) {
			return // while it loads a library, Redis raises an error for a field that it lacks
		}
		u.named[c] = true
		syntax.WalkAll(body, func(n syntax.Node) bool {
			if index, ok := n.(*syntax.Index); ok && path(index) == path(c) {
				u.named[index] = true
			}
			return true
		})
	}
}

// loading reports whether a name is used by the code of a library itself, outside of its functions.
func (u *unit) loading(n *syntax.Name) bool { return u.kind == Library && n.In == u.tree.Main }

// undefined returns what to say about a global that does not exist.
func (u *unit) undefined(g *syntax.Name) string {
	if u.kind == Library && (g.Name == "KEYS" || g.Name == "ARGV") {
		return "there is no " + g.Name + " in a library: a function gets keys and arguments as parameters, function(keys, args)"
	}
	if u.declared == nil {
		u.declared = map[string]*syntax.Variable{}
		for _, v := range slices.Backward(u.tree.Variables) {
			u.declared[v.Name] = v
		}
		u.allNames = slices.Concat(keysOf(u.declared), keysOf(u.globals), []string{"redis", "KEYS", "ARGV"})
	}
	if v := u.declared[g.Name]; v != nil {
		return fmt.Sprintf("'%s' is not visible here: %s declares it local to another block, or too late", g.Name, u.cite(v.Pos(), g.Pos()))
	}
	best := u.suggest(g.Name, u.allNames)
	u.meant[best] = true
	return "undefined variable '" + g.Name + "'" + didYouMean(best)
}

// maxSuggestions is how many findings of a source get a suggestion from a list that grows with the project. Each one reads that list.
const maxSuggestions = 100

// suggest is nearest for such a list.
func (u *unit) suggest(name string, names []string) string {
	if u.suggestions++; u.suggestions > maxSuggestions {
		return ""
	}
	return nearest(name, names)
}

func (u *unit) line(place int) int {
	line, _ := slices.BinarySearch(u.lines, place+1)
	return line
}

// assigned checks the target of an assignment.
func (u *unit) assigned(target syntax.Expr, written map[string]bool) {
	switch t := target.(type) {
	case *syntax.Name:
		if t.Var == nil && !written[t.Name] {
			written[t.Name] = true
			u.report(t.Pos(), "global", fmt.Sprintf("'%s' is a global, and scripts cannot change globals: declare it local", t.Name))
		}
	case *syntax.Index:
		if table, ok := t.X.(*syntax.Name); ok && table.Var == nil && isLibrary(table.Name) {
			u.report(t.Pos(), "global", fmt.Sprintf("the table %s is read-only", table.Name))
		}
	}
}

// isLibrary reports whether a global is a table of functions.
func isLibrary(global string) bool {
	switch global {
	case "redis", "server", "string", "table", "math", "os", "cjson", "cmsgpack", "struct", "bit", "coroutine":
		return true
	}
	return false
}

// field checks the use of a field such as redis.call.
func (u *unit) field(index *syntax.Index) {
	table, ok := index.X.(*syntax.Name)
	key, isText := index.Key.(*syntax.String)
	if isText {
		u.export(index, key.Value)
	}
	if !ok || !isText || table.Var != nil || !isLibrary(table.Name) {
		return
	}
	if u.kind == Test && (table.Name == "redis" || table.Name == "server") {
		return
	}
	name := table.Name + "." + key.Value
	if u.loading(table) && u.fields[name] && table.Name == "redis" && !types.Loading(name) {
		u.report(index.Pos(), "undefined", "there is no "+name+" while a library is loading: use it inside a function")
		return
	}
	if !u.fields[name] {
		var fields []string
		for f := range u.fields {
			if strings.HasPrefix(f, table.Name+".") {
				fields = append(fields, f)
			}
		}
		u.report(index.Pos(), "undefined", "there is no "+name+similar(name, fields))
		return
	}
	if n, ok := types.Names()[path(index)]; ok && !n.Redis && !u.named[index] {
		u.extension(index.Pos(), "Redis 7.0 has no "+name)
	}
}

// export checks the use of something that another library exports: redis.require('lock').lock_acquire.
func (u *unit) export(index *syntax.Index, name string) {
	call, ok := syntax.Follow(index.X).(*syntax.Call)
	if !ok || path(call.Func) != "redis.require" || len(call.Args) != 1 {
		return
	}
	library := text(call.Args[0])
	if exports, known := u.Exports[library]; known && !u.exported(library, name) {
		hint := didYouMean(u.suggest(name, exports))
		u.report(index.Key.Pos(), "undefined", fmt.Sprintf("the library '%s' exports no %s%s", library, name, hint))
	}
}

// exported reports whether a library exports a name.
func (c *Checker) exported(library, name string) bool {
	c.indexed.Do(c.index)
	return c.isExport[[2]string{library, name}]
}

// extension reports something that Redis 7.0 does not have, where it is used first.
func (u *unit) extension(place int, text string) {
	if !u.named[text] {
		u.named[text] = true
		u.report(place, extension, text)
	}
}

// unused finds local variables and functions that nothing reads. A name that begins with _ says that it is not used.
func (u *unit) unused() {
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		d, ok := n.(*syntax.Declaration)
		if !ok {
			return !u.full()
		}
		for i, v := range d.Vars {
			if len(v.Reads) > 0 || strings.HasPrefix(v.Name, "_") || u.meant[v.Name] {
				continue
			}
			if v.Value == nil && len(d.Values) > 0 && slices.ContainsFunc(d.Vars[max(0, min(i, len(d.Values)-1)):], isRead) {
				continue // one of several results, of which others are used
			}
			text := "'%s' is never used: remove it"
			if d.Function {
				text = "the function '%s' is never used: remove it"
			} else if len(v.Writes) > 0 {
				text = "the value of '%s' is never used: remove it"
			}
			u.report(v.Pos(), "unused", fmt.Sprintf(text, v.Name))
		}
		return true
	})
}

func isRead(v *syntax.Variable) bool { return len(v.Reads) > 0 }

func keysOf[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// similar returns ": did you mean ...?" if one of the names is nearly that one.
func similar(name string, names []string) string { return didYouMean(nearest(name, names)) }

func didYouMean(name string) string {
	if name == "" {
		return ""
	}
	return ": did you mean " + name + "?"
}

// nearest returns which of the names is nearly that one, "" if none is. Of equally near ones it is the first in the alphabet.
func nearest(name string, names []string) string {
	best, distance := "", min(2, (len(name)+1)/3)+1
	for _, n := range names {
		if n == name || len(n) > len(name)+2 || len(name) > len(n)+2 {
			continue
		}
		if d := editDistance(strings.ToLower(name), strings.ToLower(n)); d < distance || d == distance && n < best {
			best, distance = n, d
		}
	}
	return best
}

// editDistance counts the letters to add, drop, change or swap with the next one to make b of a.
func editDistance(a, b string) int {
	last, row, next := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		next[0] = i + 1
		for j := range len(b) {
			change := row[j]
			if a[i] != b[j] {
				change++
			}
			next[j+1] = min(row[j+1]+1, next[j]+1, change)
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				next[j+1] = min(next[j+1], last[j-1]+1)
			}
		}
		last, row, next = row, next, last
	}
	return row[len(b)]
}

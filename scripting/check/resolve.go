package check

// This file finds out what an expression stands for: a function, a name of the API, a key.

import (
	"strings"

	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
	"github.com/evald/evald/scripts"
)

// path returns the name of the API that an expression stands for, such as redis.call, "" if it is anything else.
func path(e syntax.Expr) string { return static.Global(e) }

// member is a field of a table in a local variable.
type member struct {
	table *syntax.Variable
	name  string // "" if it is not known
}

// findMembers finds the values that fields of local tables get: those of "local m = {f = ...}" and "function m.f()".
func (u *unit) findMembers() {
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Declaration:
			for _, v := range n.Vars {
				t, ok := v.Value.(*syntax.Table)
				if !ok {
					continue
				}
				for _, f := range t.Fields {
					name := ""
					if key, ok := f.Key.(*syntax.String); ok {
						name = key.Value
					}
					u.members[member{v, name}] = append(u.members[member{v, name}], f.Value)
				}
			}
		case *syntax.Assignment:
			for i, target := range n.Targets {
				index, ok := target.(*syntax.Index)
				if !ok {
					continue
				}
				table, ok := index.X.(*syntax.Name)
				if !ok || table.Var == nil {
					continue
				}
				m := member{table: original(table.Var)}
				if key, ok := index.Key.(*syntax.String); ok {
					m.name = key.Value
				}
				var value syntax.Expr
				if len(n.Targets) == len(n.Values) {
					value = n.Values[i]
				}
				u.members[m] = append(u.members[m], value)
			}
		}
		return true
	})
}

// original returns m for n after "local n = m".
func original(v *syntax.Variable) *syntax.Variable {
	for {
		alias, ok := v.Value.(*syntax.Name)
		if !ok || alias.Var == nil {
			return v
		}
		v = alias.Var
	}
}

// function returns the function of the source that an expression is known to be, or nil.
func (u *unit) function(e syntax.Expr) *syntax.Function {
	switch e := syntax.Follow(e).(type) {
	case *syntax.Function:
		return e
	case *syntax.Index:
		key, ok := e.Key.(*syntax.String)
		table, isName := e.X.(*syntax.Name)
		if !ok || !isName || !table.Var.Constant() || u.members[member{table.Var, ""}] != nil {
			return nil
		}
		if _, ok := table.Var.Value.(*syntax.Table); !ok {
			return nil
		}
		if values := u.members[member{table.Var, key.Value}]; len(values) == 1 {
			f, _ := values[0].(*syntax.Function)
			return f
		}
	}
	return nil
}

// registered is a function that clients call.
type registered struct {
	callback *syntax.Function
	flags    []string        // "" stands for computed ones
	fcall    bool            // it comes from register_function
	name     string          // "" if it is computed
	place    int             // of the registration
	header   *scripts.Header // nil: none

	flagValues []syntax.Expr // where flags come from
	moreFlags  []string      // that only this kind of callback can have
}

// distinctFunctions returns one registration for each callback with its header and flags. Many names may share them.
func (u *unit) distinctFunctions() (list []registered) {
	type identity struct {
		callback *syntax.Function
		header   *scripts.Header
		flags    string
		fcall    bool
	}
	seen := map[identity]bool{}
	for _, f := range u.functions {
		if id := (identity{f.callback, f.header, strings.Join(f.flags, ","), f.fcall}); !seen[id] {
			list, seen[id] = append(list, f), true
		}
	}
	return list
}

// findFunctions finds what the source registers. A script is one such function, without a name.
func (u *unit) findFunctions() {
	if u.kind == Script {
		shebang, _ := scripting.ReadShebang(u.source) // flags reports the error
		u.functions = append(u.functions, registered{callback: u.tree.Main, flags: shebang.Flags})
		return
	}
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		call, ok := n.(*syntax.Call)
		if !ok {
			return true
		}
		if p := path(call.Func); p != "redis.register_function" && p != "redis.register_command" {
			return true
		}
		f := registered{place: call.Pos(), fcall: path(call.Func) == "redis.register_function"}
		if len(call.Args) == 2 {
			f.name, f.callback = text(call.Args[0]), u.function(call.Args[1])
		} else if len(call.Args) == 1 {
			u.readDescription(&f, call.Args[0])
		}
		if f.callback != nil {
			for i, v := range f.callback.Params[:min(2, len(f.callback.Params))] {
				u.params[v] = [...]origin{declared, argument}[i]
			}
		}
		u.functions = append(u.functions, f)
		return true
	})
}

// readDescription reads the table of register_function{...}.
func (u *unit) readDescription(f *registered, e syntax.Expr) {
	t, ok := syntax.Follow(e).(*syntax.Table)
	if !ok {
		return
	}
	for _, field := range t.Fields {
		if field.Key == nil {
			continue
		}
		switch text(field.Key) {
		case "function_name":
			f.name = text(field.Value)
		case "callback":
			f.callback = u.function(field.Value)
		case "flags":
			if list, ok := syntax.Follow(field.Value).(*syntax.Table); ok {
				for _, flag := range list.Fields {
					if flag.Key != nil || isLiteral(flag.Value, "nil") { // the server reads a sequence
						f.flags = append(f.flags, "")
						break
					}
					f.flagValues = append(f.flagValues, flag.Value)
					f.flags = append(f.flags, strings.ToLower(text(flag.Value)))
				}
			} else {
				f.flags = append(f.flags, "")
			}
		}
	}
}

// text returns the string that an expression is known to be, else "".
func text(e syntax.Expr) string {
	if s, ok := syntax.Follow(e).(*syntax.String); ok {
		return s.Value
	}
	return ""
}

// origin says where a string comes from.
type origin uint8

const (
	unknown  origin = iota
	constant        // it stands in the source
	argument        // it is made of constants and arguments
	declared        // a key of the caller is part of it
)

// element returns what the elements of a table are: keys, arguments or unknown.
func (u *unit) element(table syntax.Expr) origin {
	n, ok := syntax.Follow(table).(*syntax.Name)
	switch {
	case !ok:
		return unknown
	case n.Var != nil:
		if n.Var.Constant() {
			return u.params[n.Var]
		}
	case n.Name == "KEYS":
		return declared
	case n.Name == "ARGV":
		return argument
	}
	return unknown
}

// origin returns where the string of an expression comes from.
func (u *unit) origin(e syntax.Expr) origin {
	switch e := e.(type) {
	case *syntax.String, *syntax.Number:
		return constant
	case *syntax.Paren:
		return u.origin(e.X)
	case *syntax.Index:
		return u.element(e.X)
	case *syntax.Binary:
		x, y := u.origin(e.X), u.origin(e.Y)
		switch {
		case x == unknown || y == unknown, e.Op != ".." && x != y:
			return unknown
		}
		return max(x, y)
	case *syntax.Name:
		if !e.Var.Constant() || e.Var.Value == nil {
			return unknown
		}
		o, known := u.origins[e.Var]
		if !known {
			o = u.origin(e.Var.Value)
			u.origins[e.Var] = o
		}
		return o
	case *syntax.Call:
		if path(e.Func) == "tostring" && len(e.Args) == 1 {
			return u.origin(e.Args[0])
		}
	}
	return unknown
}

// known returns the description of a name of the API.
func known(name string) (types.Name, bool) {
	n, ok := types.Names()[name]
	return n, ok
}

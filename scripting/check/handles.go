package check

// Misspelt fields and methods, and forbidden changes, of a module's values, buffers, maps, tables, vectors and arrays.

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
)

// handle is what an expression is known to be: a class of the stubs, or "".
type handle struct {
	class  string
	stored bool // it is part of a key's value, and no scratch space
	declaration
}

// declaration has as much as is known of where a handle is declared.
type declaration struct {
	typ   *static.Type  // of a Type, Value, Table or Index
	table *static.Table // of a Table or Index
	index *static.Index
}

// handleFinder follows handles through variables, and into and out of the functions of the source.
type handleFinder struct {
	*unit
	*static.Source
	declared []static.Command
	allTypes []*static.Type
	types    map[*syntax.Call]*static.Type // nil: the call declares several
	known    map[syntax.Node]handle
	given    map[*syntax.Variable]handle // of variables
}

func (u *unit) newHandleFinder() handleFinder {
	s := static.Analyse(u.tree, u.function)
	h := handleFinder{u, s, s.Commands(), s.Types(), map[*syntax.Call]*static.Type{}, map[syntax.Node]handle{},
		map[*syntax.Variable]handle{}}
	for _, t := range h.allTypes {
		u.markRun(t.Callbacks["wake"], u.uncalled)
		if _, several := h.types[t.Call]; several {
			h.types[t.Call] = nil
		} else {
			h.types[t.Call] = t
		}
		for _, f := range t.Callbacks {
			if len(f.Params) == 0 || !f.Params[0].Constant() {
				continue
			}
			value := handle{"Value", true, declaration{typ: t}}
			if other, shared := h.given[f.Params[0]]; shared && other.typ != t {
				value.typ = nil
			}
			h.given[f.Params[0]] = value
		}
	}
	return h
}

func (u *unit) handles() {
	h := u.newHandleFinder()
	h.callbackCalls()
	h.parameters()
	h.namedOptions()
	h.columns()
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Index:
			h.checkName(n, h.of(n.X), text(n.Key), false)
		case *syntax.Call:
			h.checkName(n, h.of(n.Func), n.Method, true)
			h.checkOptions(n)
			name := static.ModuleField(n.Func)
			if typed := name == "array" || name == "unpack" || name == "merge"; len(n.Args) > 0 &&
				(typed || n.Method == "array" && h.of(n.Func).class == "Buffer") {
				h.oneOf(n.Args[0], types.ElementTypes()...)
			}
		}
		return true
	})
	for _, f := range u.distinctFunctions() {
		if f.callback != nil && slices.Contains(f.flags, "no-writes") {
			h.checkReadOnly(f.callback)
		}
	}
}

// checkOptions checks the named arguments of a call.
func (h handleFinder) checkOptions(call *syntax.Call) {
	owner := h.of(call.Func)
	switch name := static.ModuleField(call.Func); {
	case name == "type":
		h.optionNames(call, 0, "module.type", "TypeDescription")
	case name == "counter":
		h.optionNames(call, 0, "module.counter", "Counter")
	case name == "block":
		h.optionNames(call, 1, "module.block", "BlockOptions")
	case owner.class == "Vectors" && call.Method == "nearest":
		h.optionNames(call, 2, "nearest", "NearestOptions")
	case owner.class == "Value" && call.Method == "vectors" && len(call.Args) > 1:
		h.optionNames(call, 1, "vectors", "VectorOptions")
		h.oneOf(tableField(call.Args[1], "metric"), "cosine", "l2", "ip")
		h.oneOf(tableField(call.Args[1], "type"), "f32", "i8", "bit")
	}
}

// optionNames reports the fields of argument i that a class of the stubs lacks.
func (h handleFinder) optionNames(call *syntax.Call, i int, what, class string) {
	if i >= len(call.Args) {
		return
	}
	t, ok := syntax.Follow(call.Args[i]).(*syntax.Table)
	if !ok {
		return
	}
	names := types.ModuleClass(class)
	for j := range names {
		names[j] = strings.TrimSuffix(names[j], "?")
	}
	for _, f := range t.Fields {
		if f.Key != nil {
			h.among(f.Key.Pos(), what, text(f.Key), names)
		}
	}
}

// checkReadOnly reports the changes of stored values in the callback of a command with the flag no-writes. It leaves out the functions
// that it calls, which may serve writing commands too.
func (h handleFinder) checkReadOnly(f *syntax.Function) {
	report := func(at syntax.Node, what string) {
		h.report(at.Pos(), "command", what+" writes, and the command has the flag no-writes")
	}
	writing := map[string]string{"Value": "delete set_terms wake_at expire_at", "Map": "set delete delete_range",
		"Buffer": "resize write set move", "Array": "fill copy sort add accumulate band bor bxor bandnot", "Vectors": "put remove",
		"Table": "set delete", "Index": "delete"}
	syntax.WalkAll(f.Body, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Function:
			return false
		case *syntax.Assignment:
			for _, target := range n.Targets {
				if index, ok := target.(*syntax.Index); ok && h.of(index.X).stored {
					report(index, "this assignment")
				}
			}
		case *syntax.Call:
			owner := h.of(n.Func)
			if owner.stored && (slices.Contains(strings.Fields(writing[owner.class]), n.Method) || strings.HasPrefix(n.Method, "set_")) {
				report(n, n.Method)
			}
			if index, ok := syntax.Follow(n.Func).(*syntax.Index); ok && text(index.Key) == "create" && h.of(index.X).class == "Type" {
				report(n, "create")
			}
		}
		return true
	})
}

func tableField(e syntax.Expr, name string) syntax.Expr {
	if t, ok := syntax.Follow(e).(*syntax.Table); ok {
		for _, f := range t.Fields {
			if f.Key != nil && text(f.Key) == name {
				return f.Value
			}
		}
	}
	return nil
}

func (h handleFinder) of(e syntax.Expr) handle {
	e = syntax.Follow(e)
	found, ok := h.known[e]
	if ok {
		return found
	}
	h.known[e] = handle{} // ends a recursion
	switch e := e.(type) {
	case *syntax.Name:
		found = h.variable(e.Var)
	case *syntax.Binary:
		if e.Op == "or" {
			found = h.common([]syntax.Expr{e.X, e.Y})
		} else if e.Op == "and" {
			found = h.of(e.Y)
		}
	case *syntax.Call:
		found = h.result(e)
	case *syntax.Index:
		found = h.of(e.X).member(text(e.Key))
	}
	h.known[e] = found
	return found
}

// variable returns what all values of a variable are. v is nil for a global.
func (h handleFinder) variable(v *syntax.Variable) handle {
	found, ok := h.given[v]
	if ok || v == nil || v.Kind == syntax.LoopVariable || v.Kind == syntax.Parameter && !v.Constant() {
		return found
	}
	h.given[v] = handle{} // ends a recursion
	values := slices.Clone(h.Assigned(v))
	for i, value := range values {
		if or, ok := value.(*syntax.Binary); ok && or.Op == "or" {
			if old, ok := or.X.(*syntax.Name); ok && old.Var == v { // v = v or Type.create(key)
				values[i] = or.Y
			}
		}
	}
	h.given[v] = h.common(values)
	return h.given[v]
}

// member returns the table of a value, or the index of a table.
func (owner handle) member(name string) handle {
	switch {
	case owner.class == "Value" && owner.typ != nil:
		if i := slices.IndexFunc(owner.typ.Tables, func(t *static.Table) bool { return t.Name == name }); i >= 0 {
			return handle{"Table", true, declaration{owner.typ, owner.typ.Tables[i], nil}}
		}
	case owner.class == "Table":
		if i := slices.IndexFunc(owner.table.Indexes, func(x *static.Index) bool { return x.Name == name }); i >= 0 {
			return handle{"Index", true, declaration{owner.typ, owner.table, owner.table.Indexes[i]}}
		}
	}
	return handle{}
}

// memberNames returns the fields and tables of a value, or the indexes of a table, and whether it has no others.
func (owner handle) memberNames() (names []string, complete bool) {
	if owner.class == "Table" {
		for _, x := range owner.table.Indexes {
			names = append(names, x.Name)
		}
		return names, owner.table.Complete
	}
	if owner.typ == nil {
		return nil, false
	}
	for _, t := range owner.typ.Tables {
		names = append(names, t.Name)
	}
	return append(names, static.Names(owner.typ.Fields)...), owner.typ.Complete
}

// common returns what all expressions are, apart from nil and false.
func (h handleFinder) common(list []syntax.Expr) (found handle) {
	for _, e := range list {
		if literal, ok := e.(*syntax.Literal); ok && literal.Text != "..." {
			continue
		}
		next := h.of(e)
		if next.class == "" || found.class != "" && (next.class != found.class || next.typ != found.typ || next.table != found.table) {
			return handle{}
		}
		if found.class != "" && next.index != found.index {
			next.index = nil
		}
		next.stored = next.stored && (found.class == "" || found.stored)
		found = next
	}
	return found
}

func (h handleFinder) result(call *syntax.Call) handle {
	if call.Method != "" {
		owner := h.of(call.Func)
		class := types.ModuleResult(owner.class, call.Method)
		return handle{class: class, stored: owner.stored && class != ""}
	}
	if t, ok := h.types[call]; ok {
		return handle{class: "Type", declaration: declaration{typ: t}}
	}
	if name := static.ModuleField(call.Func); name == "check" && len(call.Args) > 0 {
		return h.of(call.Args[0])
	} else if name != "" {
		return handle{class: types.ModuleResult("Module", name)}
	}
	if index, ok := syntax.Follow(call.Func).(*syntax.Index); ok && h.of(index.X).class == "Type" {
		class := types.ModuleResult("Type", text(index.Key))
		return handle{class, class != "", h.of(index.X).declaration}
	}
	var results []syntax.Expr
	if f := h.function(call.Func); f != nil {
		static.EachReturned(f, func(value syntax.Expr) { results = append(results, value) })
	}
	return h.common(results)
}

func (h handleFinder) checkName(at syntax.Expr, owner handle, name string, method bool) {
	if name == "" || owner.class == "" {
		return
	}
	names, what, kind := types.ModuleClass(owner.class), "this "+strings.ToLower(owner.class), "method"
	if owner.class == "Vectors" {
		what = "this set of vectors"
	}
	if (owner.class == "Value" || owner.class == "Table") && !method {
		members, complete := owner.memberNames()
		if !complete {
			return
		}
		if names, kind = slices.Concat(names, members), "field"; owner.class == "Table" {
			kind = "index"
		}
	}
	if slices.Contains(names, name) {
		return
	}
	text := what + " has no " + kind + " '" + name + "'"
	if !method && slices.Contains([]string{"Buffer", "Map", "Vectors", "Index", "Type"}, owner.class) { // the others raise an error
		h.absentFields[at] = absentField{at.Pos(), text, names}
	} else {
		h.report(at.Pos(), "undefined", text+similar(name, names))
	}
}

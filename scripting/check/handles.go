package check

// Misspelt fields and methods, and forbidden changes, of a module's values, buffers, maps, tables, vectors and arrays.

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
)

// handle is what an expression is known to be: a class of the stubs, or "".
type handle struct {
	class    string
	declared *syntax.Table // of a Type or Value: the argument of module.type; of a Table: its part of that
	stored   bool          // it is part of a key's value, and no scratch space
}

// handleFinder follows handles through constants, and into and out of the functions of the source.
type handleFinder struct {
	*unit
	arguments map[*syntax.Variable][]syntax.Expr // what calls pass for a parameter
	known     map[syntax.Node]handle
	given     map[*syntax.Variable]handle // parameters of a type's callbacks
}

func (u *unit) handles() {
	h := handleFinder{u, map[*syntax.Variable][]syntax.Expr{}, map[syntax.Node]handle{}, map[*syntax.Variable]handle{}}
	isModule := false
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok && call.Method == "" {
			isModule = isModule || path(call.Func) == "redis.register_module"
			h.noteArguments(call)
		}
		return true
	})
	if !isModule {
		return
	}
	h.namedOptions()
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Index:
			h.checkName(n, h.of(n.X), text(n.Key), false)
		case *syntax.Call:
			h.checkName(n, h.of(n.Func), n.Method, true)
			h.checkOptions(n)
			name := moduleField(n.Func)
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
	switch name := moduleField(call.Func); {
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

func (h handleFinder) noteArguments(call *syntax.Call) {
	if f := h.function(call.Func); f != nil {
		for i := range min(len(f.Params), len(call.Args)) {
			h.arguments[f.Params[i]] = append(h.arguments[f.Params[i]], call.Args[i])
		}
	}
	if t := declaredType(call); t != nil {
		rdb := tableField(t, "rdb")
		callbacks := []syntax.Expr{tableField(t, "upgrade"), tableField(t, "wake"),
			tableField(rdb, "load"), tableField(rdb, "save"), tableField(rdb, "copy")}
		for _, callback := range callbacks {
			if f := h.function(callback); f != nil && len(f.Params) > 0 {
				h.given[f.Params[0]] = handle{"Value", t, true}
			}
		}
	}
}

func declaredType(call *syntax.Call) (t *syntax.Table) {
	if len(call.Args) == 1 && moduleField(call.Func) == "type" {
		t, _ = syntax.Follow(call.Args[0]).(*syntax.Table)
	}
	return t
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
		if found, ok = h.given[e.Var]; !e.Var.Constant() {
			found = handle{}
		} else if !ok {
			found = h.common(h.arguments[e.Var])
		}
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

// members returns the declarations of a value's tables, or of a table's indexes.
func (owner handle) members() syntax.Expr {
	list, has := map[string]string{"Value": "tables", "Table": "indexes"}[owner.class]
	if !has || owner.declared == nil {
		return nil
	}
	return tableField(owner.declared, list)
}

// member returns the table of a value, or the index of a table.
func (owner handle) member(name string) handle {
	declared, ok := syntax.Follow(tableField(owner.members(), name)).(*syntax.Table)
	switch {
	case !ok:
		return handle{}
	case owner.class == "Value":
		return handle{"Table", declared, true}
	}
	return handle{class: "Index", stored: true}
}

// memberNames returns the names of the members, and false unless they are all literals.
func (owner handle) memberNames() (names []string, ok bool) {
	members := owner.members()
	list, ok := literalTable(members)
	if !ok {
		return nil, members == nil
	}
	for _, f := range list.Fields {
		names = append(names, text(f.Key))
	}
	return names, !slices.Contains(names, "")
}

// literalTable returns the constructor of a table that nothing else can extend.
func literalTable(e syntax.Expr) (*syntax.Table, bool) {
	if name, named := e.(*syntax.Name); named && name.Var != nil && len(name.Var.Reads) > 1 {
		return nil, false
	}
	t, ok := syntax.Follow(e).(*syntax.Table)
	return t, ok
}

// common returns what all expressions are, apart from nil and false.
func (h handleFinder) common(list []syntax.Expr) (found handle) {
	for _, e := range list {
		if literal, ok := e.(*syntax.Literal); ok && literal.Text != "..." {
			continue
		}
		next := h.of(e)
		if next.class == "" || found.class != "" && (next.class != found.class || next.declared != found.declared) {
			return handle{}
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
	if t := declaredType(call); t != nil {
		return handle{class: "Type", declared: t}
	}
	if name := moduleField(call.Func); name == "check" && len(call.Args) > 0 {
		return h.of(call.Args[0])
	} else if name != "" {
		return handle{class: types.ModuleResult("Module", name)}
	}
	if index, ok := syntax.Follow(call.Func).(*syntax.Index); ok && h.of(index.X).class == "Type" {
		class := types.ModuleResult("Type", text(index.Key))
		return handle{class, h.of(index.X).declared, class != ""}
	}
	var results []syntax.Expr
	if f := h.function(call.Func); f != nil {
		eachReturned(f, func(value syntax.Expr) { results = append(results, value) })
	}
	return h.common(results)
}

// fieldNames returns the fields of a type, and false unless they are all literals.
func fieldNames(declared *syntax.Table) (names []string, ok bool) {
	fields := tableField(declared, "fields")
	list, ok := literalTable(fields)
	if !ok {
		return nil, fields == nil
	}
	for _, f := range list.Fields {
		name, _, _ := strings.Cut(text(f.Value), ":")
		names = append(names, name)
	}
	return names, !slices.Contains(names, "")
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
		if owner.declared == nil {
			return
		}
		fields, known := fieldNames(owner.declared)
		members, listed := owner.memberNames()
		if !known || !listed {
			return
		}
		if names, kind = slices.Concat(names, fields, members), "field"; owner.class == "Table" {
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

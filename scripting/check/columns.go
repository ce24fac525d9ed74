package check

// The columns that the methods of a module's tables and indexes take and return.

import (
	"fmt"
	"strings"

	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
)

func (h handleFinder) columns() {
	upgrading := map[syntax.Node]bool{} // there a row still has its old columns
	for _, t := range h.allTypes {
		h.markRun(t.Callbacks["upgrade"], upgrading)
	}
	syntax.Walk(h.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Call:
			if owner := h.of(n.Func); n.Method != "" && owner.table != nil && owner.table.Columns != nil {
				h.columnArguments(n, owner)
			}
		case *syntax.Declaration:
			if !upgrading[n] {
				h.columnResults(n.Vars, n.Values)
			}
		case *syntax.Assignment:
			if !upgrading[n] {
				h.columnResults(variablesOf(n.Targets), n.Values)
			}
		}
		return true
	})
}

// variablesOf returns a variable for each target of an assignment. That of a field has no name.
func variablesOf(targets []syntax.Expr) (list []*syntax.Variable) {
	for _, target := range targets {
		if name, ok := target.(*syntax.Name); ok && name.Var != nil {
			list = append(list, name.Var)
		} else {
			list = append(list, &syntax.Variable{})
		}
	}
	return list
}

func listed(columns []static.Column) string { return strings.Join(static.Names(columns), ", ") }

func (h handleFinder) columnArguments(call *syntax.Call, owner handle) {
	t := owner.table
	n, more := given(call.Args)
	wrong := func(rule, takes string, columns []static.Column) {
		h.report(call.Pos(), rule, fmt.Sprintf("%s takes %s (%s), this call has %s", call.Method, takes, listed(columns), plural(n)), "arguments")
	}
	switch owner.class + ":" + call.Method {
	case "Table:set":
		if n > len(t.Columns) || n < len(t.Columns) && !more {
			wrong("arguments", "all columns of table "+t.Name, t.Columns)
		}
	case "Table:get", "Table:delete", "Index:rank":
		if key := t.Columns[t.Key : t.Key+1]; n == 0 && !more {
			wrong("arguments", "the key of table "+t.Name, key)
		} else if n > 1 {
			wrong("extra-arguments", "only the key of table "+t.Name, key)
		}
	case "Index:first", "Index:last":
		if x := owner.index; x != nil && x.Order != nil && n > len(x.Order) {
			wrong("arguments", "at most the columns by which index "+x.Name+" sorts", x.Order)
		}
	case "Index:slice":
		if n > 2 && text(call.Args[2]) != "" {
			h.report(call.Args[2].Pos(), "arguments", "the third argument of slice is the boolean reverse: the names of columns follow it")
		}
		for _, name := range call.Args[min(n, 3):n] {
			h.among(name.Pos(), "table "+t.Name, text(name), static.Names(t.Columns))
		}
	}
}

// columnResults checks the variables that receive a row from the last of the values.
func (h handleFinder) columnResults(variables []*syntax.Variable, values []syntax.Expr) {
	if len(values) == 0 || len(variables) <= len(values) {
		return
	}
	call, ok := values[len(values)-1].(*syntax.Call)
	if !ok {
		return
	}
	owner, receiving := h.of(call.Func), variables[len(values)-1:]
	if owner.table == nil || owner.table.Columns == nil {
		return
	}
	columns, returns := owner.table.Columns, "at returns the columns of table "+owner.table.Name
	if method := owner.class + ":" + call.Method; method == "Table:get" {
		columns, returns = owner.table.Values(), "get returns the columns of table "+owner.table.Name+" without its key"
	} else if method != "Index:at" {
		return
	}
	returns += " (" + listed(columns) + ")"
	if len(receiving) > len(columns) {
		h.report(call.Pos(), "extra-arguments", fmt.Sprintf("%s, too few for %d variables", returns, len(receiving)), "arguments")
	} else if name, position := misplaced(receiving, static.Names(columns)); name != "" {
		h.report(call.Pos(), "order", fmt.Sprintf("%s, so '%s' receives %s", returns, name, columns[position].Name))
	}
}

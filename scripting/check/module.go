package check

// The declarations of modules.

import (
	"slices"

	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
)

// commandSyntax returns the syntax in a call of module.command, or nil for another node.
func commandSyntax(n syntax.Node) syntax.Expr {
	call, ok := n.(*syntax.Call)
	if !ok || len(call.Args) != 1 || static.ModuleField(call.Func) != "command" {
		return nil
	}
	if t, ok := syntax.Follow(call.Args[0]).(*syntax.Table); ok {
		for _, f := range t.Fields {
			if f.Key != nil && text(f.Key) == "syntax" {
				return f.Value
			}
		}
	}
	return nil
}

// modules checks the uses of the module API, and adds the commands to the source's functions.
func (u *unit) modules() {
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if index, ok := n.(*syntax.Index); ok {
			if name := static.ModuleField(index); name != "" && !slices.Contains(types.ModuleAPI(), name) {
				u.absentFields[index] = absentField{index.Pos(), "a module has no '" + name + "'", types.ModuleAPI()}
			}
		}
		if declared := commandSyntax(n); declared != nil {
			f := registered{moreFlags: []string{"fast", "blocking", "fifo", "verbatim", "no-repeats"}}
			u.readDescription(&f, n.(*syntax.Call).Args[0])
			u.functions = append(u.functions, f)
			if slices.Contains(f.flags, "fifo") && !slices.Contains(f.flags, "blocking") {
				u.report(declared.Pos(), "command", "the flag 'fifo' needs the flag 'blocking'")
			}
			u.returnedCalls(f.callback)
		}
		return true
	})
}

// returnedCalls reports the replies of redis.call that a command's callback returns as they are.
func (u *unit) returnedCalls(callback *syntax.Function) {
	if callback == nil {
		return
	}
	static.EachReturned(callback, func(value syntax.Expr) {
		if call, ok := value.(*syntax.Call); ok && (path(call.Func) == "redis.call" || path(call.Func) == "redis.pcall") {
			u.report(value.Pos(), "forward", "returning "+path(call.Func)+" turns a null into 0, and loses the order of maps and "+
				"the precision of 64-bit integers: use module.forward")
		}
	})
}

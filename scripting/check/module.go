package check

// The declarations of modules.

import (
	"fmt"
	"slices"

	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
)

// moduleField returns name if e is known to be module.name, where module comes from redis.register_module.
func moduleField(e syntax.Expr) string {
	if index, ok := syntax.Follow(e).(*syntax.Index); ok {
		if call, ok := syntax.Follow(index.X).(*syntax.Call); ok && path(call.Func) == "redis.register_module" {
			return text(index.Key)
		}
	}
	return ""
}

// commandSyntax returns the syntax in a call of module.command, or nil for another node.
func commandSyntax(n syntax.Node) syntax.Expr {
	call, ok := n.(*syntax.Call)
	if !ok || len(call.Args) != 1 || moduleField(call.Func) != "command" {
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
			if name := moduleField(index); name != "" && !slices.Contains(types.ModuleAPI(), name) {
				u.report(index.Pos(), "undefined", "a module has no '"+name+"'"+similar(name, types.ModuleAPI()))
			}
		}
		if declared := commandSyntax(n); declared != nil {
			f := registered{moreFlags: []string{"fast", "blocking", "fifo", "verbatim"}}
			u.readDescription(&f, n.(*syntax.Call).Args[0])
			u.functions = append(u.functions, f)
			if slices.Contains(f.flags, "fifo") && !slices.Contains(f.flags, "blocking") {
				u.report(declared.Pos(), "command", "the flag 'fifo' needs the flag 'blocking'")
			}
			u.moduleCommand(declared, f.callback)
			u.returnedCalls(f.callback)
		}
		return true
	})
}

func (u *unit) moduleCommand(declared syntax.Expr, callback *syntax.Function) {
	if text(declared) == "" {
		return
	}
	sig, err := signature.Parse(text(declared))
	if err != nil {
		u.report(declared.Pos(), "command", "invalid syntax: "+err.Error())
		return
	}
	passed := len(slices.DeleteFunc(sig.Params, func(p signature.Param) bool { return p.Type == signature.Count }))
	if callback != nil && len(callback.Params) > passed {
		u.report(declared.Pos(), "arguments",
			fmt.Sprintf("the syntax has no argument for the callback's parameter '%s'", callback.Params[passed].Name))
	}
}

// returnedCalls reports the replies of redis.call that a command's callback returns as they are.
func (u *unit) returnedCalls(callback *syntax.Function) {
	if callback == nil {
		return
	}
	eachReturned(callback, func(value syntax.Expr) {
		if call, ok := value.(*syntax.Call); ok && (path(call.Func) == "redis.call" || path(call.Func) == "redis.pcall") {
			u.report(value.Pos(), "forward", "returning "+path(call.Func)+" turns a null into 0, and loses the order of maps and "+
				"the precision of 64-bit integers: use module.forward")
		}
	})
}

// eachReturned calls use with the first value of each return statement of f.
func eachReturned(f *syntax.Function, use func(value syntax.Expr)) {
	syntax.Walk(f, func(n syntax.Node) bool {
		if r, ok := n.(*syntax.Return); ok && len(r.Values) > 0 {
			use(r.Values[0])
		}
		inner, isFunction := n.(*syntax.Function)
		return !isFunction || inner == f
	})
}

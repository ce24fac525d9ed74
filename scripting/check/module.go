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
			u.moduleCommand(n.(*syntax.Call).Args[0], f.callback)
			u.returnedCalls(f.callback)
		}
		return true
	})
}

// commandSignature parses the argument of module.command. The result is nil unless the syntax and the options are constants.
func commandSignature(description syntax.Expr) (*signature.Signature, error) {
	var groups []string
	if options := tableField(description, "options"); options != nil {
		list, ok := syntax.Follow(options).(*syntax.Table)
		if name, named := options.(*syntax.Name); !ok || named && len(name.Var.Reads) > 1 { // it may be extended
			return nil, nil
		}
		for _, f := range list.Fields {
			groups = append(groups, text(f.Value))
		}
	}
	declared := text(tableField(description, "syntax"))
	if declared == "" || slices.Contains(groups, "") {
		return nil, nil
	}
	return signature.Parse(declared, groups...)
}

// positionalArguments returns how many arguments a callback gets before its options.
func positionalArguments(sig *signature.Signature) (n int) {
	for _, p := range sig.Params[:sig.Positional] {
		if p.Type != signature.Count {
			n++
		}
	}
	return n
}

func (u *unit) moduleCommand(description syntax.Expr, callback *syntax.Function) {
	declared := tableField(description, "syntax")
	sig, err := commandSignature(description)
	if err != nil {
		u.report(declared.Pos(), "command", "invalid syntax: "+err.Error())
	}
	if sig == nil {
		return
	}
	passed := positionalArguments(sig) + min(1, len(sig.Options))
	if callback != nil && len(callback.Params) > passed {
		u.report(declared.Pos(), "extra-arguments",
			fmt.Sprintf("the syntax has no argument for the callback's parameter '%s'", callback.Params[passed].Name), "arguments")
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

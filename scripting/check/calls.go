package check

// This file checks how functions are called: those of the source, and those of the API.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// calls checks every call.
func (u *unit) calls() {
	for _, f := range u.distinctFunctions() {
		u.elements(f)
	}
	// Functions inside a callback have no flags: it is not known whether they are called.
	flagsOf := map[*syntax.Function][]string{}
	for _, f := range slices.Backward(u.functions) {
		flagsOf[f.callback] = f.flags
	}
	scans := u.inLoops()
	var flags []string // of the function around the call
	var visit func(n syntax.Node) bool
	visit = func(n syntax.Node) bool {
		if f, ok := n.(*syntax.Function); ok {
			outer := flags
			flags = flagsOf[f]
			syntax.WalkAll(f.Body, visit)
			flags = outer
			return false
		}
		call, ok := n.(*syntax.Call)
		if !ok || u.full() {
			return !u.full()
		}
		name := cmp.Or(path(call.Func), innerPath(call.Func))
		switch {
		case call.Method == "" && runsCommand(name) && u.kind != Test:
			u.command(call, flags, scans[call])
		default:
			u.arguments(call, name)
			u.literals(call, name)
			u.jsonCall(call, slices.Contains(flags, "no-writes"))
		}
		return true
	}
	syntax.Walk(u.tree.Main, visit)
}

// inLoops returns the calls that a loop repeats.
func (u *unit) inLoops() map[*syntax.Call]bool {
	calls := map[*syntax.Call]bool{}
	loops := 0
	var visit func(n syntax.Node) bool
	visit = func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Call:
			calls[n] = loops > 0
		case *syntax.Loop:
			syntax.WalkAll(n.Values, visit)
			loops++
			if n.Cond != nil {
				syntax.Walk(n.Cond, visit)
			}
			syntax.WalkAll(n.Body, visit)
			loops--
			return false
		}
		return true
	}
	syntax.Walk(u.tree.Main, visit)
	return calls
}

// given returns how many arguments a call has. With more set there may be any number beyond them.
func given(args []syntax.Expr) (n int, more bool) {
	n = len(args)
	if n > 0 && syntax.Multiple(args[n-1]) {
		return n - 1, true
	}
	return n, false
}

// arguments checks the number of arguments of a call. name is that of a function of the API, or "".
func (u *unit) arguments(call *syntax.Call, name string) {
	n, more := given(call.Args)
	if f := u.function(call.Func); f != nil && call.Method == "" {
		u.ownArguments(call, f, n, more)
		return
	}
	api, ok := known(name)
	if !ok || !api.Function || u.kind == Test && strings.HasPrefix(name, "redis.") {
		return
	}
	if n < api.Least && !more || n > api.Most && api.Most >= 0 {
		rule := "arguments"
		if n > api.Least && !refusesExtraArguments(name) {
			rule = "extra-arguments"
		}
		u.report(call.Pos(), rule, fmt.Sprintf("%s takes %s, this call has %d", name, count(api.Least, api.Most), n), "arguments")
	}
}

// refusesExtraArguments reports whether a function of the API counts its arguments. Most ignore the extra ones, as is usual in Lua.
func refusesExtraArguments(name string) bool {
	return strings.HasPrefix(name, "cjson.") && name != "cjson.new" || slices.Contains([]string{"redis.error_reply", "redis.status_reply",
		"redis.sha1hex", "redis.setresp", "redis.set_repl", "redis.register_function"}, name)
}

// count says how many arguments a function takes.
func count(least, most int) string {
	switch {
	case most < 0:
		return "at least " + plural(least)
	case least != most:
		return fmt.Sprintf("%d to %s", least, plural(most))
	}
	return plural(most)
}

func plural(n int) string {
	if n == 1 {
		return "1 argument"
	}
	return fmt.Sprintf("%d arguments", n)
}

// ownArguments checks the call of a function of the source. To leave out arguments is usual, so that is only wrong if the
// function cannot do without them.
func (u *unit) ownArguments(call *syntax.Call, f *syntax.Function, n int, more bool) {
	name := cmp.Or(u.source[call.Pos():nameEnd(u.source, call.Pos())], "this function")
	if n > len(f.Params) && !f.Vararg {
		u.report(call.Args[len(f.Params)].Pos(), "extra-arguments",
			fmt.Sprintf("%s takes %s (%s), this call has %d", name, plural(len(f.Params)), u.cite(f.Pos(), call.Pos()), n), "arguments")
		return
	}
	if more || n >= len(f.Params) {
		return
	}
	uses, ok := u.needed[f]
	if !ok {
		uses = needed(f)
		u.needed[f] = uses
	}
	for _, p := range f.Params[n:] {
		if use := uses[p]; use != nil {
			u.report(call.Pos(), "arguments",
				fmt.Sprintf("%s needs '%s' in %s, and this call does not pass it", name, use.Name, u.cite(use.Pos(), call.Pos())))
			return
		}
	}
}

// nameEnd returns the end of a name such as m.f that begins at start.
func nameEnd(source string, start int) int {
	i := start
	for i < len(source) && (source[i] == '_' || source[i] == '.' || '0' <= source[i] && source[i] <= '9' ||
		'a' <= source[i]|0x20 && source[i]|0x20 <= 'z') {
		i++
	}
	return i
}

// needed returns the parameters that a function cannot do without: for each a use that fails if it is nil, and that every
// call comes to.
func needed(f *syntax.Function) map[*syntax.Variable]*syntax.Name {
	uses := map[*syntax.Variable]*syntax.Name{}
	fails := func(e syntax.Expr) {
		if n, ok := e.(*syntax.Name); ok && n.Var.Constant() && n.Var.Kind == syntax.Parameter && uses[n.Var] == nil {
			uses[n.Var] = n
		}
	}
	visit := func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Function, *syntax.If, *syntax.Loop, *syntax.Do:
			return false
		case *syntax.Binary:
			switch n.Op {
			case "and", "or": // the right side may not be reached
				return false
			case "==", "~=":
			default:
				fails(n.X)
				fails(n.Y)
			}
		case *syntax.Unary:
			if n.Op != "not" {
				fails(n.X)
			}
		case *syntax.Index:
			fails(n.X)
		case *syntax.Call:
			fails(n.Func)
			if path(n.Func) == "redis.call" {
				for _, a := range n.Args {
					fails(a)
				}
			}
		}
		return true
	}
	for _, s := range f.Body {
		syntax.Walk(s, visit)
		if mayEnd(s) {
			break
		}
	}
	return uses
}

// mayEnd reports whether a statement may end the function, by a return or an error.
func mayEnd(s syntax.Stat) (found bool) {
	syntax.Walk(s, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Return:
			found = true
		case *syntax.Call: // of assert, error or a function that calls them
			found = found || path(n.Func) != "redis.call" && path(n.Func) != "tonumber"
		}
		return !found
	})
	return found
}

func runsCommand(name string) bool {
	return name == "redis.call" || name == "redis.pcall" || name == "redis.int64.call" || name == "redis.int64.pcall"
}

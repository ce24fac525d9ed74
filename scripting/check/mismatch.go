package check

// This file finds headers that promise what the code does not do: a default that it does not apply, and a fraction that the reply cuts off.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripts"
)

const mismatch = "header-mismatch"

// dataFlow says where values go. It ignores the order of statements.
type dataFlow struct {
	*unit
	operandOf map[syntax.Expr]syntax.Expr      // a Binary, Unary, Paren, Index or Call
	storedIn  map[syntax.Expr]*syntax.Variable // by a declaration or an assignment, or as an argument
	assigned  map[*syntax.Variable][]syntax.Expr
	replies   map[syntax.Expr]bool // what registered functions return
	fractions map[syntax.Expr]bool // results of fraction
}

func (u *unit) mismatches() {
	var d *dataFlow
	for _, f := range u.distinctFunctions() {
		if f.header == nil || f.callback == nil || len(f.header.Problems) > 0 || !f.fcall && u.kind != Script {
			continue
		}
		if d == nil {
			d = u.newDataFlow()
		}
		for i, p := range f.header.Args {
			if p.Default != "" && !p.Repeated && p.Group == "" {
				d.checkDefault(f.callback, i+1, p)
			}
			if p.Unit == "int64" {
				d.checkInt64Argument(f.callback, i+1, p)
			}
		}
		static.EachReturned(f.callback, func(value syntax.Expr) { d.checkReply(f.header.Reply, value) })
	}
}

func (u *unit) newDataFlow() *dataFlow {
	d := &dataFlow{u, map[syntax.Expr]syntax.Expr{}, map[syntax.Expr]*syntax.Variable{}, map[*syntax.Variable][]syntax.Expr{},
		map[syntax.Expr]bool{}, map[syntax.Expr]bool{}}
	store := func(v *syntax.Variable, values []syntax.Expr, i int) {
		if i < len(values) {
			d.storedIn[values[i]], d.assigned[v] = v, append(d.assigned[v], values[i])
		}
	}
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Binary:
			d.operandOf[n.X], d.operandOf[n.Y] = n, n
		case *syntax.Unary:
			d.operandOf[n.X] = n
		case *syntax.Paren:
			d.operandOf[n.X] = n
		case *syntax.Index:
			d.operandOf[n.X], d.operandOf[n.Key] = n, n
		case *syntax.Call:
			f := u.function(n.Func)
			for i, arg := range n.Args {
				if d.operandOf[arg] = n; f != nil && n.Method == "" && i < len(f.Params) {
					d.storedIn[arg] = f.Params[i]
				}
			}
		case *syntax.Declaration:
			for i, v := range n.Vars {
				store(v, n.Values, i)
			}
		case *syntax.Assignment:
			for i, target := range n.Targets {
				if name, ok := target.(*syntax.Name); ok && name.Var != nil {
					store(name.Var, n.Values, i)
				}
			}
		}
		return true
	})
	for _, f := range u.distinctFunctions() {
		if f.callback != nil {
			static.EachReturned(f.callback, func(value syntax.Expr) { d.replies[value] = true })
		}
	}
	return d
}

// absence is what the code does about an argument that is nil.
type absence struct {
	needed    syntax.Expr   // the first use that takes it as it is
	fallbacks []syntax.Expr // the literals after "or"
	handled   bool          // in another way, or in code that is not known
	seen      map[*syntax.Variable]bool
}

// checkDefault reports the argument at a position if the code uses it without a fallback, or with another one than the header's.
func (d *dataFlow) checkDefault(f *syntax.Function, position int, p scripts.Param) {
	a := absence{seen: map[*syntax.Variable]bool{}}
	var first syntax.Expr
	syntax.Walk(f, func(n syntax.Node) bool {
		name, ok := n.(*syntax.Name)
		if !ok || d.element(name) != argument {
			return true
		}
		index, _ := d.operandOf[name].(*syntax.Index)
		if index == nil || !d.fromCaller(index) { // #args, unpack(args), or a function that gets them all
			a.handled = true
		} else if number, ok := syntax.Follow(index.Key).(*syntax.Number); !ok {
			a.handled = true
		} else if number.Value == float64(position) {
			if first == nil {
				first = index
			}
			d.follow(index, &a)
		}
		return true
	})
	applies := func(e syntax.Expr) bool { return sameLiteral(e, p.Default) }
	switch promise := "the header gives " + p.Name + " the default " + p.Default; {
	case a.handled || slices.ContainsFunc(a.fallbacks, applies):
	case len(a.fallbacks) > 0:
		d.once(a.fallbacks[0], promise+", but the code uses another")
	case a.needed != nil:
		d.once(first, promise+", but callers who leave it out send nothing, and the code gets nil: add 'or' and the default")
	}
}

// once reports an expression, unless another function that shares it has.
func (d *dataFlow) once(e syntax.Expr, text string) {
	if key := fmt.Sprint(e.Pos(), text); !d.named[key] {
		d.named[key] = true
		d.report(e.Pos(), mismatch, text)
	}
}

func sameLiteral(e syntax.Expr, want string) bool {
	got := text(e)
	if n, ok := syntax.Follow(e).(*syntax.Number); ok {
		got = strconv.FormatFloat(n.Value, 'g', -1, 64)
	}
	x, errX := strconv.ParseFloat(got, 64)
	y, errY := strconv.ParseFloat(want, 64)
	return strings.EqualFold(got, want) || errX == nil && errY == nil && x == y
}

// follow notes what becomes of a value that may be nil.
func (d *dataFlow) follow(e syntax.Expr, a *absence) {
	if v := d.storedIn[e]; v != nil {
		if !a.seen[v] {
			a.seen[v] = true
			for _, read := range v.Reads {
				d.follow(read, a)
			}
		}
		return
	}
	needs := false
	switch user := d.operandOf[e].(type) {
	case *syntax.Paren:
		d.follow(user, a)
		return
	case *syntax.Binary:
		switch syntax.Follow(user.Y).(type) {
		case *syntax.Number, *syntax.String:
			if user.Op == "or" && user.X == e {
				a.fallbacks = append(a.fallbacks, user.Y)
				return
			}
		}
		needs = !slices.Contains([]string{"or", "and", "==", "~="}, user.Op)
	case *syntax.Unary:
		needs = user.Op != "not"
	case *syntax.Index:
		needs = user.X == e
	case *syntax.Call:
		name := path(user.Func)
		if name == "tonumber" {
			d.follow(user, a)
			return
		}
		needs = runsCommand(name) || strings.HasPrefix(name, "math.") || name == "assert" || callbackKind(receiver(user)) == "Timer"
	case nil:
		needs = d.replies[e]
	}
	if !needs {
		a.handled = true
	} else if a.needed == nil {
		a.needed = e
	}
}

// receiver returns t for a call of t.f, else nil.
func receiver(call *syntax.Call) syntax.Expr {
	if index, ok := syntax.Follow(call.Func).(*syntax.Index); ok {
		return index.X
	}
	return nil
}

func (d *dataFlow) checkReply(reply scripts.Reply, value syntax.Expr) {
	check := func(p scripts.Param, e syntax.Expr) {
		if p.Unit == "number" && d.fraction(e) {
			d.once(e, "the header declares "+p.Name+" as a number, but a reply cuts a Lua number to an integer: return tostring(...)")
		}
		if p.Unit == "int64" {
			d.checkInt64Reply(p, e)
		}
	}
	values := reply.Values
	list, isList := syntax.Follow(value).(*syntax.Table)
	if len(values) == 1 && !isList {
		check(values[0], value)
	}
	rest := slices.IndexFunc(values, func(p scripts.Param) bool { return p.Repeated || p.Group != "" })
	for i := 0; isList && i < len(list.Fields) && list.Fields[i].Key == nil; i++ {
		if i < len(values) {
			check(values[i], list.Fields[i].Value)
		} else if rest >= 0 {
			check(values[rest+(i-rest)%(len(values)-rest)], list.Fields[i].Value)
		}
	}
}

// fraction reports whether e can be a Lua number that is not known to be whole.
func (d *dataFlow) fraction(e syntax.Expr) (is bool) {
	e = syntax.Follow(e)
	if is, known := d.fractions[e]; known {
		return is
	}
	d.fractions[e] = false // ends a recursion
	switch e := e.(type) {
	case *syntax.Number:
		is = e.Value != float64(int64(e.Value))
	case *syntax.Unary:
		is = e.Op == "-" && d.operand(e.X)
	case *syntax.Binary:
		switch e.Op {
		case "/", "^":
			is = true
		case "+", "-", "*", "%":
			is = d.operand(e.X) || d.operand(e.Y)
		case "or":
			is = d.fraction(e.X) || d.fraction(e.Y)
		case "and":
			is = d.fraction(e.Y)
		}
	case *syntax.Name: // unless it may have become a string
		values := d.assigned[e.Var]
		is = slices.ContainsFunc(values, d.fraction) &&
			!slices.ContainsFunc(values, func(v syntax.Expr) bool { return !isNumber(v) && !d.fraction(v) })
	case *syntax.Call:
		is = d.callFraction(e)
	}
	d.fractions[e] = is
	return is
}

// operand is fraction for an operand of arithmetic, which converts an argument or a reply.
func (d *dataFlow) operand(e syntax.Expr) bool {
	return d.fraction(e) || d.origin(e) == argument && !isNumber(e) || replyOf(e, stringCommands+"zscore zincrby ") != ""
}

func (d *dataFlow) callFraction(call *syntax.Call) (is bool) {
	switch name := path(call.Func); name {
	case "math.floor", "math.ceil":
		return false
	case "math.min", "math.max", "math.abs", "math.fmod":
		return slices.ContainsFunc(call.Args, d.operand)
	case "math.random":
		return len(call.Args) == 0
	case "tonumber":
		return len(call.Args) == 1 && replyOf(call.Args[0], integerCommands) == ""
	case "":
		if f := d.function(call.Func); f != nil && call.Method == "" {
			static.EachReturned(f, func(value syntax.Expr) { is = is || d.fraction(value) })
		}
		return is
	default:
		return strings.HasPrefix(name, "math.")
	}
}

// Package static reads the commands and types that a module's source declares, without running it. It follows constants, concatenations,
// the parameters of helper functions and loops over constant tables. What it cannot be sure of it reports as unknown.
package static

// This file finds which values reach a variable, and which tables change after their constructor.

import (
	"slices"

	"github.com/evald/evald/scripting/lua/syntax"
)

// Source is an analysed source. It belongs to one goroutine.
type Source struct {
	tree     *syntax.Tree
	function func(syntax.Expr) *syntax.Function

	calls       map[*syntax.Function][]*syntax.Call
	onlyCalled  map[*syntax.Function]bool // calls has all its uses
	loops       map[*syntax.Variable]*syntax.Loop
	assigned    map[*syntax.Variable][]syntax.Expr
	conditional map[*syntax.Call]bool // a run of the function around it may skip it
	repeated    map[*syntax.Call]bool // it stands in a loop of that function
	changed     map[field]bool
	anyChanged  map[*syntax.Table]bool
	steps       int // that are left. A server checks whatever a client loads, so the work is bounded by the size of the source
}

// field is a field of the table that an expression stands for. Without a name it is any field.
type field struct {
	of   syntax.Expr
	name string
}

const stepsPerNode, leastSteps = 20, 200_000

// Analyse prepares a source. function returns the function that an expression is known to be, or nil.
func Analyse(tree *syntax.Tree, function func(syntax.Expr) *syntax.Function) *Source {
	s := &Source{tree: tree, function: function, calls: map[*syntax.Function][]*syntax.Call{}, onlyCalled: map[*syntax.Function]bool{},
		loops: map[*syntax.Variable]*syntax.Loop{}, assigned: map[*syntax.Variable][]syntax.Expr{}, conditional: map[*syntax.Call]bool{},
		repeated: map[*syntax.Call]bool{}, changed: map[field]bool{}, anyChanged: map[*syntax.Table]bool{}, steps: leastSteps}
	var changes []field
	callees := map[syntax.Expr]bool{}
	syntax.Walk(tree.Main, func(n syntax.Node) bool {
		s.steps += stepsPerNode
		switch n := n.(type) {
		case *syntax.Function:
			s.findConditional(n)
		case *syntax.Declaration:
			for i, v := range n.Vars {
				s.assign(v, n.Values, i)
			}
		case *syntax.Assignment:
			for i, target := range n.Targets {
				if index, ok := target.(*syntax.Index); ok {
					changes = append(changes, field{index.X, literal(index.Key)})
				} else if name, ok := target.(*syntax.Name); ok && name.Var != nil {
					s.assign(name.Var, n.Values, i)
				}
			}
		case *syntax.Loop:
			for _, v := range n.Vars {
				s.loops[v] = n
			}
		case *syntax.Call:
			callees[n.Func] = n.Method == ""
			for _, argument := range s.noteCall(n) {
				changes = append(changes, field{of: argument})
			}
		}
		return true
	})
	for _, v := range tree.Variables {
		if f, ok := v.Value.(*syntax.Function); ok && v.Constant() {
			s.onlyCalled[f] = !slices.ContainsFunc(v.Reads, func(use *syntax.Name) bool { return !callees[use] })
		}
	}
	s.markChanged(changes)
	return s
}

// Assigned returns what the declaration of a local variable and its assignments give it, or the known calls pass for a parameter.
// nil stands for a later result of a call. The value of a loop's variable is not among them.
func (s *Source) Assigned(v *syntax.Variable) []syntax.Expr { return s.assigned[v] }

// assign notes that v gets value i of a list.
func (s *Source) assign(v *syntax.Variable, values []syntax.Expr, i int) {
	if e := nth(values, i); !isNil(e) {
		s.assigned[v] = append(s.assigned[v], e)
	}
}

// nth returns value i of a list, or nil if that is a later result of a call.
func nth(values []syntax.Expr, i int) syntax.Expr {
	switch {
	case i < len(values):
		return values[i]
	case len(values) > 0 && syntax.Multiple(values[len(values)-1]):
		return nil
	}
	return &syntax.Literal{Text: "nil"}
}

// noteCall returns the arguments that code outside the source may change.
func (s *Source) noteCall(call *syntax.Call) []syntax.Expr {
	if f := s.function(call.Func); f != nil && call.Method == "" {
		s.calls[f] = append(s.calls[f], call)
		for i, p := range f.Params {
			s.assign(p, call.Args, i)
		}
		return call.Args[min(len(f.Params), len(call.Args)):]
	}
	switch name := Global(call.Func); name {
	case "table.insert", "table.remove", "table.sort", "rawset", "setmetatable", "pcall", "xpcall", "redis.export":
	default:
		if call.Method == "" && (name != "" || ModuleField(call.Func) != "") {
			return nil
		}
	}
	return call.Args
}

// findConditional notes the calls of f that a condition can skip, also by leaving the function or a loop before them.
func (s *Source) findConditional(f *syntax.Function) {
	left := false
	var walk func(body syntax.Node, conditional, repeated bool)
	walk = func(body syntax.Node, conditional, repeated bool) {
		optional := map[syntax.Node]bool{} // of the nodes that this walk has yet to meet; false: the body of a loop
		syntax.Walk(body, func(n syntax.Node) bool {
			if byCondition, ok := optional[n]; ok {
				walk(n, conditional || byCondition, repeated || !byCondition)
				return false
			}
			switch n := n.(type) {
			case *syntax.Function:
				return n == f
			case *syntax.If:
				for i, b := range n.Branches {
					if i > 0 {
						optional[b.Cond] = true
					}
					for _, statement := range b.Body {
						optional[statement] = true
					}
				}
			case *syntax.Loop:
				for _, statement := range n.Body {
					optional[statement] = false
				}
			case *syntax.Binary:
				if n.Op == "and" || n.Op == "or" {
					optional[n.Y] = true
				}
			case *syntax.Return:
				for _, value := range n.Values {
					walk(value, conditional, repeated)
				}
				left = true
				return false
			case *syntax.Break:
				left = true
			case *syntax.Call:
				s.conditional[n], s.repeated[n] = conditional || left, repeated
			}
			return true
		})
	}
	walk(f, false, false)
}

// MaySkip reports whether a run of the function around a call can end without making it, other than by an error.
func (s *Source) MaySkip(call *syntax.Call) bool { return s.conditional[call] || s.repeated[call] }

// OnlyCalled reports whether f is a local function that is used for nothing but calls.
func (s *Source) OnlyCalled(f *syntax.Function) bool { return s.onlyCalled[f] }

// markChanged follows changes back to every constructor that they may concern.
func (s *Source) markChanged(work []field) {
	for len(work) > 0 && s.steps > 0 {
		f := work[len(work)-1]
		work = work[:len(work)-1]
		if f.of == nil || s.changed[f] {
			continue
		}
		s.changed[f] = true
		add := func(e syntax.Expr, name string) {
			s.steps--
			work = append(work, field{e, name})
		}
		switch e := f.of.(type) {
		case *syntax.Paren:
			add(e.X, f.name)
		case *syntax.Binary:
			add(e.X, f.name)
			add(e.Y, f.name)
		case *syntax.Index:
			add(e.X, literal(e.Key))
		case *syntax.Name:
			for _, value := range s.assigned[e.Var] {
				add(value, f.name)
			}
			if loop := s.loops[e.Var]; loop != nil {
				add(iterated(loop), "")
			}
		case *syntax.Call:
			if callee := s.function(e.Func); callee != nil {
				add(callee, f.name) // it stands for its results, so that it is walked once
			}
		case *syntax.Function:
			syntax.Walk(e, func(syntax.Node) bool { s.steps--; return true })
			EachReturned(e, func(value syntax.Expr) { add(value, f.name) })
		case *syntax.Table:
			s.steps -= len(e.Fields)
			s.anyChanged[e] = true
			for _, entry := range e.Fields {
				if f.name == "" || literal(entry.Key) == f.name {
					add(entry.Value, "")
				}
			}
		}
	}
}

// iterated returns t for a loop over pairs(t) or ipairs(t), and otherwise nil.
func iterated(loop *syntax.Loop) syntax.Expr {
	if len(loop.Values) == 1 {
		if call, ok := loop.Values[0].(*syntax.Call); ok && len(call.Args) == 1 &&
			(Global(call.Func) == "pairs" || Global(call.Func) == "ipairs") {
			return call.Args[0]
		}
	}
	return nil
}

// EachReturned calls use with the first value of each return statement of f.
func EachReturned(f *syntax.Function, use func(value syntax.Expr)) {
	syntax.Walk(f, func(n syntax.Node) bool {
		if r, ok := n.(*syntax.Return); ok && len(r.Values) > 0 {
			use(r.Values[0])
		}
		inner, isFunction := n.(*syntax.Function)
		return !isFunction || inner == f
	})
}

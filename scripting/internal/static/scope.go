package static

// This file evaluates constant expressions, once for each call of a helper function and each round of a loop that they depend on.

import (
	"maps"
	"slices"
	"strconv"

	"github.com/evald/evald/scripting/lua/syntax"
)

// A scope gives values to some parameters and loop variables.
type scope struct {
	*Source
	bound  map[*syntax.Variable]syntax.Expr // nil: unknown
	site   *syntax.Call                     // the declaration, or else the outermost call that has bound parameters
	opaque bool                             // no more variables can be bound
	wanted *syntax.Variable                 // the first one that the evaluation has lacked
	depth  int
}

const maxDepth, maxBound, maxText = 64, 64, 16 << 10

// instances calls read for each scope in which a declaration runs, as far as the result depends on that.
func instances[T any](s *Source, declaration *syntax.Call, read func(*scope) T) (results []T) {
	work := []*scope{{Source: s, site: declaration, opaque: s.conditional[declaration]}}
	for ; len(work) > 0; work = work[1:] {
		sc := work[0]
		result := read(sc)
		if more := sc.bindings(); len(more) > 0 {
			work = append(work, more...)
		} else {
			results = append(results, result)
		}
	}
	return results
}

// bindings returns a scope for each value of the wanted variable.
func (sc *scope) bindings() (list []*scope) {
	v := sc.wanted
	if v == nil || sc.opaque || len(sc.bound) > maxBound || sc.steps <= 0 {
		return nil
	}
	bind := func(site *syntax.Call, vars []*syntax.Variable, value func(i int) syntax.Expr) {
		next := &scope{Source: sc.Source, bound: map[*syntax.Variable]syntax.Expr{}, site: site, opaque: sc.conditional[site]}
		maps.Copy(next.bound, sc.bound)
		for i, v := range vars {
			next.bound[v] = value(i)
		}
		sc.steps -= len(next.bound)
		list = append(list, next)
	}
	unknown := func(int) syntax.Expr { return nil }
	if v.Kind == syntax.Parameter {
		for _, call := range sc.calls[v.Owner] {
			bind(call, v.Owner.Params, func(i int) syntax.Expr { return nth(call.Args, i) })
		}
		if !sc.onlyCalled[v.Owner] || len(list) == 0 {
			bind(sc.site, v.Owner.Params, unknown)
		}
		return list
	}
	loop := sc.loops[v]
	sc.wanted = nil
	entries, _ := sc.entries(iterated(loop))
	if sc.wanted != nil && sc.wanted != v { // the table is a parameter, which comes first
		outer := sc.wanted
		if outer.Kind == syntax.Parameter || outer.Pos() < v.Pos() {
			return sc.bindings()
		}
	}
	for _, entry := range entries {
		if entry.Key == nil || Global(loop.Values[0].(*syntax.Call).Func) == "pairs" {
			bind(sc.site, loop.Vars, func(i int) syntax.Expr { return []syntax.Expr{entry.Key, entry.Value, nil}[min(i, 2)] })
		}
	}
	if len(list) == 0 {
		bind(sc.site, loop.Vars, unknown)
	}
	return list
}

// value returns a literal, constructor or function if e is known to be one. Otherwise the result is another expression, or nil.
func (sc *scope) value(e syntax.Expr) syntax.Expr {
	sc.steps--
	if sc.steps <= 0 || sc.depth == maxDepth {
		return nil
	}
	sc.depth++
	defer func() { sc.depth-- }()
	switch e := syntax.Follow(e).(type) {
	case *syntax.Name:
		if !e.Var.Constant() {
			return nil
		}
		if given, ok := sc.bound[e.Var]; ok {
			return sc.value(given)
		}
		if sc.wanted == nil && e.Var.Kind != syntax.Local {
			sc.wanted = e.Var
		}
		return nil
	case *syntax.Index:
		if f := sc.Source.function(e); f != nil {
			return f
		}
		if name := sc.text(e.Key); name != "" {
			return sc.field(e.X, name)
		}
		return nil
	case *syntax.Binary:
		return sc.binary(e)
	default:
		return e
	}
}

func (sc *scope) binary(e *syntax.Binary) syntax.Expr {
	x := sc.value(e.X)
	if e.Op == "and" || e.Op == "or" {
		switch truth, known := truthOf(x); {
		case !known:
			return nil
		case truth == (e.Op == "or"):
			return x
		}
		return sc.value(e.Y)
	}
	a, isText := x.(*syntax.String)
	b, bothText := sc.value(e.Y).(*syntax.String)
	switch {
	case !isText || !bothText:
	case e.Op == ".." && len(a.Value)+len(b.Value) <= maxText:
		sc.steps -= (len(a.Value) + len(b.Value)) / 64
		return &syntax.String{Value: a.Value + b.Value}
	case e.Op == "==" || e.Op == "~=":
		return &syntax.Literal{Text: strconv.FormatBool((a.Value == b.Value) == (e.Op == "=="))}
	}
	return nil
}

func truthOf(e syntax.Expr) (truth, known bool) {
	switch e := e.(type) {
	case *syntax.Literal:
		return e.Text == "true", e.Text != "..."
	case *syntax.String, *syntax.Number, *syntax.Table, *syntax.Function:
		return true, true
	}
	return false, false
}

// text returns the string that e is known to be, else "".
func (sc *scope) text(e syntax.Expr) string {
	if s, ok := sc.value(e).(*syntax.String); ok {
		return s.Value
	}
	return ""
}

// function returns the function that e is known to be, else nil.
func (sc *scope) function(e syntax.Expr) *syntax.Function {
	f, _ := sc.value(e).(*syntax.Function)
	return f
}

// field is value for a field of a table. A table that is nil has no fields.
func (sc *scope) field(table syntax.Expr, name string) syntax.Expr {
	table = sc.value(table)
	t, ok := table.(*syntax.Table)
	if isNil(table) {
		return table
	} else if !ok || sc.changed[field{t, ""}] || sc.changed[field{t, name}] {
		return nil
	}
	sc.steps -= len(t.Fields)
	for _, entry := range slices.Backward(t.Fields) {
		if entry.Key == nil {
			continue
		}
		if key := sc.text(entry.Key); key == "" {
			return nil
		} else if key == name {
			return sc.value(entry.Value)
		}
	}
	return &syntax.Literal{Text: "nil"}
}

// entries returns the fields of a table or of nil, and whether all are known.
func (sc *scope) entries(table syntax.Expr) ([]syntax.Field, bool) {
	table = sc.value(table)
	t, ok := table.(*syntax.Table)
	if !ok || sc.anyChanged[t] {
		return nil, isNil(table)
	}
	sc.steps -= len(t.Fields)
	if n := len(t.Fields); n > 0 && t.Fields[n-1].Key == nil && syntax.Multiple(t.Fields[n-1].Value) {
		return nil, false
	}
	return t.Fields, true
}

// texts returns the elements of a list of strings or of nil, and whether all are known.
func (sc *scope) texts(list syntax.Expr) (texts []string, known bool) {
	entries, known := sc.entries(list)
	for _, entry := range entries {
		text := sc.text(entry.Value)
		if entry.Key != nil || text == "" {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, known
}

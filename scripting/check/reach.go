package check

// This file follows a source's feature tests, such as "if table.move then". It finds the code that they skip on one server, and what
// happens to each name that this server lacks. lookup.go says which names exist, and absent.go reports the results.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// fact is what is known about a value before the code runs. The zero fact says nothing.
type fact struct {
	truth    int    // 1 or -1 if the value is known to count as true or as false
	kind     string // its Lua type
	constant any    // a string, float64 or bool
	// probed says that it follows from what the server has. Only such facts skip code: "if false then" is still checked.
	probed    bool
	versioned bool // of a local variable: it is computed from the server's version

	name    string // in the API, such as redis.call
	loading bool   // it is the table redis that a library's top level sees
	absent  *miss  // the read that has found nothing
}

// decided returns the outcome of a feature test: 1, -1, or 0 if f is none.
func (f fact) decided() int {
	if !f.probed {
		return 0
	}
	return f.truth
}

func boolean(b, probed bool) fact {
	f := fact{truth: -1, kind: "boolean", constant: b, probed: probed}
	if b {
		f.truth = 1
	}
	return f
}

// miss is a read of a global or field that does not exist.
type miss struct {
	at      syntax.Expr
	name    string
	raises  bool // the read is an error; otherwise it gives nil
	loading bool // it looks among the names of a library's top level
	tested  bool // the code asks whether the value is there
	fails   bool // code that is not skipped raises an error because of it
	escapes bool // such an error is raised outside of pcall
}

// write is an assignment to a global, or to a field of a read-only table.
type write struct {
	at          syntax.Expr
	table, name string // table is "" for a global
}

// reach is the walk over one source for one server.
type reach struct {
	*unit
	onRedis bool // the server is Redis 7.0

	skipped  map[int]bool    // places of the expressions that a feature test keeps from running
	caught   map[int]bool    // places of the expressions in a function that is passed to pcall
	guards   map[string]bool // names that a condition tests without raising an error
	doubtful map[int]bool    // places of the expressions that a test of the version may keep from running
	setsEnv  bool            // it uses setfenv, so its functions may see other globals
	misses   []*miss
	writes   []write

	locals              map[*syntax.Variable]fact
	skipping, protected bool
	versioned           bool // the current statement has read the version, or depends on one that has
	failures, exits     int  // so far
}

func (u *unit) follow(onRedis bool) *reach {
	r := &reach{unit: u, onRedis: onRedis, skipped: map[int]bool{}, caught: map[int]bool{}, guards: map[string]bool{},
		doubtful: map[int]bool{}, locals: map[*syntax.Variable]fact{}}
	r.block(u.tree.Main.Body)
	return r
}

// exit says whether the code after a statement runs.
type exit uint8

const (
	continues exit = iota
	exits
	exitsHere // because of a feature test
)

func (r *reach) block(list []syntax.Stat) (result exit) {
	skipping, versioned := r.skipping, r.versioned
	for _, s := range list {
		before, exited := r.versioned, r.exits
		e := r.statement(s)
		if e != continues {
			r.exits++
		}
		result = max(result, e)
		r.skipping, r.versioned = skipping || result == exitsHere, before || r.versioned && r.exits > exited
	}
	r.skipping, r.versioned = skipping, versioned
	return result
}

// unless runs walk, for code that is skipped if skip is set.
func (r *reach) unless(skip bool, walk func()) {
	outer := r.skipping
	r.skipping = outer || skip
	walk()
	r.skipping = outer
}

func (r *reach) statement(s syntax.Stat) exit {
	switch s := s.(type) {
	case *syntax.Declaration:
		for i, value := range r.list(s.Values) {
			if i < len(s.Vars) && s.Vars[i].Constant() {
				value.versioned = r.versioned
				r.locals[s.Vars[i]] = value
			}
		}
	case *syntax.Assignment:
		for _, target := range s.Targets {
			r.assign(target)
		}
		r.list(s.Values)
	case *syntax.CallStat:
		result := r.value(s.Call)
		if name := path(s.Call.Func); name == "error" || name == "redis.rollback" {
			return exits
		} else if name == "assert" && result.decided() < 0 {
			return exitsHere
		}
	case *syntax.Do:
		return r.block(s.Body)
	case *syntax.If:
		return r.branches(s)
	case *syntax.Loop:
		r.loop(s)
	case *syntax.Return:
		r.list(s.Values)
		return exits
	case *syntax.Break:
		return exits
	}
	return continues
}

func (r *reach) branches(s *syntax.If) exit {
	result, taken, open := exits, false, false // open: a branch that can run does not exit
	for _, b := range s.Branches {
		outcome := 1
		if b.Cond != nil {
			r.unless(taken, func() { outcome = r.condition(b.Cond) })
			if outcome != 0 && !taken {
				result = exitsHere
			}
		}
		skip := taken || outcome < 0
		r.unless(skip, func() {
			if e := r.block(b.Body); !skip {
				result, open = max(result, e), open || e == continues
			}
		})
		taken = taken || outcome > 0
	}
	if open || !taken {
		return continues
	}
	return result
}

func (r *reach) loop(s *syntax.Loop) {
	if values := r.list(s.Values); len(values) > 0 {
		r.use(values[0])
	}
	r.unless(s.Word == "while" && r.condition(s.Cond) < 0, func() { r.block(s.Body) })
	if s.Word == "repeat" {
		r.condition(s.Cond)
	}
}

func (r *reach) assign(target syntax.Expr) {
	r.visit(target)
	switch t := target.(type) {
	case *syntax.Name:
		if t.Var == nil {
			r.writes = append(r.writes, write{t, "", t.Name})
		}
	case *syntax.Index:
		table, key := r.value(t.X), r.value(t.Key)
		r.use(table)
		if name, _ := key.constant.(string); table.name == "_G" || r.tables[table.name] {
			r.writes = append(r.writes, write{t, table.name, qualified(table.name, name)})
		}
	}
}

func (r *reach) condition(e syntax.Expr) int {
	f := r.value(e)
	r.test(f)
	return f.decided()
}

// test notes that the code may take another path if a value is nil.
func (r *reach) test(f fact) {
	if a := f.absent; a != nil {
		a.tested = true
		r.guards[a.name] = r.guards[a.name] || !a.raises || r.protected
	} else if f.name != "" {
		r.guards[f.name] = true
	}
}

// use notes an operation that fails on nil.
func (r *reach) use(f fact) {
	if f.absent != nil && !f.absent.raises {
		r.fail(f.absent)
	}
}

func (r *reach) fail(a *miss) {
	if !r.skipping {
		a.fails, a.escapes = true, a.escapes || !r.protected
		r.failures++
	}
}

func (r *reach) visit(e syntax.Expr) {
	if r.skipping {
		r.skipped[e.Pos()] = true
	} else if r.protected {
		r.caught[e.Pos()] = true
	}
	if r.versioned {
		r.doubtful[e.Pos()] = true
	}
}

func (r *reach) list(list []syntax.Expr) []fact {
	facts := make([]fact, len(list))
	for i, e := range list {
		facts[i] = r.value(e)
	}
	return facts
}

// value walks an expression. Like syntax.Walk, it needs no stack for a chain such as a.b().c.
func (r *reach) value(e syntax.Expr) fact {
	r.visit(e)
	var chain []syntax.Expr
	for left := syntax.LeftOperand(e); left != nil; left = syntax.LeftOperand(e) {
		chain, e = append(chain, e), left
	}
	f := r.operand(e)
	for _, e := range slices.Backward(chain) {
		switch e := e.(type) {
		case *syntax.Binary:
			f = r.binary(f, e)
		case *syntax.Index:
			r.use(f)
			f = r.field(e, f, r.value(e.Key))
		case *syntax.Call:
			r.use(f)
			f = r.call(f, e)
		}
	}
	return f
}

func (r *reach) operand(e syntax.Expr) fact {
	switch e := e.(type) {
	case *syntax.Name:
		if e.Var != nil {
			r.versioned = r.versioned || r.locals[e.Var].versioned
			return r.locals[e.Var]
		}
		return r.global(e, e.Name, r.unit.loading(e))
	case *syntax.Literal:
		if e.Text == "nil" {
			return fact{truth: -1, kind: "nil"}
		} else if e.Text != "..." {
			return boolean(e.Text == "true", false)
		}
	case *syntax.Number:
		return fact{truth: 1, kind: "number", constant: e.Value}
	case *syntax.String:
		return fact{truth: 1, kind: "string", constant: e.Value}
	case *syntax.Paren:
		return r.value(e.X)
	case *syntax.Unary:
		x := r.value(e.X)
		if e.Op != "not" {
			r.use(x)
		} else if r.test(x); x.truth != 0 {
			return boolean(x.truth < 0, x.probed)
		}
	case *syntax.Table:
		for _, f := range e.Fields {
			if f.Key != nil {
				r.use(r.value(f.Key))
			}
			r.value(f.Value)
		}
		return fact{truth: 1, kind: "table"}
	case *syntax.Function:
		outer := r.protected
		r.protected = false
		r.block(e.Body)
		r.protected = outer
		return fact{truth: 1, kind: "function"}
	}
	return fact{}
}

func (r *reach) binary(x fact, e *syntax.Binary) fact {
	if e.Op == "and" || e.Op == "or" {
		return r.logical(x, e)
	}
	y := r.value(e.Y)
	probed := x.probed || y.probed
	if e.Op == "==" || e.Op == "~=" {
		r.test(x)
		r.test(y)
		if same, known := equal(x, y); known {
			return boolean(same == (e.Op == "=="), probed)
		}
		return fact{}
	}
	r.use(x)
	r.use(y)
	a, isNumber := x.constant.(float64)
	if b, ok := y.constant.(float64); ok && isNumber && strings.ContainsAny(e.Op, "<>") {
		return boolean(strings.Contains(e.Op, [...]string{"<", "=", ">"}[cmp.Compare(a, b)+1]), probed)
	}
	return fact{}
}

func equal(x, y fact) (same, known bool) {
	switch {
	case x.truth*y.truth < 0, x.kind != "" && y.kind != "" && x.kind != y.kind:
		return false, true
	case x.constant != nil && y.constant != nil, x.kind == "nil" && y.kind == "nil":
		return x.constant == y.constant, true
	}
	return false, false
}

func (r *reach) logical(x fact, e *syntax.Binary) (y fact) {
	final := 1 // the truth of an operand that is also the result
	if e.Op == "and" {
		final = -1
		r.test(x)
	} else if x.absent != nil { // a fallback guards nothing else
		x.absent.tested = true
	}
	r.unless(x.decided() == final, func() { y = r.value(e.Y) })
	switch {
	case x.decided() == final:
		return x
	case x.decided() != 0:
		y.probed = true
		return y
	}
	r.test(y) // it is not known whether y becomes the result
	if y.decided() == final {
		return fact{truth: final, probed: true}
	}
	return fact{}
}

func (r *reach) call(callee fact, call *syntax.Call) fact {
	name := callee.name
	if call.Method != "" || len(call.Args) == 0 {
		name = ""
	}
	if name == "pcall" || name == "xpcall" {
		return r.protectedCall(call)
	}
	args := r.list(call.Args)
	switch {
	case name == "type":
		if r.test(args[0]); args[0].kind != "" {
			return fact{truth: 1, kind: "string", constant: args[0].kind, probed: args[0].probed}
		}
	case name == "assert":
		r.test(args[0])
		return fact{truth: args[0].truth, probed: args[0].probed}
	case name == "rawget" && len(args) > 1:
		return r.rawField(args[0], args[1])
	}
	for _, arg := range args[:min(len(args), refusesNil(name))] {
		r.use(arg)
	}
	return fact{}
}

// protectedCall walks a call of pcall, and returns its first result.
func (r *reach) protectedCall(call *syntax.Call) (ok fact) {
	f, literal := call.Args[0].(*syntax.Function)
	if !literal {
		args := r.list(call.Args)
		if r.test(args[0]); args[0].decided() < 0 {
			return boolean(false, true)
		}
		return fact{}
	}
	outer, failures := r.protected, r.failures
	r.protected = true
	if probe := onlyReturned(f); probe == nil {
		r.block(f.Body)
	} else if result := r.value(probe); r.failures > failures {
		r.test(result)
		ok = boolean(false, true)
	} else if r.test(result); result.probed {
		ok = boolean(true, true)
	}
	r.protected = outer
	r.list(call.Args[1:])
	return ok
}

// onlyReturned returns x for function() return x end, and otherwise nil.
func onlyReturned(f *syntax.Function) syntax.Expr {
	if len(f.Body) == 1 {
		if s, ok := f.Body[0].(*syntax.Return); ok && len(s.Values) == 1 {
			return s.Values[0]
		}
	}
	return nil
}

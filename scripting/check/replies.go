package check

// This file finds wrong assumptions about replies: that a value exists, that a missing one is nil, or that a status is a string.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

const (
	// These commands reply false for a missing key or element.
	optionalCommands = " get getdel getex getset hget lindex lmove lpop lpos rpop rpoplpush spop srandmember zrank zrevrank zscore "
	// These reply a list that has false for each missing value.
	sparseCommands = " hmget mget zmscore "
	statusCommands = " hmset lset ltrim mset psetex rename restore set setex type "
)

// replyUses records what a source does with its replies. It ignores control flow: a test anywhere protects every use.
type replyUses struct {
	*unit
	tested   map[*syntax.Call]bool
	indexed  map[syntax.Expr]bool
	unpacked map[*syntax.Variable]*syntax.Call // local a, b = unpack(redis.call('HMGET', ...))
	initial  map[*syntax.Name]bool             // reads in a variable's first assignment: n = n + 1
	examined map[string]int                    // by key: the place of the first command that may show or make it exist
}

func (u *unit) replies() {
	if u.kind == Test {
		return
	}
	r := replyUses{u, map[*syntax.Call]bool{}, map[syntax.Expr]bool{}, map[*syntax.Variable]*syntax.Call{},
		map[*syntax.Name]bool{}, map[string]int{}}
	for _, pass := range []func(syntax.Node){r.noteVariables, r.noteTests, r.noteKeys, r.check} {
		syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
			pass(n)
			return !u.full()
		})
	}
}

func (r replyUses) noteVariables(n syntax.Node) {
	switch n := n.(type) {
	case *syntax.Declaration:
		if len(n.Values) != 1 || replyOf(unpackedTable(n.Values[0]), sparseCommands) == "" {
			return
		}
		for _, v := range n.Vars {
			r.unpacked[v] = syntax.Follow(unpackedTable(n.Values[0])).(*syntax.Call)
		}
	case *syntax.Assignment:
		target, ok := n.Targets[0].(*syntax.Name)
		if !ok || target.Var == nil || slices.Index(target.Var.Writes, target) != 0 {
			return
		}
		syntax.WalkAll(n.Values, func(n syntax.Node) bool {
			if read, ok := n.(*syntax.Name); ok && read.Var == target.Var {
				r.initial[read] = true
			}
			return true
		})
	}
}

// optional returns the call whose reply, or element of a reply, e is, if that may be missing. converted means through tonumber.
func (r replyUses) optional(e syntax.Expr) (call *syntax.Call, converted bool) {
	switch e := e.(type) {
	case *syntax.Paren:
		return r.optional(e.X)
	case *syntax.Name:
		v := e.Var
		if v == nil || !v.Constant() && (e.In != v.Owner || e.Pos() > v.Writes[0].Pos() && !r.initial[e]) {
			return nil, false
		}
		if r.unpacked[v] != nil {
			return r.unpacked[v], false
		}
		return r.optional(v.Value)
	case *syntax.Index:
		if replyOf(e.X, sparseCommands) != "" && text(e.Key) == "" {
			return syntax.Follow(e.X).(*syntax.Call), false
		}
	case *syntax.Call:
		if path(e.Func) == "tonumber" && len(e.Args) > 0 {
			call, _ = r.optional(e.Args[0])
			return call, true
		}
		usage := replyOf(e, " memory ") != "" && hasWord(e, "usage")
		if usage || replyOf(e, optionalCommands) != "" {
			return e, false
		}
	}
	return nil, false
}

func (r replyUses) noteTests(n syntax.Node) {
	test := func(list ...syntax.Expr) {
		for _, e := range list {
			if call, _ := r.optional(e); call != nil {
				r.tested[call] = true
			}
		}
	}
	switch n := n.(type) {
	case *syntax.If:
		for _, b := range n.Branches {
			test(b.Cond)
		}
	case *syntax.Loop:
		test(n.Cond)
	case *syntax.Unary:
		if n.Op == "not" {
			test(n.X)
		}
	case *syntax.Binary:
		if n.Op == "and" || n.Op == "or" || n.Op == "==" || n.Op == "~=" {
			test(n.X, n.Y)
		}
	case *syntax.Call:
		if name := path(n.Func); name == "assert" || name == "type" || name == "" { // a helper may test its arguments
			test(n.Args...)
		}
	case *syntax.Index:
		r.indexed[syntax.Follow(n.X)] = true
	}
}

func (r replyUses) noteKeys(n syntax.Node) {
	call, ok := n.(*syntax.Call)
	if !ok || !runsCommand(path(call.Func)) || replyOf(call, optionalCommands+sparseCommands+"memory ") != "" && !r.tested[call] {
		return
	}
	if key := firstKey(call); r.examined[key] == 0 {
		r.examined[key] = call.Pos() + 1
	}
}

func firstKey(call *syntax.Call) string {
	if len(call.Args) < 2 {
		return ""
	}
	if len(call.Args) > 2 && replyOf(call, " memory ") != "" {
		return identity(syntax.Follow(call.Args[2]))
	}
	return identity(syntax.Follow(call.Args[1]))
}

// identity returns a text that is equal for expressions that are written alike and use the same variables.
func identity(e syntax.Expr) string {
	var b strings.Builder
	syntax.Walk(e, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Name:
			fmt.Fprintf(&b, "%s@%p ", n.Name, n.Var)
		case *syntax.String:
			fmt.Fprintf(&b, "%.100q ", n.Value)
		case *syntax.Number:
			fmt.Fprint(&b, n.Value, " ")
		case *syntax.Binary:
			b.WriteString(n.Op)
		}
		return b.Len() < 500 // bounds the work for a huge expression that is used many times
	})
	return b.String()
}

func (r replyUses) check(n syntax.Node) {
	switch n := n.(type) {
	case *syntax.CallStat:
		if name := path(n.Call.Func); name == "redis.error_reply" || name == "redis.status_reply" {
			r.report(n.Pos(), "no-return", name+" only builds a reply, and the script continues: write return before it")
		}
	case *syntax.Binary:
		switch n.Op {
		case "and", "or":
		case "==", "~=":
			r.equality(n, n.X, n.Y)
			r.equality(n, n.Y, n.X)
		default:
			r.operand(n.X, n.Op)
			r.operand(n.Y, n.Op)
		}
	}
}

// operand checks an operand of arithmetic, concatenation or ordering, all of which fail for false and nil.
func (r replyUses) operand(e syntax.Expr, op string) {
	call, _ := r.optional(e)
	if call == nil || r.tested[call] {
		return
	}
	r.tested[call] = true // one finding for each reply
	if at := r.examined[firstKey(call)]; at == 0 || at > e.Pos() {
		r.report(e.Pos(), "missing", fmt.Sprintf("%s replies false for a missing value, and then '%s' fails: test the reply, or "+
			"give it a default with 'or'", strings.ToUpper(text(call.Args[0])), op))
	}
}

func (r replyUses) equality(b *syntax.Binary, x, y syntax.Expr) {
	if isLiteral(y, "nil") && !r.redundant[b] {
		call, converted := r.optional(x)
		if call != nil && !converted && replyOf(call, sparseCommands) != "" && !strings.Contains(r.source, "setresp") {
			r.report(b.Pos(), "nil-element", replyOf(call, sparseCommands)+" replies false for a missing value, never nil: compare with false")
		}
	}
	name := replyOf(x, statusCommands)
	if name == "" || text(y) == "" || r.indexed[syntax.Follow(x)] {
		return
	}
	if name != "SET" || text(y) == "OK" && !hasWord(syntax.Follow(x).(*syntax.Call), "get") {
		r.report(b.Pos(), "status", name+" replies a status, which is a table and never equals a string: test the reply itself, or its field ok")
	}
}

// hasWord reports whether a command has this constant among its arguments.
func hasWord(call *syntax.Call, word string) bool {
	return slices.ContainsFunc(call.Args[1:], func(e syntax.Expr) bool { return strings.EqualFold(text(e), word) })
}

func isLiteral(e syntax.Expr, word string) bool {
	l, ok := e.(*syntax.Literal)
	return ok && l.Text == word
}

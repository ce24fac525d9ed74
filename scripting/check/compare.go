package check

// This file finds comparisons that fail or are never true: replies with nil, and strings with numbers.

import (
	"fmt"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

func (u *unit) comparisons() {
	if u.kind == Test {
		return
	}
	u.markRedundant()
	resp3 := strings.Contains(u.source, "setresp") // then a missing key is nil
	careful := map[syntax.Node]bool{}              // comparisons beside which the same value is compared with false
	chained := map[syntax.Node]bool{}              // inner nodes of a chain of and, or of or
	redundant := map[syntax.Node]bool{}            // see bothForms
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		b, ok := n.(*syntax.Binary)
		if !ok || careful[b] || redundant[b] || u.redundant[b] {
			return !u.full()
		}
		switch b.Op {
		case "and", "or":
			careful[b.X], careful[b.Y] = comparesFalse(b.Y), comparesFalse(b.X)
			if !chained[b] {
				bothForms(b, chained, redundant)
			}
		case "==", "~=", "<", "<=", ">", ">=":
			u.comparison(b, b.X, b.Y, resp3)
			u.comparison(b, b.Y, b.X, resp3)
		}
		return true
	})
}

// markRedundant finds the comparisons with nil in conditions that also test the same value for false: v == nil or not v.
func (u *unit) markRedundant() {
	u.redundant = map[syntax.Node]bool{}
	seen := map[syntax.Node]bool{}
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if b, ok := n.(*syntax.Binary); ok && !seen[b] && (b.Op == "and" || b.Op == "or") {
			withNil, withFalse := falsyTests(b, seen)
			for comparison, subject := range withNil {
				u.redundant[comparison] = withFalse[subject]
			}
		}
		return true
	})
}

// falsyTests returns the identities of the values that a condition tests for nil and for false. It adds its parts to seen.
func falsyTests(condition syntax.Expr, seen map[syntax.Node]bool) (withNil map[syntax.Node]string, withFalse map[string]bool) {
	withNil, withFalse = map[syntax.Node]string{}, map[string]bool{}
	syntax.Walk(condition, func(n syntax.Node) bool {
		seen[n] = true
		switch n := n.(type) {
		case *syntax.Paren:
			return true
		case *syntax.Unary:
			if n.Op == "not" {
				withFalse[identity(n.X)] = true
			}
		case *syntax.Binary:
			for _, sides := range [][2]syntax.Expr{{n.X, n.Y}, {n.Y, n.X}} {
				if n.Op == "and" || isLiteral(sides[1], "false") {
					withFalse[identity(sides[0])] = true
				} else if n.Op != "or" && isLiteral(sides[1], "nil") {
					withNil[n] = identity(sides[0])
				}
			}
			return n.Op == "and" || n.Op == "or"
		}
		return false
	})
	return withNil, withFalse
}

// comparesFalse reports whether an expression is x == false or x ~= false.
func comparesFalse(e syntax.Expr) bool {
	b, ok := e.(*syntax.Binary)
	if !ok {
		return false
	}
	l, ok := b.Y.(*syntax.Literal)
	return ok && l.Text == "false"
}

// bothForms marks x == 1 as redundant in x == '1' or x == 1, and likewise in x ~= '1' and x ~= 1: such a condition is correct.
func bothForms(chain *syntax.Binary, chained, redundant map[syntax.Node]bool) {
	type test struct{ subject, value string }
	op := "=="
	if chain.Op == "and" {
		op = "~="
	}
	withString, withNumber := map[test]bool{}, map[syntax.Node]test{}
	syntax.Walk(chain, func(n syntax.Node) bool {
		b, ok := n.(*syntax.Binary)
		if ok && b.Op == op && spelling(b.X) != "" {
			if y, ok := syntax.Follow(b.Y).(*syntax.Number); ok {
				withNumber[b] = test{spelling(b.X), fmt.Sprint(y.Value)}
			}
			withString[test{spelling(b.X), text(b.Y)}] = true
		}
		if !ok || b.Op != chain.Op {
			return false
		}
		chained[b] = true
		return true
	})
	for b, t := range withNumber {
		redundant[b] = withString[t]
	}
}

// spelling returns the text of a name, or of a name with a constant index such as ARGV[1]. It is "" for anything else.
func spelling(e syntax.Expr) string {
	switch e := e.(type) {
	case *syntax.Name:
		return e.Name
	case *syntax.Index:
		table, named := e.X.(*syntax.Name)
		if key, ok := e.Key.(*syntax.Number); ok && named {
			return fmt.Sprintf("%s[%v]", table.Name, key.Value)
		}
	}
	return ""
}

// comparison checks x against y, if that is nil or a number.
func (u *unit) comparison(b *syntax.Binary, x, y syntax.Expr, resp3 bool) {
	equality := b.Op == "==" || b.Op == "~="
	switch y := y.(type) {
	case *syntax.Literal:
		if call, ok := syntax.Follow(x).(*syntax.Call); ok && !resp3 && y.Text == "nil" && equality && path(call.Func) == "redis.call" {
			u.report(b.Pos(), "condition", "a reply is never nil: a missing value is false or an empty table", "compare")
		}
	default:
		subject, rule := u.stringSource(x)
		if subject == "" || !isNumber(y) {
			return
		}
		what := "is never true"
		if !equality {
			what = "fails"
		} else if b.Op == "~=" {
			what = "is always true"
		}
		if equality {
			rule = "condition"
		}
		u.report(b.Pos(), rule, fmt.Sprintf("%s, and this comparison with a number %s: write tonumber(...)", subject, what), "compare")
	}
}

// stringSource says why e is never a number, or returns "" if it may be one. Replies fall under a rule that only warns, so that
// a library with such a dead branch still deploys.
func (u *unit) stringSource(e syntax.Expr) (why, rule string) {
	if index, ok := syntax.Follow(e).(*syntax.Index); ok && u.fromCaller(index) {
		return "arguments are strings", "compare"
	}
	if name := replyOf(e, stringCommands); name != "" {
		return name + " replies a string", "condition"
	}
	return "", ""
}

package check

// This file finds code that never runs.

import (
	"fmt"

	"github.com/evald/evald/scripting/lua/syntax"
)

// flow checks a list of statements, and everything in them.
func (u *unit) flow(list []syntax.Stat) {
	for i, s := range list {
		if u.full() {
			return
		}
		if i > 0 && leaves(list[i-1]) {
			u.report(s.Pos(), "unreachable", fmt.Sprintf("unreachable code: execution always ends at %s", u.cite(end(list[i-1]), s.Pos())))
			return
		}
		syntax.Walk(s, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.Function:
				u.flow(n.Body)
			case *syntax.Do:
				u.flow(n.Body)
			case *syntax.If:
				for _, b := range n.Branches {
					if b.Cond != nil {
						syntax.Walk(b.Cond, u.flowIn)
					}
					u.flow(b.Body)
				}
			case *syntax.Loop:
				if n.Cond != nil {
					syntax.Walk(n.Cond, u.flowIn)
				}
				syntax.WalkAll(n.Values, u.flowIn)
				u.flow(n.Body)
			default:
				return true
			}
			return false
		})
	}
}

// flowIn checks the functions in an expression.
func (u *unit) flowIn(n syntax.Node) bool {
	f, ok := n.(*syntax.Function)
	if ok {
		u.flow(f.Body)
	}
	return !ok
}

// leaves reports whether what stands behind a statement never runs.
func leaves(s syntax.Stat) bool {
	switch s := s.(type) {
	case *syntax.Return, *syntax.Break:
		return true
	case *syntax.Do:
		return leavesAtEnd(s.Body)
	case *syntax.If:
		for _, b := range s.Branches {
			if !leavesAtEnd(b.Body) {
				return false
			}
		}
		return s.Branches[len(s.Branches)-1].Cond == nil
	case *syntax.Loop:
		l, ok := s.Cond.(*syntax.Literal)
		endless := ok && (s.Word == "while" && l.Text == "true" || s.Word == "repeat" && l.Text == "false")
		return endless && !breaks(s.Body)
	}
	return false
}

func leavesAtEnd(body []syntax.Stat) bool { return len(body) > 0 && leaves(body[len(body)-1]) }

// breaks reports whether a break among the statements ends the loop around them.
func breaks(body []syntax.Stat) (found bool) {
	syntax.WalkAll(body, func(n syntax.Node) bool {
		switch n.(type) {
		case *syntax.Break:
			found = true
		case *syntax.Loop, *syntax.Function:
			return false
		}
		return !found
	})
	return found
}

// end returns the place of the last statement in s.
func end(s syntax.Stat) int {
	var body []syntax.Stat
	switch s := s.(type) {
	case *syntax.Do:
		body = s.Body
	case *syntax.If:
		body = s.Branches[len(s.Branches)-1].Body
	}
	if len(body) == 0 {
		return s.Pos()
	}
	return end(body[len(body)-1])
}

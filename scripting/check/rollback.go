package check

// This file finds errors that are returned after a write, in code with the flag rollback. The flag undoes only errors
// that are raised.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua/syntax"
)

func (u *unit) rollbacks() {
	w := writeFlow{u, map[*syntax.Function]syntax.Node{}}
	for _, f := range u.distinctFunctions() {
		if f.callback != nil && slices.Contains(f.flags, "rollback") {
			w.block(f.callback.Body, nil)
		}
	}
}

// writeFlow follows writes through one function.
type writeFlow struct {
	*unit
	helpers map[*syntax.Function]syntax.Node // the first write of each function that it calls, or nil
}

// block checks statements that may run after the write wrote. It returns a write that may precede the next statement.
func (w writeFlow) block(list []syntax.Stat, wrote syntax.Node) syntax.Node {
	for _, s := range list {
		switch s := s.(type) {
		case *syntax.Do:
			wrote = w.block(s.Body, wrote)
		case *syntax.If:
			var after syntax.Node
			for _, b := range s.Branches {
				if b.Cond != nil {
					wrote = w.write(b.Cond, wrote)
				}
				if found := w.block(b.Body, wrote); found != nil {
					after = found
				}
			}
			if wrote == nil {
				wrote = after
			}
		case *syntax.Loop:
			if found := w.block(s.Body, wrote); wrote == nil && found != nil {
				wrote = w.block(s.Body, found) // the next iteration
			}
		case *syntax.Return:
			if wrote != nil && len(s.Values) > 0 && w.isError(s.Values[0], true) && !w.named[s] {
				w.named[s] = true
				w.report(s.Pos(), "rollback", fmt.Sprintf("returning an error keeps the write in %s, despite the flag "+
					"rollback: call redis.rollback('CODE message') to undo it", w.cite(wrote.Pos(), s.Pos())))
			}
			return nil
		default:
			wrote = w.write(s, wrote)
		}
	}
	return wrote
}

// write returns found or, if that is nil, the first write in n.
func (w writeFlow) write(n, found syntax.Node) syntax.Node {
	var unused *syntax.Call
	syntax.Walk(n, func(n syntax.Node) bool {
		if found != nil {
			return false
		}
		switch n := n.(type) {
		case *syntax.Function:
			return false
		case *syntax.CallStat:
			unused = n.Call
		case *syntax.Call:
			if f := w.function(n.Func); f != nil {
				found = w.helper(f)
			} else if w.writes(n, n == unused) {
				found = n
			}
		}
		return true
	})
	return found
}

func (w writeFlow) helper(f *syntax.Function) syntax.Node {
	if _, seen := w.helpers[f]; !seen {
		w.helpers[f] = nil // ends a recursion
		for _, s := range f.Body {
			w.helpers[f] = w.write(s, w.helpers[f])
		}
	}
	return w.helpers[f]
}

// writes reports whether a call changes data. Code that reads the reply of SET NX, SADD and the like usually returns
// its error because nothing was written, so there only commands that always write count.
func (w writeFlow) writes(call *syntax.Call, replyUnused bool) bool {
	if spec := w.jsonCommand(call); spec != nil {
		return spec.Flags&command.Write != 0 && replyUnused
	}
	name := path(call.Func)
	if inner := innerPath(call.Func); runsCommand(inner) {
		name = "redis." + strings.TrimPrefix(inner, "redis.int64.")
	}
	if len(call.Args) == 0 || name != "redis.call" && (name != "redis.pcall" || !replyUnused) {
		return false
	}
	spec := w.commands.Lookup([]byte(text(call.Args[0])))
	const always = "incr incrby incrbyfloat decr decrby hincrby hincrbyfloat zincrby append getset hset lpush rpush xadd"
	return spec != nil && spec.Flags&command.Write != 0 && (replyUnused || slices.Contains(strings.Fields(always), spec.Name))
}

// isError reports whether e is an error reply. With follow it also looks into a function that does nothing but return one.
func (w writeFlow) isError(e syntax.Expr, follow bool) bool {
	switch e := syntax.Follow(e).(type) {
	case *syntax.Table:
		return slices.ContainsFunc(e.Fields, func(f syntax.Field) bool { return f.Key != nil && text(f.Key) == "err" })
	case *syntax.Call:
		if f := w.function(e.Func); follow && f != nil && len(f.Body) == 1 {
			r, ok := f.Body[0].(*syntax.Return)
			return ok && len(r.Values) > 0 && w.isError(r.Values[0], false)
		}
		return path(e.Func) == "redis.error_reply"
	}
	return false
}

package check

// This file finds values that a header declares as int64, and that lose digits in the code or on their way to a client.

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripts"
)

// counterCommands can reply with any 64-bit integer.
const counterCommands = " incr incrby decr decrby hincrby "

// checkInt64Argument reports where the argument at a position becomes a Lua number, unless that number is only tested.
func (d *dataFlow) checkInt64Argument(f *syntax.Function, position int, p scripts.Param) {
	isArgument := func(e syntax.Expr) bool {
		index, ok := syntax.Follow(e).(*syntax.Index)
		if !ok || d.element(index.X) != argument || !d.fromCaller(index) {
			return false
		}
		number, ok := syntax.Follow(index.Key).(*syntax.Number)
		return ok && number.Value == float64(position)
	}
	syntax.Walk(f, func(n syntax.Node) bool {
		call, ok := n.(*syntax.Call)
		if ok && path(call.Func) == "tonumber" && len(call.Args) == 1 && isArgument(call.Args[0]) && !d.onlyTested(call) {
			d.once(call, "the header declares "+p.Name+" as an int64, but tonumber rounds it above 2^53: use redis.int64.new")
		}
		if op, ok := n.(*syntax.Binary); ok && strings.Contains("+-*/%^", op.Op) && (isArgument(op.X) || isArgument(op.Y)) &&
			!mayBeInt64(op.X, isArgument) && !mayBeInt64(op.Y, isArgument) && !d.onlyTested(op) {
			d.once(op, "the header declares "+p.Name+" as an int64, but arithmetic rounds it above 2^53: use redis.int64.new")
		}
		return true
	})
}

// mayBeInt64 reports whether an operand could make an operation exact. A literal or an argument string cannot.
func mayBeInt64(e syntax.Expr, isArgument func(syntax.Expr) bool) bool {
	_, literal := syntax.Follow(e).(*syntax.Number)
	return !literal && !isArgument(e)
}

// onlyTested reports whether e is a condition, or is compared with a literal.
func (d *dataFlow) onlyTested(e syntax.Expr) bool {
	switch user := d.operandOf[e].(type) {
	case *syntax.Unary:
		return user.Op == "not"
	case *syntax.Binary:
		_, literal := syntax.Follow(user.Y).(*syntax.Number)
		return user.Op == "and" && user.X == e || literal && slices.Contains([]string{"<", "<=", ">", ">=", "==", "~="}, user.Op)
	case nil:
		return d.storedIn[e] == nil && !d.replies[e]
	}
	return false
}

func (d *dataFlow) checkInt64Reply(p scripts.Param, e syntax.Expr) {
	value := e
	if call, ok := syntax.Follow(e).(*syntax.Call); ok && path(call.Func) == "tostring" && len(call.Args) == 1 {
		value = call.Args[0]
	}
	call, _ := syntax.Follow(value).(*syntax.Call)
	switch promise := "the header declares " + p.Name + " as an int64"; {
	case replyOf(value, counterCommands) != "":
		d.once(e, promise+", but redis.call rounds it above 2^53: return tostring(redis.int64.call(...))")
	case call != nil && path(call.Func) == "tonumber":
		d.once(e, promise+", but tonumber rounds it above 2^53: return its digits as a string")
	case isInt64(e, 4):
		d.once(e, promise+", but ioredis cannot read an integer reply above 2^53 by default: return tostring(...)")
	}
}

// isInt64 reports whether e is known to be a redis.int64, looking through at most depth operators.
func isInt64(e syntax.Expr, depth int) bool {
	switch e := syntax.Follow(e).(type) {
	case *syntax.Binary:
		return depth > 0 && strings.Contains("+-*/%^", e.Op) && (isInt64(e.X, depth-1) || isInt64(e.Y, depth-1))
	case *syntax.Call:
		switch int64Function(e) {
		case "new", "parse", "from_halves":
			return true
		case "call", "pcall":
			return len(e.Args) > 0 && strings.Contains(counterCommands, " "+strings.ToLower(text(e.Args[0]))+" ")
		}
	}
	return false
}

// int64Function returns f for a call of redis.int64.f, else "".
func int64Function(call *syntax.Call) string {
	if index, ok := syntax.Follow(call.Func).(*syntax.Index); ok && path(index.X) == "redis.int64" {
		return text(index.Key)
	}
	return ""
}

package check

// This file finds unpack of lists that grow with the data. Lua's stack holds about 8,000 values.

import (
	"strconv"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

func (u *unit) unpacks() {
	if u.kind == Test {
		return
	}
	limited := map[syntax.Expr]bool{}  // lists whose length the code compares with a limit
	filled := map[syntax.Expr]string{} // tables that a loop over an unbounded reply appends to, with the command
	argsHandled := false               // the code limits #ARGV, or it has been reported
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Binary:
			for _, sides := range [][2]syntax.Expr{{n.X, n.Y}, {n.Y, n.X}} {
				if limit, ok := integer(sides[1]); strings.ContainsAny(n.Op, "<>=") && (!ok || limit > 1) {
					limited[measuredList(sides[0])] = true
					argsHandled = argsHandled || path(measuredList(sides[0])) == "ARGV"
				}
			}
		case *syntax.Loop:
			if list := iteratedList(n); unbounded(list) != "" && !limited[list] && !breaks(n.Body) {
				syntax.WalkAll(n.Body, func(inner syntax.Node) bool {
					if t, ok := syntax.Follow(appendedTo(inner)).(*syntax.Table); ok && t.Pos() < n.Pos() {
						filled[t] = unbounded(list)
					}
					return true
				})
			}
		case *syntax.Call:
			if !argsHandled && passesAllArguments(n) {
				argsHandled = true
				u.report(n.Pos(), "unpack", "unpack fails from about 8,000 values, and a caller can pass more: limit #ARGV, or unpack it in batches")
			}
			list := syntax.Follow(unpackedTable(n))
			if name := unbounded(list) + filled[list]; name != "" && !limited[list] {
				u.report(n.Pos(), "unpack", "unpack fails from about 8,000 values, and "+name+" can reply more: limit the reply, or "+
					"unpack it in batches")
			}
		}
		return !u.full()
	})
}

// passesAllArguments reports whether a command that takes a collection's elements gets ARGV up to its end.
func passesAllArguments(command *syntax.Call) bool {
	if replyOf(command, " hdel hmget lpush rpush sadd srem zadd zrem ") == "" {
		return false
	}
	call, ok := command.Args[len(command.Args)-1].(*syntax.Call)
	return ok && path(call.Func) == "unpack" && len(call.Args) > 0 && path(call.Args[0]) == "ARGV" &&
		(len(call.Args) < 3 || path(measuredList(call.Args[2])) == "ARGV")
}

// unpackedTable returns t for unpack(t), and otherwise nil.
func unpackedTable(e syntax.Expr) syntax.Expr {
	if call, ok := e.(*syntax.Call); ok && path(call.Func) == "unpack" && len(call.Args) == 1 {
		return call.Args[0]
	}
	return nil
}

// measuredList returns the value of t for #t, and otherwise nil.
func measuredList(e syntax.Expr) syntax.Expr {
	if length, ok := syntax.Follow(e).(*syntax.Unary); ok && length.Op == "#" {
		return syntax.Follow(length.X)
	}
	return nil
}

// iteratedList returns the list whose elements a for loop visits, or nil.
func iteratedList(loop *syntax.Loop) syntax.Expr {
	for _, e := range loop.Values {
		if call, ok := e.(*syntax.Call); ok && strings.HasSuffix(path(call.Func), "pairs") && len(call.Args) == 1 {
			return syntax.Follow(call.Args[0])
		}
		if list := measuredList(e); list != nil {
			return list
		}
	}
	return nil
}

// appendedTo returns t for table.insert(t, v) and t[#t + 1] = v, and otherwise nil.
func appendedTo(n syntax.Node) syntax.Expr {
	switch n := n.(type) {
	case *syntax.Call:
		if path(n.Func) == "table.insert" && len(n.Args) > 0 {
			return n.Args[0]
		}
	case *syntax.Assignment:
		if index, ok := n.Targets[0].(*syntax.Index); ok {
			if sum, ok := index.Key.(*syntax.Binary); ok && sum.Op == "+" && measuredList(sum.X) != nil {
				return index.X
			}
		}
	}
	return nil
}

// unbounded returns the command whose reply e is, if only the data limits its length. Otherwise it returns "".
func unbounded(e syntax.Expr) string {
	const byRank = " lrange zrange zrevrange "
	name := replyOf(e, byRank+"xrange xrevrange zrangebylex zrangebyscore zrevrangebylex zrevrangebyscore ")
	if name == "" {
		return replyOf(e, " hgetall hkeys hvals keys sdiff sinter smembers sunion zdiff zinter zunion ")
	}
	call := syntax.Follow(e).(*syntax.Call)
	if len(call.Args) < 4 || hasWord(call, "limit") || hasWord(call, "count") || identity(call.Args[2]) == identity(call.Args[3]) {
		return ""
	}
	if replyOf(e, byRank) != "" && !hasWord(call, "byscore") && !hasWord(call, "bylex") {
		start, known := integer(call.Args[2])
		if stop, _ := integer(call.Args[3]); !known || start < 0 || stop >= 0 {
			return ""
		}
	}
	return name
}

// integer returns the value of a constant such as 5, -1 or '-1'.
func integer(e syntax.Expr) (int, bool) {
	switch e := syntax.Follow(e).(type) {
	case *syntax.Number:
		return int(min(e.Value, 1e9)), true
	case *syntax.Unary:
		if e.Op == "-" {
			n, ok := integer(e.X)
			return -n, ok
		}
	}
	n, err := strconv.Atoi(text(e))
	return n, err == nil
}

package check

// This file finds habits from other languages: counting from 0, and taking 0 or an empty list for false.

import (
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
)

// These commands never reply nil, whatever their arguments.
const (
	integerCommands = " append bitcount copy dbsize decr decrby del exists expire expireat getbit hdel hexists hincrby hlen " +
		"hset hsetnx hstrlen incr incrby llen lpush lpushx lrem msetnx persist pexpire pexpireat pfadd pfcount pttl publish " +
		"renamenx rpush rpushx sadd scard setbit setnx sismember smove srem strlen touch ttl unlink xack xdel xlen zcard " +
		"zcount zrem zremrangebyrank zremrangebyscore "
	listCommands = " hgetall hkeys hvals keys lrange sdiff sinter smembers sunion zpopmax zpopmin zrange zrangebyscore " +
		"zrevrange zrevrangebyscore "
)

// These commands never reply a number, in RESP2 or RESP3.
const stringCommands = " get getdel getex getrange getset hget hincrbyfloat incrbyfloat lindex lmove lpop rpop rpoplpush spop srandmember "

// replyOf returns the command whose reply e is, if it is in the list. Otherwise it returns "".
func replyOf(e syntax.Expr, list string) string {
	call, ok := syntax.Follow(e).(*syntax.Call)
	if !ok || len(call.Args) == 0 || path(call.Func) != "redis.call" && path(call.Func) != "redis.pcall" {
		return ""
	}
	if name := text(call.Args[0]); strings.Contains(list, " "+strings.ToLower(name)+" ") {
		return strings.ToUpper(name)
	}
	return ""
}

// isNumber reports whether e is known to be a number.
func isNumber(e syntax.Expr) bool {
	switch e := syntax.Follow(e).(type) {
	case *syntax.Number:
		return true
	case *syntax.Unary:
		return e.Op != "not"
	case *syntax.Binary:
		if e.Op == "or" { // tonumber(x) or 0
			_, fallback := syntax.Follow(e.Y).(*syntax.Number)
			return fallback && isNumber(e.X)
		}
		return strings.Contains("+-*/%^", e.Op)
	case *syntax.Call:
		return path(e.Func) == "tonumber" || strings.HasPrefix(path(e.Func), "math.") || replyOf(e, integerCommands) != ""
	}
	return false
}

// assignedTo marks, in unit.named, a table of keys or arguments whose elements the code replaces.
type assignedTo struct {
	name     string
	variable *syntax.Variable
}

func tableOf(index *syntax.Index) assignedTo {
	if n, ok := syntax.Follow(index.X).(*syntax.Name); ok {
		return assignedTo{n.Name, n.Var}
	}
	return assignedTo{}
}

// findAssigned prepares fromCaller.
func (u *unit) findAssigned() {
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if a, ok := n.(*syntax.Assignment); ok {
			for _, target := range a.Targets {
				if index, ok := target.(*syntax.Index); ok {
					u.named[tableOf(index)] = true
				}
			}
		}
		return true
	})
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok {
			for i, arg := range call.Args {
				if name, ok := syntax.Follow(arg).(*syntax.Name); ok && u.changesArgument(call, i) {
					u.named[assignedTo{name.Name, name.Var}] = true
				}
			}
		}
		return true
	})
}

// changesArgument reports whether a call is known to store into the table that is its argument i.
func (u *unit) changesArgument(call *syntax.Call, i int) bool {
	if f := u.function(call.Func); f != nil && i < len(f.Params) {
		return u.named[assignedTo{f.Params[i].Name, f.Params[i]}]
	}
	return i == 0 && (path(call.Func) == "table.insert" || path(call.Func) == "rawset")
}

// fromCaller reports whether index reads a key or an argument as the caller has sent it.
func (u *unit) fromCaller(index *syntax.Index) bool {
	return u.element(index.X) != unknown && !u.named[tableOf(index)]
}

// indexes finds args[0] and args[-1].
func (u *unit) indexes() {
	zero := func(e syntax.Expr) bool {
		n, ok := syntax.Follow(e).(*syntax.Number)
		return ok && n.Value == 0
	}
	fromZero := map[*syntax.Variable]bool{} // of loops
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Loop:
			if len(n.Vars) == 1 && len(n.Values) > 1 && zero(n.Values[0]) {
				fromZero[n.Vars[0]] = n.Vars[0].Constant()
			}
		case *syntax.Index:
			wrong := zero(n.Key)
			switch key := n.Key.(type) {
			case *syntax.Unary:
				_, literal := key.X.(*syntax.Number)
				wrong = literal && key.Op == "-"
			case *syntax.Name: // an earlier use may be a test for 0
				wrong = wrong || fromZero[key.Var] && len(key.Var.Reads) > 0 && key.Var.Reads[0] == key
			}
			if wrong && u.fromCaller(n) {
				name := tableOf(n).name
				u.report(n.Pos(), "index", "an index below 1 gives nil: the first element is "+name+"[1], the last "+name+"[#"+name+"]")
			}
		}
		return !u.full()
	})
}

// conditions finds tests of replies that are always true.
func (u *unit) conditions() {
	var tested []syntax.Expr
	seen, tests := map[syntax.Expr]bool{}, map[*syntax.Variable]int{}
	var test func(e syntax.Expr)
	test = func(e syntax.Expr) {
		if seen[e] {
			return
		}
		seen[e] = true
		switch e := e.(type) {
		case *syntax.Paren:
			test(e.X)
		case *syntax.Binary:
			if e.Op == "and" || e.Op == "or" {
				test(e.X)
				test(e.Y)
			}
		case *syntax.Name:
			tests[e.Var]++
			tested = append(tested, e)
		case *syntax.Call:
			tested = append(tested, e)
		}
	}
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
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
			if n.Op == "and" {
				test(n.X)
			}
		case *syntax.Call:
			if path(n.Func) == "assert" && len(n.Args) > 0 {
				test(n.Args[0])
			}
		}
		return true
	})
	for _, e := range tested {
		if n, ok := e.(*syntax.Name); ok && n.Var != nil && tests[n.Var] < len(n.Var.Reads) {
			continue // its value is used too, as in "n and n > 0": the test is only cautious
		}
		if name := replyOf(e, integerCommands); name != "" {
			u.report(e.Pos(), "condition", name+" replies a number, and 0 is true in Lua: compare the reply, as in > 0")
		} else if name := replyOf(e, listCommands); name != "" {
			u.report(e.Pos(), "condition", name+" replies a table, and an empty table is true in Lua: compare its length")
		}
	}
}

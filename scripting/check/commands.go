package check

// This file checks the commands that redis.call runs.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua/syntax"
)

// command checks redis.call(...). flags are those of the function around it.
func (u *unit) command(call *syntax.Call, flags []string, repeated bool) {
	n, more := given(call.Args)
	if len(call.Args) == 0 {
		u.report(call.Pos(), "command", "redis.call needs the name of a command")
		return
	}
	name := text(call.Args[0])
	if name == "" || u.ofLibrary(name) || callsFunction(name) { // the rule callback says who may call a function
		return
	}
	args := words(call.Args[:n])
	spec, done := u.find(call, name, args)
	if done {
		return
	}
	shown := strings.ToUpper(strings.ReplaceAll(spec.FullName(), "|", " "))
	u.since(call, spec, shown)
	switch {
	case spec.Flags&command.NoScript != 0:
		u.report(call.Args[0].Pos(), "command", "scripts cannot call "+shown)
		return
	case spec.Flags&command.Write != 0 && spec.FlagsOf == nil && slices.Contains(flags, "no-writes"):
		u.report(call.Args[0].Pos(), "command", shown+" writes, and the function has the flag no-writes")
	case shown == "KEYS":
		u.report(call.Args[0].Pos(), "scan", "KEYS scans the whole keyspace: track the keys you need in a set")
	case shown == "SCAN" && repeated:
		u.report(call.Args[0].Pos(), "scan", "SCAN in a loop scans the whole keyspace: scan from the client, or track the "+
			"keys you need in a set")
	}
	if spec.Arity > 0 && (n > spec.Arity || n < spec.Arity && !more) || spec.Arity < 0 && n < -spec.Arity && !more {
		u.report(call.Args[0].Pos(), "command", strings.TrimRight(fmt.Sprintf("%s has a wrong number of arguments: %s %s", shown, shown, spec.Syntax), " "))
		return
	}
	for more && len(args) < max(n+1, spec.Arity, -spec.Arity) {
		args = append(args, []byte(anything))
	}
	u.keys(call, spec, args, n)
	u.jsonLiterals(spec, call.Args[:n])
	u.searchLiterals(spec, call.Args)
}

// ofLibrary reports whether a command may be a library's. A library can add names with a dot, and replace the commands
// of bundled modules.
func (u *unit) ofLibrary(name string) bool {
	if low := strings.ToLower(name); !strings.Contains(name, ".") {
		return u.ownCommands[low] || u.otherCommands[low]
	}
	spec := u.commands.Lookup([]byte(name))
	mayHave := func(registered map[string]bool) bool { return registered[""] || registered[spec.Name] } // "": computed
	return spec == nil || spec.Module == "" || mayHave(u.ownCommands) || mayHave(u.otherCommands)
}

// AddLibrary tells the checker about the commands of a library that the sources may call. Call it before the first check.
func (c *Checker) AddLibrary(source string) {
	if tree, err := syntax.Parse(source, "@source"); err == nil {
		maps.Copy(c.otherCommands, registeredCommands(tree))
	}
}

func registeredCommands(tree *syntax.Tree) map[string]bool {
	names := map[string]bool{}
	syntax.Walk(tree.Main, func(n syntax.Node) bool {
		if declared := commandSyntax(n); declared != nil {
			name, _, _ := strings.Cut(text(declared), " ")
			name, _, _ = strings.Cut(name, "|")
			names[strings.ToLower(name)] = true
		}
		call, ok := n.(*syntax.Call)
		if !ok || len(call.Args) != 1 || path(call.Func) != "redis.register_command" {
			return true
		}
		if t, ok := syntax.Follow(call.Args[0]).(*syntax.Table); ok {
			for _, f := range t.Fields {
				if f.Key != nil && text(f.Key) == "name" {
					names[strings.ToLower(text(f.Value))] = true
				}
			}
		}
		return true
	})
	return names
}

// written returns what tells a key from others: its text, or the variable that holds it.
func (u *unit) written(key syntax.Expr) any {
	switch key := key.(type) {
	case *syntax.Name:
		return key.Var
	case *syntax.String:
		return key.Value
	case *syntax.Index:
		if n, ok := key.Key.(*syntax.Number); ok {
			return n.Value
		}
	}
	return key
}

// anything stands for an argument that the source does not tell.
const anything = "\x00"

// words returns the arguments of redis.call as far as the source tells them.
func words(args []syntax.Expr) [][]byte {
	list := make([][]byte, len(args))
	for i, a := range args {
		switch e := syntax.Follow(a).(type) {
		case *syntax.String:
			list[i] = []byte(e.Value)
		case *syntax.Number:
			list[i] = strconv.AppendFloat(nil, e.Value, 'f', -1, 64)
		default:
			list[i] = []byte(anything)
		}
	}
	return list
}

// find returns the command that a call runs. done says that there is no more to check.
func (u *unit) find(call *syntax.Call, name string, args [][]byte) (spec *command.Spec, done bool) {
	spec = u.commands.Lookup([]byte(name))
	if spec == nil {
		var names []string
		for _, s := range u.commands.All() {
			if s.Parent() == nil {
				names = append(names, strings.ToUpper(s.Name))
			}
		}
		rule, hint := "command", similar(strings.ToUpper(name), names)
		if r := u.onEvald; hint == "" && (r.doubtful[call.Pos()] || r.caught[call.Pos()] || strings.HasSuffix(path(call.Func), ".pcall")) {
			rule = guarded // it may be a test for another server's command
		}
		u.report(call.Args[0].Pos(), rule, "there is no command "+name+hint, "command")
		return nil, true
	}
	if len(spec.Sub) == 0 || len(args) < 2 {
		return spec, len(spec.Sub) > 0
	}
	if string(args[1]) == anything {
		return nil, true
	}
	sub := spec.Lookup(args[1])
	if sub == nil {
		u.report(call.Args[1].Pos(), "command", fmt.Sprintf("there is no command %s %s", strings.ToUpper(name), args[1]))
	}
	return sub, sub == nil
}

// since reports commands that Redis 7.0 does not have.
func (u *unit) since(call *syntax.Call, spec *command.Spec, shown string) {
	var major, minor int
	if n, _ := fmt.Sscanf(spec.Since, "%d.%d", &major, &minor); n < 2 {
		u.extension(call.Args[0].Pos(), "Redis has no "+shown)
	} else if major > 7 || major == 7 && minor > 0 {
		u.extension(call.Args[0].Pos(), fmt.Sprintf("%s needs Redis %d.%d", shown, major, minor))
	}
}

// reportedPrefix marks, in unit.named, the identity of an argument that keyPrefix has reported.
type reportedPrefix string

// keyPrefix reports a key such as ARGV[1] .. id, once for each prefix.
func (u *unit) keyPrefix(key syntax.Expr, where string) {
	for e := key; ; {
		b, ok := syntax.Follow(e).(*syntax.Binary)
		if !ok || b.Op != ".." {
			return
		}
		e = syntax.Follow(b.X)
		if index, ok := e.(*syntax.Index); ok && u.origin(index) == argument && !u.named[reportedPrefix(identity(e))] {
			u.named[reportedPrefix(identity(e))] = true
			u.report(key.Pos(), "key-prefix", "this key is built from an argument, so it is not among "+where+
				": with shards, the prefix needs the hash tag of a declared key", "keys")
		}
	}
}

// keys checks that the keys of a command come from the caller. Only the first n arguments stand in the source.
func (u *unit) keys(call *syntax.Call, spec *command.Spec, args [][]byte, n int) {
	refs, ok := spec.KeyRefs(nil, args)
	if !ok {
		return
	}
	for _, ref := range refs {
		if ref.Use&command.NotKey != 0 || ref.Arg >= n {
			continue
		}
		key := call.Args[ref.Arg]
		where := "KEYS"
		if u.kind == Library {
			where = "the function's keys"
		}
		rule, how := "keys", ""
		switch u.origin(key) {
		case constant:
			how = "this key is not among %s: let the caller pass it"
		case argument:
			how = "this key is built from an argument: let the caller pass it among %s"
			if u.asOwner[call] { // the caller can name any key of the owner
				rule = "owner-keys"
			}
		case unknown:
			if !u.uncalled[call] {
				u.keyPrefix(key, where)
			}
		}
		if written := [2]any{rule, u.written(key)}; how != "" && !u.named[written] && !u.uncalled[call] {
			u.named[written] = true // once for each key
			u.report(key.Pos(), rule, fmt.Sprintf(how, where), "keys")
		}
	}
}

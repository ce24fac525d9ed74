package check

// This file checks the use of JSON documents: the table redis.json, and literal paths and values.

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/scripting/lua/syntax"
)

const (
	jsonTable   = "redis.json"
	innerTables = "redis.json redis.int64 redis.date redis.crypto redis.base64 redis.lua"
)

// innerPath returns the name of a field of a table inside redis, such as redis.json.get, or "".
func innerPath(e syntax.Expr) string {
	if index, ok := syntax.Follow(e).(*syntax.Index); ok {
		key, isText := index.Key.(*syntax.String)
		if table := path(index.X); isText && slices.Contains(strings.Fields(innerTables), table) {
			return table + "." + key.Value
		}
	}
	return ""
}

// jsonCommand returns the command behind a call of a function of redis.json, or nil.
func (u *unit) jsonCommand(call *syntax.Call) *command.Spec {
	name := innerPath(call.Func)
	if !u.fields[name] || !strings.HasPrefix(name, jsonTable) || u.kind == Test {
		return nil
	}
	return u.commands.Lookup([]byte(strings.NewReplacer("redis.", "", "query", "get").Replace(name)))
}

// jsonCall checks such a call as if it named its command.
func (u *unit) jsonCall(call *syntax.Call, noWrites bool) {
	spec := u.jsonCommand(call)
	if spec == nil {
		return
	}
	if noWrites && spec.Flags&command.Write != 0 {
		u.report(call.Pos(), "command", innerPath(call.Func)+" writes, and the function has the flag no-writes")
	}
	named := *call
	named.Args = append([]syntax.Expr{call.Func}, call.Args...)
	if n, _ := given(named.Args); n >= max(spec.Arity, -spec.Arity) {
		u.keys(&named, spec, words(named.Args[:n]), n)
		u.jsonLiterals(spec, named.Args[:min(n, 3)])
	}
}

// jsonLiterals checks a command that begins with "key path" or "key path value".
func (u *unit) jsonLiterals(spec *command.Spec, args []syntax.Expr) {
	if spec.Module != jsondoc.ModuleName || spec.Parent() != nil || spec.Name == "json.mget" ||
		spec.Name == "json.strappend" && len(args) == 3 {
		return
	}
	for i := 2; i < min(len(args), 4); i++ {
		var err error
		switch literal, ok := syntax.Follow(args[i]).(*syntax.String); {
		case ok && i == 2:
			_, err = jsondoc.Compile(literal.Value)
		case ok && strings.HasPrefix(spec.Syntax, "key path value"):
			_, err = jsondoc.Parse([]byte(literal.Value))
		}
		if err != nil {
			u.report(args[i].Pos(), "command", strings.TrimPrefix(err.Error(), "ERR "))
		}
	}
}

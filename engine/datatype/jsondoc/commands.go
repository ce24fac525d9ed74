package jsondoc

// The declarations of the JSON.* commands.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// ModuleName is the name by which clients look for RedisJSON.
const ModuleName = "ReJSON"

// Module returns the module. Its commands share buffers, so they belong to one command loop.
func Module() command.Module { return ReplicatedModule(func() bool { return false }) }

// ReplicatedModule is Module for a server that may feed Redis-protocol replicas.
func ReplicatedModule(hasReplicas func() bool) command.Module {
	return command.Module{Name: ModuleName, Version: 20809, Commands: commands(&callPool{hasReplicas: hasReplicas}),
		Codecs: engine.ModuleCodecs{TypeName: {Save: save, Load: load}}, Replaces: []string{"rejson", "redisjson", "libjson"}}
}

func commands(pool *callPool) []command.Spec {
	const (
		read, shrink, grow = command.ReadOnly, command.Write, command.Grows
		perMatch           = "O(log N) for each match of the path, plus the size of the values read or written"
	)
	spec := func(name string, arity int, flags command.Flags, do func(*call) error, syntax, summary string) command.Spec {
		use := command.RW | command.Access | command.Update
		if flags == read {
			use = command.RO | command.Access
		}
		return command.Spec{Name: name, Arity: arity, Flags: flags | command.Internal, Keys: command.FirstArg(use),
			Since: "8.0.0", Categories: "json", Syntax: syntax, Summary: summary, Complexity: perMatch, Do: pool.handler(do)}
	}
	keys := func(s command.Spec, keys ...command.KeySpec) command.Spec {
		s.Keys = keys
		return s
	}
	debug := keys(spec("json.debug", -2, 0, nil, "", "A container for JSON debugging commands."))
	debug.Do, debug.Sub = nil, []command.Spec{
		keys(spec("memory", -3, read, (*call).memory, "key [path]", "Returns the size of JSON values in bytes."),
			command.At(2, command.RO|command.Access)),
		keys(spec("help", 2, 0, (*call).help, "", "Lists the subcommands.")),
	}
	return []command.Spec{
		spec("json.get", -2, read, (*call).get, "key [INDENT indent] [NEWLINE newline] [SPACE space] [path [path ...]]",
			"Returns the values at one or more paths as JSON text."),
		keys(spec("json.mget", -3, read, (*call).mget, "key [key ...] path", "Returns the values at a path in several keys."),
			command.From(1, -2, 1, command.RO|command.Access)),
		spec("json.type", -2, read, (*call).typeOf, "key [path]", "Returns the types of JSON values."),
		spec("json.resp", -2, read, (*call).resp, "key [path]", "Returns JSON values as nested replies."),
		spec("json.strlen", -2, read, length(String), "key [path]", "Returns the lengths of JSON strings in bytes."),
		spec("json.arrlen", -2, read, length(Array), "key [path]", "Returns the lengths of JSON arrays."),
		spec("json.objlen", -2, read, length(Object), "key [path]", "Returns the numbers of members of JSON objects."),
		spec("json.objkeys", -2, read, (*call).objKeys, "key [path]", "Returns the member names of JSON objects."),
		spec("json.arrindex", -4, read, (*call).arrIndex, "key path value [start [stop]]",
			"Returns the first index of a value in JSON arrays."),
		debug,

		spec("json.set", -4, grow, (*call).set, "key path value [NX | XX]", "Sets the JSON values at a path."),
		keys(spec("json.mset", -4, grow, (*call).mset, "key path value [key path value ...]",
			"Sets JSON values in several keys atomically."), command.From(1, -1, 3, command.RW|command.Access|command.Update)),
		spec("json.merge", 4, grow, (*call).mergePatch, "key path value", "Applies a merge patch to the values at a path."),
		spec("json.del", -2, shrink, (*call).del, "key [path]", "Deletes JSON values."),
		spec("json.forget", -2, shrink, (*call).del, "key [path]", "Deletes JSON values, like JSON.DEL."),
		spec("json.clear", -2, shrink, (*call).clear, "key [path]", "Empties JSON arrays and objects, and sets numbers to 0."),
		spec("json.toggle", -2, shrink, (*call).toggle, "key [path]", "Negates JSON booleans."),
		spec("json.numincrby", 4, grow, arithmetic('+'), "key path value", "Adds to JSON numbers."),
		spec("json.nummultby", 4, grow, arithmetic('*'), "key path value", "Multiplies JSON numbers."),
		spec("json.numpowby", 4, grow, arithmetic('^'), "key path value", "Raises JSON numbers to a power."),
		spec("json.strappend", -3, grow, (*call).strAppend, "key [path] value", "Appends to JSON strings."),
		spec("json.arrappend", -4, grow, (*call).arrAppend, "key path value [value ...]", "Appends to JSON arrays."),
		spec("json.arrinsert", -5, grow, (*call).arrInsert, "key path index value [value ...]",
			"Inserts values into JSON arrays before an index."),
		spec("json.arrpop", -2, shrink, (*call).arrPop, "key [path [index]]", "Removes and returns an element of JSON arrays."),
		spec("json.arrtrim", 5, shrink, (*call).arrTrim, "key path start stop", "Trims JSON arrays to a range."),
	}
}

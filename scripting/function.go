package scripting

// FCALL and FUNCTION.

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

func (r *Runtime) functionCommands() []command.Spec {
	const run = command.NoScript | command.SkipMonitor | command.NoMandatoryKeys | command.Stale
	all := []string{"request_policy:all_shards", "response_policy:all_succeeded"}
	return []command.Spec{
		{Name: "fcall", Arity: -3, CallsFunction: true, Since: "7.0.0", Do: func(c *command.Ctx) error { return r.fcall(c, false) },
			Flags: run | command.MayReplicate, Keys: anyKeys(command.RW | command.Access | command.Update),
			FlagsOf: r.functionFlags, After: r.account,
			Syntax:     "function numkeys [key [key ...]] [arg [arg ...]]",
			Summary:    "Invokes a function.",
			Complexity: "Depends on the function that is executed."},
		{Name: "fcall_ro", Arity: -3, CallsFunction: true, Since: "7.0.0", Do: func(c *command.Ctx) error { return r.fcall(c, true) },
			Flags: run | command.ReadOnly, Keys: anyKeys(command.RO | command.Access),
			FlagsOf: r.functionFlags, After: r.account,
			Syntax:     "function numkeys [key [key ...]] [arg [arg ...]]",
			Summary:    "Invokes a read-only function.",
			Complexity: "Depends on the function that is executed."},
		{Name: "function", Arity: -2, Since: "7.0.0",
			Summary:    "A container for function commands.",
			Complexity: "Depends on subcommand.",
			Sub: []command.Spec{
				{Name: "delete", Arity: 3, Since: "7.0.0", Do: r.loader.functionDelete, Placement: command.OnCatalog,
					Flags:      command.NoScript | command.Write,
					Syntax:     "library-name",
					Summary:    "Deletes a library and its functions.",
					Complexity: "O(1)",
					Tips:       all},
				{Name: "dump", Arity: 2, Since: "7.0.0", Do: r.loader.functionDump,
					Flags:      command.NoScript,
					Summary:    "Dumps all libraries into a serialized binary payload.",
					Complexity: "O(N) where N is the number of functions"},
				{Name: "flush", Arity: -2, Since: "7.0.0", Do: r.loader.functionFlush, Placement: command.OnCatalog,
					Flags:      command.NoScript | command.Write,
					Syntax:     "[ASYNC | SYNC]",
					Summary:    "Deletes all libraries and functions.",
					Complexity: "O(N) where N is the number of functions deleted",
					Tips:       all},
				{Name: "help", Arity: 2, Since: "7.0.0", Do: functionHelp,
					Flags:      command.Loading | command.Stale,
					Summary:    "Returns helpful text about the different subcommands.",
					Complexity: "O(1)"},
				{Name: "kill", Arity: -2, Since: "7.0.0", Do: r.functionKill,
					Flags:      command.NoScript | command.AllowBusy | command.Diagnostic,
					Syntax:     "[FORCE] [ID run-id]",
					Summary:    "Terminates a function during execution.",
					Complexity: "O(1)",
					Tips:       []string{"request_policy:all_shards", "response_policy:one_succeeded"}},
				{Name: "list", Arity: -2, Since: "7.0.0", Do: r.loader.functionList,
					Flags:      command.NoScript,
					Syntax:     "[LIBRARYNAME library-name-pattern] [WITHCODE] [ALL|LOADED]",
					Summary:    "Returns information about all libraries.",
					Complexity: "O(N) where N is the number of functions",
					Tips:       []string{"nondeterministic_output_order"}},
				{Name: "load", Arity: -3, Since: "7.0.0", Do: r.loader.functionLoad, Placement: command.OnCatalog,
					Flags:      command.NoScript | command.Write | command.DenyOOM,
					Syntax:     "[REPLACE] [IFEQ current-code] function-code",
					Summary:    "Creates a library.",
					Complexity: "O(1) (considering compilation time is redundant)",
					Tips:       all},
				{Name: "restore", Arity: -3, Since: "7.0.0", Do: r.loader.functionRestore, Placement: command.OnCatalog,
					Flags:      command.NoScript | command.Write | command.DenyOOM,
					Syntax:     "serialized-value [FLUSH | APPEND | REPLACE]",
					Summary:    "Restores all libraries from a payload.",
					Complexity: "O(N) where N is the number of functions on the payload",
					Tips:       all},
				{Name: "rollback", Arity: -3, Since: "extension", Do: r.loader.functionRollback, Placement: command.OnCatalog,
					Flags:      command.NoScript | command.Write, // also when the new version has filled the memory
					Syntax:     "library-name [version [IFEQ current-code]]",
					Summary:    "Makes an earlier version of a library current.",
					Complexity: "O(1) (considering compilation time is redundant)",
					Tips:       all},
				{Name: "versions", Arity: -3, Since: "extension", Do: r.loader.functionVersions,
					Flags:      command.NoScript,
					Syntax:     "library-name [WITHCODE]",
					Summary:    "Lists a library's retained versions with per-function statistics.",
					Complexity: "O(N) where N is the number of functions in these versions"},
				{Name: "stats", Arity: 2, Since: "7.0.0", Do: r.functionStats,
					Flags:      command.NoScript | command.AllowBusy | command.Diagnostic,
					Summary:    "Returns information about a function during execution.",
					Complexity: "O(1)",
					Tips: []string{"nondeterministic_output", "request_policy:all_shards",
						"response_policy:special"}},
			}},
	}
}

// fcall runs a function. FCALL function numkeys [key ...] [arg ...]
func (r *Runtime) fcall(c *command.Ctx, readOnly bool) error {
	if r.run.active {
		return r.callFunction(c, readOnly)
	}
	if r.Debugging(c.Client.ID()) {
		return r.debug.fcall(c, readOnly)
	}
	return r.runFunction(c, readOnly)
}

// openCalled returns the function that a call names, ready to run, and the number of its keys.
func (r *Runtime) openCalled(c *command.Ctx, readOnly bool) (f *function, keys int64, err error) {
	f = r.loader.function(c.Args[1])
	if f == nil {
		return nil, 0, command.ErrNoFunction
	}
	n, ok := command.ParseInt(c.Args[2])
	switch {
	case !ok:
		return nil, 0, command.Error("ERR Bad number of keys provided")
	case n > int64(len(c.Args)-3):
		return nil, 0, errNumkeysRange
	case n < 0:
		return nil, 0, errNumkeysNegative
	}
	if err := r.admit(c, f.flags, readOnly); err != nil {
		return nil, 0, err
	}
	if f.callback.IsNil() && !r.run.active {
		err = r.loader.openFunction(f)
	}
	return f, n, err
}

// runFunction is FCALL, with or without the debugger.
func (r *Runtime) runFunction(c *command.Ctx, readOnly bool) error {
	return r.runWithin(c, readOnly, 0)
}

// CallWithin is FCALL_RO with a further limit on its CPU time, in ms.
func (r *Runtime) CallWithin(c *command.Ctx, maxRuntime int64) error {
	return r.runWithin(c, true, maxRuntime)
}

func (r *Runtime) runWithin(c *command.Ctx, readOnly bool, maxRuntime int64) error {
	f, n, err := r.openCalled(c, readOnly)
	if err != nil {
		return err
	}
	owner, err := r.authorize(c, f, n)
	if err != nil {
		return err
	}
	r.begin(c, f.name, scriptLimits{flags: f.flags, maxRuntime: maxRuntime}, readOnly, f.stats, f.profile)
	r.runAs(owner, f)
	r.run.function = true
	r.hook(f.lib.proto)
	return r.runCallback(f, c.Args[3:3+n], c.Args[3+n:])
}

// function finds a function by its name in any case. It does not allocate for names of usual length.
func (ld *loader) function(name []byte) *function {
	var buf [64]byte
	low := name
	if slices.ContainsFunc(name, isUpper) {
		low = append(buf[:0], name...)
		for i, b := range low {
			if isUpper(b) {
				low[i] += 'a' - 'A'
			}
		}
	}
	if f := ld.libs.functions[string(low)]; f != nil {
		return f
	}
	return ld.bundle().functions[string(low)]
}

func isUpper(b byte) bool { return 'A' <= b && b <= 'Z' }

// functionLoad loads a library. FUNCTION LOAD [REPLACE] [IFEQ current-code] code
func (ld *loader) functionLoad(c *command.Ctx) error {
	replace, condition := false, 0
	for i := 2; i < len(c.Args)-1; i++ {
		switch {
		case c.Is(i, "replace"):
			replace = true
		case c.Is(i, "ifeq") && i+2 < len(c.Args):
			i++
			condition = i
		default:
			return command.Error("ERR Unknown option given: " + string(c.Args[i]))
		}
	}
	var names []string
	sources := []string{string(c.Args[len(c.Args)-1])}
	err := ld.editWith(ld.compileAhead(sources, replace), func() (_ []string, err error) {
		if condition > 0 {
			if err := ld.libs.expect(c.Args[condition], sources[0]); err != nil {
				return nil, err
			}
		}
		if names, err = ld.addReceived(sources, replace); err == nil {
			ld.libs.journal.loaded = names[:1]
		}
		return names, err
	})
	if err != nil {
		return err
	}
	ld.tellLoaded(names[0], ld.libs.byName[names[0]].source)
	c.Reply.BulkString(names[0])
	return nil
}

func (ld *loader) functionDelete(c *command.Ctx) error {
	name := string(c.Args[2])
	if ld.libs.byName[name] == nil {
		if !ld.host.distributed() {
			return errNoLibrary
		}
		c.Reply.Status("OK")
		return nil
	}
	if by := ld.libs.dependents(name); len(by) > 0 {
		return errNeeded(name, by)
	}
	if ld.file(name) == nil || !c.KS.Replaying { // a primary's command does not concern this node's file
		if err := ld.deleteLibrary(name); err != nil {
			return err
		}
	}
	c.Reply.Status("OK")
	return nil
}

func (ld *loader) deleteLibrary(name string) error {
	return ld.editDurably(func() ([]string, error) {
		ld.libs.remove(name)
		return []string{name}, nil
	})
}

func (ld *loader) functionFlush(c *command.Ctx) error {
	if len(c.Args) > 3 {
		return badSubcommand(c)
	}
	if len(c.Args) == 3 && !c.Is(2, "sync") && !c.Is(2, "async") {
		return command.Error("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	}
	err := ld.editDurably(func() ([]string, error) {
		ld.forgetVersions()
		return ld.libs.removeAll(ld.ownLibraries()), nil
	})
	if err != nil {
		return err
	}
	c.Reply.Status("OK")
	return nil
}

func badSubcommand(c *command.Ctx) error {
	return command.Error("ERR unknown subcommand or wrong number of arguments for '" + string(c.Args[1]) +
		"'. Try FUNCTION HELP.")
}

// functionList describes libraries. FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE] [ALL|LOADED]
//
// ALL, an extension, adds the bundled libraries and those of loadmodule, and fields that clients of Redis do not know. LOADED is
// ALL without the bundled libraries.
func (ld *loader) functionList(c *command.Ctx) error {
	var pattern []byte
	withCode, all, bundled := false, false, false
	for i := 2; i < len(c.Args); i++ {
		switch {
		case !withCode && c.Is(i, "withcode"):
			withCode = true
		case !all && (c.Is(i, "all") || c.Is(i, "loaded")):
			all, bundled = true, c.Is(i, "all")
		case pattern == nil && c.Is(i, "libraryname"):
			if i+1 >= len(c.Args) {
				return command.Error("ERR library name argument was not given")
			}
			i++
			pattern = c.Args[i]
		default:
			return command.Error("ERR Unknown argument " + string(c.Args[i]))
		}
	}
	list := ld.libs.deployed()
	if all {
		list = ld.libs.all()
	}
	if bundled {
		list = append(list, ld.bundle().libraries...)
	}
	if pattern != nil {
		list = slices.DeleteFunc(list, func(l *library) bool { return !glob.MatchFold(pattern, []byte(l.name)) })
	}
	for _, lib := range list {
		if lib.proto == nil && lib.failed == nil {
			if err := ld.openLibrary(lib, nil); err != nil {
				return err
			}
		}
	}
	c.Reply.Array(len(list))
	for _, lib := range list {
		c.KS.YieldPoint(describedEffort)
		fields := 3
		if withCode {
			fields++
		}
		var asOwner []string
		if all {
			fields, asOwner = fields+5, lib.ownerFunctions()
			if asOwner == nil && lib.module.Wakes() {
				asOwner = []string{}
			}
			if asOwner != nil {
				fields += 2
			}
		}
		c.Reply.Map(fields)
		replyLibrary(c.Reply, lib, withCode)
		if all {
			ld.replyParts(c.Reply, lib)
		}
		if asOwner != nil {
			ld.replyOwner(c.Reply, lib.name, asOwner)
		}
	}
	return nil
}

// replyParts replies where a library comes from, and what it has besides functions.
func (ld *loader) replyParts(out command.Reply, lib *library) {
	var commands, exports []string
	for _, cmd := range lib.commands {
		commands = append(commands, cmd.name)
	}
	if lib.exports.IsTable() {
		luaarg.Each(lib.exports.Table(), func(k, _ lua.Value) { exports = append(exports, luaarg.PlainText(k)) })
		slices.Sort(exports)
	}
	v := ld.libs.version(lib.name)
	out.BulkString("version") // 0: it comes with the server
	if v == nil || ld.libs.byName[lib.name] != lib {
		out.Int(0)
	} else {
		out.Int(int64(v.number))
	}
	out.BulkString("bundled")
	out.Bool(ld.libs.byName[lib.name] != lib)
	for _, part := range []struct {
		name  string
		items []string
	}{{"commands", commands}, {"exports", exports}, {"requires", lib.needs}} {
		out.BulkString(part.name)
		out.Array(len(part.items))
		for _, item := range part.items {
			out.BulkString(item)
		}
	}
}

func replyLibrary(out command.Reply, lib *library, withCode bool) {
	out.BulkString("library_name")
	out.BulkString(lib.name)
	out.BulkString("engine")
	if lib.failed == nil {
		out.BulkString("LUA")
	} else { // not a field of its own: clients refuse unknown fields
		out.BulkString("LUA (set aside: " + strings.TrimPrefix(lib.failed.Error(), "ERR ") + ")")
	}
	out.BulkString("functions")
	out.Array(len(lib.functions))
	for _, f := range lib.functions {
		out.Map(3)
		out.BulkString("name")
		out.BulkString(f.name)
		out.BulkString("description")
		if f.description == "" {
			out.Nil()
		} else {
			out.BulkString(f.description)
		}
		out.BulkString("flags")
		out.Set(len(f.flagNames))
		for _, flag := range f.flagNames {
			out.Status(flag)
		}
	}
	if withCode {
		out.BulkString("library_code")
		out.BulkString(lib.text())
	}
}

// functionStats replies what function is running, and the number of libraries and functions.
func (r *Runtime) functionStats(c *command.Ctx) error {
	u := r.longest()
	if u.active && !u.function {
		return errBusyScript
	}
	c.Reply.Map(2)
	c.Reply.BulkString("running_script")
	if !u.active {
		c.Reply.Nil()
	} else {
		c.Reply.Map(3)
		c.Reply.BulkString("name")
		c.Reply.BulkString(u.name)
		c.Reply.BulkString("command")
		c.Reply.Array(len(u.args))
		sees := r.seesDataOf(c)(r.sender(u))
		for i, a := range u.args {
			if i > 0 && !sees {
				a = []byte(redacted)
			}
			c.Reply.Bulk(a)
		}
		c.Reply.BulkString("duration_ms")
		c.Reply.Int((r.opt.Env.Nanotime() - u.started) / 1e6)
	}
	c.Reply.BulkString("engines")
	c.Reply.Map(1)
	c.Reply.BulkString("LUA")
	c.Reply.Map(2)
	libraries, functions := r.libs.countDeployed()
	c.Reply.BulkString("libraries_count")
	c.Reply.Int(int64(libraries))
	c.Reply.BulkString("functions_count")
	c.Reply.Int(int64(functions))
	return nil
}

func (r *Runtime) functionKill(c *command.Ctx) error { return r.killRunning(c, true) }

func functionHelp(c *command.Ctx) error {
	lines := strings.Split(strings.TrimSpace(functionHelpText), "\n")
	c.Reply.Array(len(lines))
	for _, l := range lines {
		c.Reply.Status(l)
	}
	return nil
}

// functionHelpText is Redis 7's, which names its arguments in capitals.
const functionHelpText = `
FUNCTION <subcommand> [<arg> [value] [opt] ...]. Subcommands are:
LOAD [REPLACE] <FUNCTION CODE>
    Create a new library with the given library name and code.
DELETE <LIBRARY NAME>
    Delete the given library.
LIST [LIBRARYNAME PATTERN] [WITHCODE]
    Return general information on all the libraries:
    * Library name
    * The engine used to run the Library
    * Library description
    * Functions list
    * Library code (if WITHCODE is given)
    It also possible to get only function that matches a pattern using LIBRARYNAME argument.
STATS
    Return information about the current function running:
    * Function name
    * Command used to run the function
    * Duration in MS that the function is running
    If no function is running, return nil
    In addition, returns a list of available engines.
KILL
    Kill the current running function.
FLUSH [ASYNC|SYNC]
    Delete all the libraries.
    When called without the optional mode argument, the behavior is determined by the
    lazyfree-lazy-user-flush configuration directive. Valid modes are:
    * ASYNC: Asynchronously flush the libraries.
    * SYNC: Synchronously flush the libraries.
DUMP
    Return a serialized payload representing the current libraries, can be restored using FUNCTION RESTORE command
RESTORE <PAYLOAD> [FLUSH|APPEND|REPLACE]
    Restore the libraries represented by the given payload, it is possible to give a restore policy to
    control how to handle existing libraries (default APPEND):
    * FLUSH: delete all existing libraries.
    * APPEND: appends the restored libraries to the existing libraries. On collision, abort.
    * REPLACE: appends the restored libraries to the existing libraries, On collision, replace the old
      libraries with the new libraries (notice that even on this option there is a chance of failure
      in case of functions name collision with another library).
evald extensions:
KILL FORCE
    Kill the current running function even if it has written, and undo its writes.
LIST ALL
    Also list the bundled libraries, and what each library has besides functions:
    its version, commands, exports, and the libraries that it requires.
LIST LOADED
    Like LIST ALL, without the bundled libraries.
LOAD [REPLACE] IFEQ <CURRENT CODE> <FUNCTION CODE>
    Load the library only if it has the current code, or is absent if that is empty.
ROLLBACK <LIBRARY NAME> [VERSION [IFEQ <CURRENT CODE>]]
    Roll back to an earlier version of the library: the one before the current one, or the given one.
    A deleted library is restored.
VERSIONS <LIBRARY NAME> [WITHCODE]
    Return the retained versions of the library, with per-function statistics.
HELP
    Prints this help.
`

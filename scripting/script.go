package scripting

// The command SCRIPT.

import "github.com/evald/evald/engine/command"

func (r *Runtime) scriptSubcommands() []command.Spec {
	return []command.Spec{
		{Name: "debug", Arity: 3, Since: "3.2.0", Do: r.debug.scriptDebug,
			Flags:      command.NoScript,
			Syntax:     "<YES | SYNC | NO>",
			Summary:    "Sets the debug mode of server-side Lua scripts.",
			Complexity: "O(1)"},
		{Name: "exists", Arity: -3, Since: "2.6.0", Do: r.scriptExists,
			Flags:   command.NoScript,
			Syntax:  "sha1 [sha1 ...]",
			Summary: "Determines whether server-side Lua scripts exist in the script cache.",
			Complexity: "O(N) with N being the number of scripts to check (so checking a single script is an " +
				"O(1) operation).",
			Tips: []string{"request_policy:all_shards", "response_policy:agg_logical_and"}},
		{Name: "flush", Arity: -2, Since: "2.6.0", Do: r.scriptFlush, Placement: command.OnCatalog, Replication: command.AlwaysAccepted,
			Flags:      command.NoScript | command.ClusterWide,
			Syntax:     "[ASYNC | SYNC]",
			Summary:    "Removes all server-side Lua scripts from the script cache.",
			Complexity: "O(N) with N being the number of scripts in cache",
			Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
		{Name: "help", Arity: 2, Since: "5.0.0", Do: scriptHelp,
			Flags:      command.Loading | command.Stale,
			Summary:    "Returns helpful text about the different subcommands.",
			Complexity: "O(1)"},
		{Name: "kill", Arity: -2, Since: "2.6.0", Do: r.scriptKill,
			Flags:      command.NoScript | command.AllowBusy | command.Diagnostic,
			Syntax:     "[FORCE] [ID run-id]",
			Summary:    "Terminates a server-side Lua script during execution.",
			Complexity: "O(1)",
			Tips:       []string{"request_policy:all_shards", "response_policy:one_succeeded"}},
		{Name: "load", Arity: 3, Since: "2.6.0", Do: r.scriptLoad, Placement: command.HereThenCatalog, Replication: command.AlwaysAccepted,
			Flags:      command.NoScript | command.Stale | command.ClusterWide,
			Syntax:     "script",
			Summary:    "Loads a server-side Lua script to the script cache.",
			Complexity: "O(N) with N being the length in bytes of the script body.",
			Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
		{Name: "coverage", Arity: -3, Since: "extension", Do: r.scriptCoverage,
			Flags:      command.NoScript,
			Syntax:     "<ON | STATEMENTS | OFF | REPORT | BRANCHES <source | OFF>>",
			Summary:    "Records or returns line or branch coverage for code loaded after it is enabled.",
			Complexity: "O(N) with N being the number of lines"},
		{Name: "deploy", Arity: -4, Since: "extension", Do: r.scriptDeploy, Placement: command.OnCatalog,
			Flags:      command.NoScript | command.NoMulti | command.ClusterWide,
			Syntax:     "name script [name script ...]",
			Summary:    "Loads scripts atomically and names them. evald deploy sends it.",
			Complexity: "O(N) with N being the length in bytes of the scripts."},
		{Name: "explain", Arity: -4, Since: "extension", Do: r.scriptExplain,
			Flags:      command.NoScript | command.Write,
			Syntax:     "<script | sha1 | function> numkeys [key [key ...]] [arg [arg ...]]",
			Summary:    "Dry-runs a script or function and returns its result and write commands.",
			Complexity: "Depends on the script that is executed."},
		{Name: "list", Arity: 2, Since: "extension", Do: r.scriptList,
			Flags:      command.NoScript,
			Summary:    "Lists the cached scripts.",
			Complexity: "O(N) with N being the number of cached scripts"},
		{Name: "profile", Arity: -4, Since: "extension", Do: r.scriptProfile,
			Flags:      command.NoScript,
			Syntax:     "<sha1 | function> <ON [IDLE seconds] | STATEMENTS | OFF | REPORT>",
			Summary:    "Enables or disables profiling of a script or function, or returns its line profile.",
			Complexity: "O(1)"},
		{Name: "stats", Arity: -2, Since: "extension", Do: r.scriptStats,
			Flags:      command.NoScript | command.Diagnostic,
			Syntax:     "[sha1 | function] [RESET | REPORT]",
			Summary:    "Returns counters and run times of a script or function, or of all.",
			Complexity: "O(N) with N being the number of scripts"},
		{Name: "show", Arity: 3, Since: "8.0.0", Do: r.scriptShow,
			Flags:      command.NoScript,
			Syntax:     "sha1",
			Summary:    "Show server-side Lua script in the script cache.",
			Complexity: "O(1)"},
	}
}

// scriptLoad compiles a script and keeps it, also over a restart.
func (r *Runtime) scriptLoad(c *command.Ctx) error {
	s, _, err := r.scriptOf(c.Args[2])
	if err != nil {
		return err
	}
	r.keepScript(s)
	r.useScript([]byte(s.sha))
	c.Reply.BulkString(s.sha)
	return nil
}

// keepScript stores a script, which is then never evicted.
func (r *Runtime) keepScript(s *script) {
	if known := r.scripts.bySHA[s.sha]; known == nil {
		r.touchScript(s.sha)
		r.scripts.add(s)
		r.covered.add(s)
		r.tellLoaded(s.sha, s.source)
	} else if r.scripts.pin(known) {
		r.touchScript(s.sha)
	}
}

func (vm *interpreter) tellLoaded(name, source string) {
	if vm.opt.Loaded != nil {
		vm.opt.Loaded(name, source)
	}
}

func (r *Runtime) scriptExists(c *command.Ctx) error {
	c.Reply.Array(len(c.Args) - 2)
	for _, sha := range c.Args[2:] {
		r.useScript(sha)
		if r.script(sha) != nil {
			c.Reply.Int(1)
		} else {
			c.Reply.Int(0)
		}
	}
	return nil
}

func (r *Runtime) scriptFlush(c *command.Ctx) error {
	if len(c.Args) > 3 || len(c.Args) == 3 && !c.Is(2, "sync") && !c.Is(2, "async") {
		return errFlushMode
	}
	r.useScripts()
	r.FlushScripts()
	if r.OnFlush != nil {
		r.OnFlush()
	}
	c.Reply.Status("OK")
	return nil
}

const errHiddenScript command.Error = "NOPERM Another user has sent this script with EVAL: showing it needs permission to read all keys"

func (r *Runtime) scriptShow(c *command.Ctx) error {
	r.useScripts()
	if s := r.scriptCalled(c.Args[2]); s != nil && !r.seesSource(c, s) {
		return errHiddenScript
	} else if s != nil {
		c.Reply.BulkString(s.source)
	} else if f := r.loader.measured(c.Args[2]); f != nil {
		c.Reply.BulkString(f.lib.source)
	} else if cmd := r.loader.customCommand(c.Args[2]); cmd != nil {
		c.Reply.BulkString(cmd.lib.source)
	} else {
		return command.ErrNoScript
	}
	return nil
}

// scriptKill stops the running script. SCRIPT KILL [FORCE] [ID run-id]
func (r *Runtime) scriptKill(c *command.Ctx) error { return r.killRunning(c, false) }

// killRunning is SCRIPT KILL or FUNCTION KILL. Its options are extensions. FORCE also stops a run that has written, and undoes it.
// ID stops only the run with that ActiveRun.ID, in place of the longest.
func (r *Runtime) killRunning(c *command.Ctx, function bool) error {
	force, next := len(c.Args) > 2 && c.Is(2, "force"), 2
	if force {
		next++
	}
	u := r.longest()
	if len(c.Args) == next+2 && c.Is(next, "id") {
		id, err := c.Int(next + 1)
		if err != nil {
			return err
		}
		if u = r.runByID(id); u == nil {
			return errRunEnded
		}
	} else if len(c.Args) > next {
		return command.WrongArity(c.Spec.FullName())
	}
	if err := u.kill(function, force); err != nil {
		return err
	}
	c.Reply.Status("OK")
	return nil
}

func scriptHelp(c *command.Ctx) error {
	command.Help(c, "SCRIPT",
		"DEBUG (YES|SYNC|NO)", "    Set the debug mode for subsequent scripts executed.",
		"EXISTS <sha1> [<sha1> ...]", "    Return information about the existence of the scripts in the script cache.",
		"FLUSH [ASYNC|SYNC]", "    Flush the Lua scripts cache. Very dangerous on replicas.",
		"    When called without the optional mode argument, the behavior is determined by the",
		"    lazyfree-lazy-user-flush configuration directive. Valid modes are:",
		"    * ASYNC: Asynchronously flush the scripts cache.", "    * SYNC: Synchronously flush the scripts cache.",
		"KILL", "    Kill the currently executing Lua script.",
		"LOAD <script>", "    Load a script into the scripts cache without executing it.",
		"evald extensions:",
		"COVERAGE (ON|STATEMENTS|OFF|REPORT)", "    Record or return line coverage for code loaded from now on.",
		"COVERAGE (BRANCHES <source>|BRANCHES OFF)", "    Record or return which branches of <source> run after its next load.",
		"DEPLOY <name> <script> [<name> <script> ...]", "    Load scripts and name them. The name then works in place of <sha1> below.",
		"ERRORS [<sha1>|<function>] [RESET|REPORT]", "    Return or clear the log of failed runs.",
		"EXPLAIN <script>|<sha1>|<function> <numkeys> [<key> ...] [<arg> ...]",
		"    Run it and roll back. Return its result and the write commands that it called.",
		"KILL FORCE", "    Kill the currently executing Lua script even if it has written, and undo its writes.",
		"LIST", "    List the cached scripts with their names and purposes.",
		"PROFILE <sha1>|<function> (ON [IDLE <seconds>]|STATEMENTS|OFF|REPORT)", "    Measure time and calls of each line, or return them.",
		"RECORD <sha1>|<function> (ON|OFF|STATUS)", "    Record the inputs of failed runs.",
		"RECORDING <id>", "    Return the recording of an entry of ERRORS, for evald replay.",
		"SHOW <sha1>", "    Return the source of a script.",
		"STATS [<sha1>|<function>] [RESET|REPORT]", "    Return or reset the statistics of one script or function, or of all.")
	return nil
}

package scripting

// EVAL, EVALSHA and their read-only forms.

import (
	"crypto/sha1"

	"github.com/evald/evald/engine/command"
)

// anyKeys declares the keys of a command that runs a script or function. Its argument numkeys is their
// number.
func anyKeys(use command.KeyUse) []command.KeySpec {
	worst := "RW and UPDATE"
	if use&command.RO != 0 {
		worst = "RO and ACCESS"
	}
	notes := "We cannot tell how the keys will be used so we assume the worst, " + worst
	return []command.KeySpec{command.Counted(2, use).Noted(notes)}
}

// Commands declares the scripting commands of this runtime.
func (r *Runtime) Commands() []command.Spec {
	if r == nil { // a table for looking commands up; its handlers are bound to fields of r
		r = &Runtime{}
	}
	const run = command.NoScript | command.SkipMonitor | command.NoMandatoryKeys | command.Stale
	const rw, ro = command.RW | command.Access | command.Update, command.RO | command.Access
	return command.Family(command.GroupScripting, []command.Spec{
		{Name: "eval", Arity: -3, Since: "2.6.0", Do: func(c *command.Ctx) error { return r.eval(c, false) },
			Flags: run | command.MayReplicate, Keys: anyKeys(rw),
			FlagsOf: r.evalFlags, After: r.account,
			Syntax:     "script numkeys [key [key ...]] [arg [arg ...]]",
			Summary:    "Executes a server-side Lua script.",
			Complexity: "Depends on the script that is executed."},
		{Name: "eval_ro", Arity: -3, Since: "7.0.0", Do: func(c *command.Ctx) error { return r.eval(c, true) },
			Flags: run | command.ReadOnly, Keys: anyKeys(ro),
			FlagsOf: r.evalFlags, After: r.account,
			Syntax:     "script numkeys [key [key ...]] [arg [arg ...]]",
			Summary:    "Executes a read-only server-side Lua script.",
			Complexity: "Depends on the script that is executed."},
		{Name: "evalsha", Arity: -3, Since: "2.6.0", Do: func(c *command.Ctx) error { return r.evalsha(c, false) },
			Flags: run | command.MayReplicate, Keys: []command.KeySpec{command.Counted(2, rw)},
			FlagsOf: r.shaFlags, After: r.account,
			Syntax:     "sha1 numkeys [key [key ...]] [arg [arg ...]]",
			Summary:    "Executes a server-side Lua script by SHA1 digest.",
			Complexity: "Depends on the script that is executed."},
		{Name: "evalsha_ro", Arity: -3, Since: "7.0.0", Do: func(c *command.Ctx) error { return r.evalsha(c, true) },
			Flags: run | command.ReadOnly, Keys: []command.KeySpec{command.Counted(2, ro)},
			FlagsOf: r.shaFlags, After: r.account,
			Syntax:     "sha1 numkeys [key [key ...]] [arg [arg ...]]",
			Summary:    "Executes a read-only server-side Lua script by SHA1 digest.",
			Complexity: "Depends on the script that is executed."},
		{Name: "script", Arity: -2, Since: "2.6.0",
			Summary:    "A container for Lua scripts management commands.",
			Complexity: "Depends on subcommand.",
			Sub:        append(r.scriptSubcommands(), r.errors.subcommands()...)},
	}, r.functionCommands())
}

// eval runs a script from its source. EVAL script numkeys [key ...] [arg ...]
func (r *Runtime) eval(c *command.Ctx, readOnly bool) error {
	if r.Debugging(c.Client.ID()) {
		return r.debug.eval(c, readOnly)
	}
	keys, err := numkeys(c)
	if err != nil {
		return err
	}
	s, cached, err := r.scriptOf(c.Args[1])
	if err != nil {
		return err
	}
	if !cached {
		s.sender = r.userOf(c)
		r.scripts.addEvictable(s, r.Limits.compileMemory())
		r.covered.add(s)
	}
	return r.runScript(c, s, keys, readOnly)
}

// evalsha runs a cached script. EVALSHA sha1 numkeys [key ...] [arg ...]
func (r *Runtime) evalsha(c *command.Ctx, readOnly bool) error {
	if r.Debugging(c.Client.ID()) {
		return errDebugSHA
	}
	if len(c.Args[1]) != 2*sha1.Size {
		return command.ErrNoScript
	}
	keys, err := numkeys(c)
	if err != nil {
		return err
	}
	r.useScript(c.Args[1])
	s := r.script(c.Args[1])
	if s == nil {
		return command.ErrNoScript
	}
	return r.runScript(c, s, keys, readOnly)
}

// numkeys returns the number of keys, argument 2.
func numkeys(c *command.Ctx) (int, error) {
	n, ok := command.ParseInt(c.Args[2])
	switch {
	case !ok:
		return 0, command.ErrNotInt
	case n > int64(len(c.Args)-3):
		return 0, errNumkeysRange
	case n < 0:
		return 0, errNumkeysNegative
	}
	return int(n), nil
}

// runScript runs a compiled script and writes its reply. n is the result of numkeys.
func (r *Runtime) runScript(c *command.Ctx, s *script, n int, readOnly bool) error {
	if err := r.admit(c, s.limits.flags, readOnly); err != nil {
		return err
	}
	if s.proto == nil {
		if err := r.openScript(s); err != nil {
			return err
		}
	}
	r.begin(c, s.sha, s.limits, readOnly, &s.stats, s.profile)
	r.reuseMemory()
	r.setArgGlobals(c, n)
	r.hook(s.proto)
	return r.finish(r.state.Run(s.proto, r.onResult))
}

// admit refuses to start a script or function whose declared flags do not fit the call or the state of the
// server. A script without a shebang declares nothing: it starts, and each of its calls is checked.
func (vm *interpreter) admit(c *command.Ctx, flags scriptFlags, readOnly bool) error {
	if flags&flagNoCluster != 0 && vm.opt.Env.Redirect != nil && !vm.opt.Env.Standalone {
		return errNoCluster
	}
	if readOnly && flags&(flagCompat|flagNoWrites) == 0 {
		return errReadOnlyFlags
	}
	return vm.opt.Env.CheckScript(flags.ofCall(c.Spec.Flags))
}

// runCallback runs a function of a library and writes its reply. begin has been called.
func (r *Runtime) runCallback(f *function, keys, args [][]byte) error {
	r.enterLibrary(f.lib)
	k, a := r.newArgs(keys, args)
	return r.finish(r.state.CallFunction(f.callback, r.onResult, k, a))
}

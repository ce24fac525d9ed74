package server

import (
	"context"
	_ "embed"
	"log/slog"
	"strings"
	"sync"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/server/internal/keycheck"
	"github.com/evald/evald/server/internal/scriptlint"
	"github.com/evald/evald/server/logs"
)

// openScripting creates the Lua runtime and connects it with the loop.
func (s *Server) openScripting() {
	lint := (&scriptlint.Linter{Log: s.opts.Log, Commands: Commands, Done: s.ending.done}).Check
	if s.opts.Guest || len(s.renames) > 0 { // renamed commands would seem not to exist
		lint = func(_, _ string) {}
	}
	confine := func(limit int64, first bool) func() { return s.delays.timeCollection(s.gc.Confine(limit, first)) }
	afford := func(bytes int64, again bool) (bool, func()) {
		ok, collect := s.gc.Afford(bytes, again)
		return ok, s.delays.timeCollection(collect)
	}
	s.scripts = scripting.New(scripting.Options{
		KS:            s.ks,
		Env:           &s.env,
		Version:       reportedVersion(s.config),
		Zones:         &s.zones.Active,
		Log:           s.logScript,
		Warn:          s.opts.Log.Warn,
		Failed:        s.opts.ScriptFailed,
		Caller:        s.describeCaller,
		KeyChecks:     keycheck.Read,
		Slow:          s.slow.traceRun,
		Ran:           s.scriptRan,
		Waiting:       s.othersWait,
		Beside:        s.nestedTurn,
		Compiling:     s.yieldInCompiler,
		Outranked:     s.outranked,
		WhileBusy:     s.whileBusy,
		Mark:          func() int { return s.pushes.list.len() },
		Unwind:        s.pushes.drop,
		CommandsAdded: s.allowAdded,
		Loaded:        lint,
		OnLap:         confine,
		Afford:        afford,
		Rest:          s.yieldCPU,
		DebugReady:    s.debugReady,
		OpenConsole:   s.openConsole,

		Triggers:       &s.triggers,
		CallbackBegins: s.callbacks.begins,
		CallbackEnded:  s.callbacks.ended,
		RunsAs:         s.callbacks.runsAs,

		WakeClient:        s.callbacks.wakeClient,
		UntrustedDeployer: s.callbacks.untrustedDeployer,
		MayAwait:          s.valueWaits.mayAwait,
		Now:               s.sharedTime.Load,

		CompileInBackground: s.compileInBackground,

		ReplicatesCommands: s.repl.NeedsCommands,
		DeclareParameters:  s.config.Declare,
		Parameter:          func(name string) string { return s.config.Expect(name).Value.String() },
		Fits:               s.memory.fits,
	})
	s.slow.ScriptName = s.scripts.ScriptName
	if !s.opts.Guest { // a test may never use it
		go sharedBundle()
	}
	s.scripts.SetBundle(sharedBundle)
}

// sharedBundle serves all servers of the process, which only read it.
var sharedBundle = sync.OnceValue(bundle)

// releasedScripts has a line with SHA1 and name for each bundled script of the releases since 0.7.0. Programs call these by EVALSHA
// without ever loading them.
//
//go:embed released_scripts.txt
var releasedScripts string

// bundle returns the pattern library. Each area of it is a function library. Each function is also a
// script, which clients call by its SHA1.
func bundle() scripting.Bundle {
	b, current := scripting.Bundle{Former: map[string]string{}}, map[string]string{}
	for _, lib := range scripts.Libraries() {
		version := scripting.BundledFunction{Name: lib.Name + "_version", Flags: []string{"no-writes"}}
		l := scripting.BundledLibrary{Source: lib.Exporting(), Functions: []scripting.BundledFunction{version}}
		for _, f := range lib.Functions {
			l.Functions = append(l.Functions, scripting.BundledFunction{Name: f.Name, Flags: f.Flags})
			b.Scripts = append(b.Scripts, f.Script)
			current[f.Name] = f.SHA1
		}
		b.Libraries = append(b.Libraries, l)
	}
	for line := range strings.Lines(releasedScripts) {
		sha, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		b.Former[sha] = current[name]
	}
	return b
}

// logScript writes a line of redis.log, whose levels have the numbers 0 to 3.
func (s *Server) logScript(level int, msg string) {
	r := &s.running
	if r.told.log++; r.told.log <= r.toldBefore.log {
		return
	}
	levels := [...]slog.Level{logs.Debug, logs.Verbose, logs.Notice, logs.Warning}
	s.opts.Log.Log(context.Background(), levels[level], "script: "+msg)
}

// whileBusy serves other clients while a long script runs. If the server is stopped meanwhile, the script
// is stopped too. The changes that this turn has not committed are then dropped: no client has seen them.
func (s *Server) whileBusy() { s.serveBusy(0) }

// serveBusy does the work of whileBusy. It waits up to wait ms for something to serve.
func (s *Server) serveBusy(wait int) {
	if err := s.pollBusy(s.scripts.BusyError(), wait); err != nil {
		s.ending.abandoned = true
		s.scripts.Stop()
	}
}

// applyScriptLimits puts the parameters of scripting into effect.
func (s *Server) applyScriptLimits() error {
	l, c := &s.scripts.Limits, s.config
	l.BusyAfter, l.MaxRuntime, l.MaxMemory = int64(c.BusyThreshold), int64(c.ScriptMaxRuntime), int64(c.ScriptMaxMemory)
	l.MaxSource, l.DebugWait = c.ScriptMaxSource, 1000*int64(c.ScriptDebugTimeout)
	l.Rollback, l.KeepAccidents = c.ScriptRollback == "yes", c.ScriptRollback == "no"
	l.Concurrent, l.Versions = c.ScriptConcurrency, c.FunctionVersions
	s.scripts.LimitState(l.MaxMemory, int64(c.MaxMemory))
	s.scripts.SetErrorLog(c.ScriptErrorsMaxLen, c.ScriptErrorsRedact)
	s.triggers.RedactErrors(c.ScriptErrorsRedact)
	if s.opts.SlowRun != nil {
		l.SlowAfter = max(1, int64(c.TraceSlowerThan)*1000)
	}
	return nil
}

func (s *Server) applyLuaCompile() error {
	modes := map[string]lua.Compile{"no": lua.CompileNothing, "libraries": lua.CompileLibraries, "all": lua.CompileEverything}
	mode := modes[s.config.LuaCompile]
	s.scripts.SetCompile(mode)
	if mode == lua.CompileNothing {
		return nil
	}
	if why := lua.CompilerObstacle(); why != "" {
		s.opts.Log.Warn("Lua loops are interpreted instead of compiled, so modules run slower", "reason", why)
	}
	return nil
}

// allowAdded applies the ACL rules of every user to the commands that a function library has added.
func (s *Server) allowAdded(specs []*command.Spec) { s.acl.Users.CommandsAdded(s.table, specs) }

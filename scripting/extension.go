package scripting

// Modules as extensions of a Runtime: their libraries, commands and types. scripting/internal/module has the API that their code uses.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/replyshape"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// modules has the modules of a Runtime. It belongs to the command loop.
type modules struct {
	*interpreter
	host   moduleHost
	loader *loader
	libs   *libraries
	api    *module.API

	bundled   map[string]*customCommand
	published []*library
	listed    []string // their entries in MODULE LIST
	counts    map[counterName]*int64

	// Made once, so that a call does not allocate.
	onResult           func(c *lua.Call)
	body, errorHandler lua.Value // the arguments of xpcall in a nested call

	compiles compileMode
}

// moduleHost is what a call of a module's command needs from the Runtime.
type moduleHost interface {
	runner
	recordEffect(spec *command.Spec, args [][]byte)
	settle(undo bool)
	deliver(c *lua.Call)
	invoke(c *lua.Call, form replyForm) lua.Value
	reply(out command.Reply, v lua.Value, depth int)
}

// publish makes MODULE LIST, the codecs and the parameters follow an edit of the libraries. bundle gives the
// libraries that RDB callbacks may require.
func (ms *modules) publish(bundle func() Bundle) {
	table := ms.opt.Env.Table
	libs := slices.SortedFunc(maps.Keys(ms.libs.modules), byLoadOrder)
	if slices.Equal(libs, ms.published) {
		return
	}
	for _, name := range ms.listed {
		table.RemoveModule(name)
	}
	ms.published, ms.listed = libs, nil
	ms.opt.KS.RetryWakes() // the edit may have repaired a callback
	ms.publishCounters()
	codecs, parameters := table.Codecs(), []command.ModuleParameter(nil)
	types, fixed := map[string]*module.Type{}, map[string]bool{}
	for _, lib := range libs {
		m := lib.module
		if !slices.ContainsFunc(table.Modules(), func(o command.Module) bool { return o.Name == m.Name }) {
			f := cmp.Or(ms.loader.file(lib.name), &ModuleFile{})
			table.AddModule(command.Module{Name: m.Name, Version: m.Version, Path: f.Path, Args: f.Args})
			ms.listed = append(ms.listed, m.Name)
		}
		for _, t := range m.Types {
			types[t.Name], fixed[t.Name] = t, lib.fromFile()
			delete(codecs, t.Name)
			has, copies := t.RDB()
			if !has {
				continue
			}
			if t.Codec.Load == nil {
				t.Codec = ms.newCodec(lib.name, t.Name, copies, ms.libs.sources(lib, map[string]string{}), bundle, ms.opt.Zones)
			}
			codecs[t.Name] = t.Codec
		}
		parameters = append(parameters, m.Parameters()...)
	}
	ms.opt.KS.Codecs = codecs
	ms.api.Layouts.Declare(types, fixed)
	if ms.opt.DeclareParameters != nil {
		ms.opt.DeclareParameters(parameters)
	}
}

// sources adds the source of lib and of the libraries that it requires to all, by name.
func (l *libraries) sources(lib *library, all map[string]string) map[string]string {
	all[lib.name] = lib.source
	for _, name := range lib.needs {
		if needed := l.byName[name]; needed != nil && all[name] == "" {
			l.sources(needed, all)
		}
	}
	return all
}

// TypeInfo describes a type that a loaded library declares.
type TypeInfo struct {
	Name, Library string
	Version       int
	// Unreadable is a higher version of which values may have been stored when this node deployed the library, or 0.
	Unreadable int
	// RDBVersion is the version that its RDB callbacks save, and RDBNewest the highest that they load. Both are -1 without callbacks.
	RDBVersion, RDBNewest int

	// The conversion of older values, which only the leader does.
	Conversion        string // "none", "running", "done" or "failed"
	Scanned           int    // values of the type
	Converted, Failed int
	Unfinished, Steps int // large values that need further steps; steps so far
	RowsLeft          int // rows of those values that lack the declared columns or indexes
	LastError         string
}

func (ms *modules) init(vm *interpreter, host moduleHost, ld *loader, errorHandler lua.Value) {
	*ms = modules{interpreter: vm, host: host, loader: ld, libs: ld.libs, onResult: ms.deliver,
		body:         vm.state.NewNative("command", ms.callFrame),
		errorHandler: errorHandler}
	u := &vm.run
	ms.api = module.New(apiHost{ms}, module.Run{Frames: &u.frames, Ctx: &u.ctx, Script: &u.script, MaxMemory: &u.maxMemory, Calls: &u.calls,
		Resumptions: &vm.resumptions}, vm.state, vm.opt.KS, vm.opt.Env)
	ms.api.Fits, ms.api.ReplicatesCommands = vm.opt.Fits, vm.opt.ReplicatesCommands
	vm.awaitKeys = ms.api.AwaitKeys
}

// register is redis.register_module.
func (ms *modules) register(c *lua.Call) int {
	lib := cmp.Or(ms.loading, &library{}) // Register refuses a call outside of a load
	m, api := ms.api.Register(c, lib.module != nil, lib.name, []lua.Function{
		{Name: "command", Fn: func(c *lua.Call) int { return ms.declareCommand(c, lib) }},
		{Name: "counter", Fn: func(c *lua.Call) int { return ms.declareCounter(c, lib) }},
		{Name: "forward", Fn: ms.forward},
		{Name: "db", Fn: ms.api.DB},
		{Name: "user", Fn: ms.api.User},
		{Name: "match", Fn: module.Match},
	})
	lib.module = m
	return c.Return1(api)
}

// readCommand reads the argument of module.command.
func readCommand(c *lua.Call, loading bool) (luaarg.Declaration, declaredCommand) {
	d := luaarg.Declare(c, loading, "module.command", c.Arg(1),
		"syntax", "options", "callback", "summary", "flags", "categories", "errors", "merge", "varies")
	cmd := declaredCommand{Syntax: d.Text("syntax"), Summary: d.Text("summary"), Flags: d.Names("flags"),
		Categories: d.Names("categories"), Varies: d.Text("varies"), Merges: !d.Get("merge", lua.KindFunction).IsNil()}
	if groups := d.Get("options", lua.KindTable).Table(); groups != nil {
		luaarg.Each(groups, func(_, _ lua.Value) {
			group := groups.GetInt(len(cmd.Options) + 1)
			d.Require(group.IsString(), "options must be a list of strings")
			cmd.Options = append(cmd.Options, group.Str())
		})
	}
	return d, cmd
}

// declareCommand is module.command.
func (ms *modules) declareCommand(c *lua.Call, lib *library) int {
	d, declared := readCommand(c, ms.loading == lib)
	cmd, err := ms.newCommand(lib, declared)
	if err != nil {
		d.Require(false, err.Error())
	}
	cmd.callback = d.Get("callback", lua.KindFunction)
	d.Require(!cmd.callback.IsNil(), "callback is required")
	cmd.declaredAt = c.LinesIn(lib.proto)
	if errors := d.Get("errors", lua.KindTable).Table(); errors != nil {
		cmd.signature.Errors = map[string]string{}
		luaarg.Each(errors, func(k, v lua.Value) {
			name := luaarg.PlainText(k)
			d.Require(v.IsString() && (name == "syntax" || name == "arity" || name == "*" || cmd.signature.Has(name)),
				"errors."+name+" must be a message for an argument, *, syntax or arity")
			cmd.signature.Errors[name] = oneLine(v.Str())
		})
	}
	if cmd.merge = d.Get("merge", lua.KindFunction); !cmd.merge.IsNil() {
		d.Require(len(cmd.spec.Keys) == 0 && cmd.flags&flagNoWrites != 0 && cmd.spec.Flags&command.Blocking == 0,
			"merge needs a command that has no keys, has the flag 'no-writes', and does not block")
		cmd.spec.Placement = command.OnAllShards
	}
	d.Require(lib.addCommand(cmd), cmd.name+" already exists in the library")
	return 0
}

// addCommand adds a module's command, and the container of a subcommand. It returns false if a name is taken.
func (lib *library) addCommand(cmd *customCommand) bool {
	if !lib.Claim(cmd.name) {
		return false
	}
	lib.commands = append(lib.commands, cmd)
	name, _, isSub := strings.Cut(cmd.name, "|")
	if !isSub {
		return true
	}
	if lib.Claim(name) {
		lib.commands = append(lib.commands, &customCommand{function: function{name: name, lib: lib}, spec: command.Spec{
			Name: name, Arity: -2, Group: command.GroupModule, Module: lib.module.Name, Since: "extension",
			Summary: "A container for commands of a module.", Categories: strings.ToLower(lib.module.Category), Sub: []command.Spec{}}})
	}
	i := slices.IndexFunc(lib.commands, func(c *customCommand) bool { return c.name == name && c.spec.Sub != nil })
	if i >= 0 {
		lib.commands[i].spec.Sub = append(lib.commands[i].spec.Sub, cmd.spec)
	}
	return i >= 0
}

// newCommand returns a command without its callback.
func (ms *modules) newCommand(lib *library, d declaredCommand) (*customCommand, error) {
	sig, err := signature.Parse(d.Syntax, d.Options...)
	if err != nil {
		return nil, command.Error("syntax: " + err.Error())
	}
	cmd := &customCommand{function: function{name: sig.Name, lib: lib, flags: flagRollback}, signature: sig}
	cmd.spec = sig.Spec(slices.Contains(d.Flags, "no-writes"))
	s := &cmd.spec
	for _, name := range d.Flags {
		switch {
		case name == "fast":
			s.Flags |= command.Fast
		case name == "verbatim":
			s.Replication = command.Verbatim
		case name == "blocking":
			s.Flags |= command.Blocking
		case name == "no-repeats":
			sig.NoRepeats = true
		case name == "fifo":
			cmd.fifo = true
		case flagNames[name] == 0:
			return nil, command.Error("unknown flag " + name)
		}
		cmd.flags |= flagNames[name]
	}
	if d.Varies != "" {
		if s.Tips, err = replyshape.Tips(d.Varies, s.Syntax); err != nil {
			return nil, command.Error("varies: " + err.Error())
		}
	}
	if cmd.fifo && s.Flags&command.Blocking == 0 {
		return nil, command.Error("the flag 'fifo' needs the flag 'blocking'")
	}
	if cmd.flags&flagNoWrites != 0 {
		if sig.HasType(signature.WriteKey) {
			return nil, command.Error("a command with the flag 'no-writes' cannot have a writekey")
		}
		s.Flags |= command.ReadOnly
	}
	s.Flags = cmd.flags.ofCall(s.Flags)
	s.Group, s.Module, s.Since = command.GroupModule, lib.module.Name, "extension"
	s.Summary = cmp.Or(d.Summary, "A command of a module.")
	s.Categories = strings.ToLower(strings.Join(append(d.Categories, lib.module.Category), " "))
	s.Do = ms.handler(cmd)
	s.After = ms.host.account
	return cmd, nil
}

func (lib *library) types() []*module.Type {
	if lib == nil || lib.module == nil {
		return nil
	}
	return lib.module.Types
}

// checkLayouts refuses the running edit of the libraries if it would misread stored values.
func (ms *modules) checkLayouts() error {
	var edits []module.Edit
	for _, name := range slices.Sorted(maps.Keys(ms.libs.journal.libraries)) {
		old, lib := ms.libs.journal.libraries[name], ms.libs.byName[name]
		edits = append(edits, module.Edit{Library: name, Before: old.types(), After: lib.types(), Deleted: lib == nil})
	}
	return ms.api.CheckLayouts(edits)
}

// Types returns the types of the loaded libraries.
func (r *Runtime) Types() (list []TypeInfo) {
	for _, lib := range r.modules.published {
		for _, t := range lib.types() {
			list = append(list, TypeInfo(r.modules.api.Info(t, lib.name)))
		}
	}
	slices.SortFunc(list, func(a, b TypeInfo) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

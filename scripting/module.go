package scripting

// Modules: what a library declares through redis.register_module while it is loaded. See docs/modules.md.

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/base/storeformat"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// modules implements the module API: declarations here, calls in module_call.go. It belongs to the command loop.
type modules struct {
	*interpreter
	host    moduleHost
	libs    *libraries
	handles handles
	layouts layoutSource

	bundled      map[string]*customCommand
	bundledTypes map[string]bool
	published    []*library
	listed       []string // their entries in MODULE LIST

	// Made once, so that a call does not allocate.
	onResult           func(c *lua.Call)
	body, errorHandler lua.Value // the arguments of xpcall in a nested call

	compiles compileMode
}

// moduleHost is what a call of a module's command needs from the Runtime.
type moduleHost interface {
	runner
	admit(c *command.Ctx, flags scriptFlags, readOnly bool) error
	openLibrary(lib *library, c *lua.Call) error
	runOnce()
	recordEffect(spec *command.Spec, args [][]byte)
	settle(undo bool)
	deliver(c *lua.Call)
	invoke(c *lua.Call, form replyForm) lua.Value
	reply(out command.Reply, v lua.Value, depth int)
}

func (ms *modules) init(vm *interpreter, host moduleHost, libs *libraries, errorHandler lua.Value) {
	*ms = modules{interpreter: vm, host: host, libs: libs, handles: handles{interpreter: vm, explainAccess: host.recordEffect},
		layouts: layoutSource{}, onResult: ms.deliver, body: vm.state.NewNative("command", ms.callFrame), errorHandler: errorHandler}
}

// module is the part of a library that redis.register_module has declared. Libraries may share a module's name.
type module struct {
	name, category string
	version        int
	types          []*dataType
	parameters     []*parameter
	extended       bool // evald 0.2 refuses one of its declarations
}

// format returns the store format of the oldest release that can load the module.
func (m *module) format() byte {
	if slices.ContainsFunc(m.types, func(t *dataType) bool { return !t.copy.IsNil() }) {
		return storeformat.V8 // evald 0.3 refuses rdb.copy
	}
	if m.extended {
		return engine.ChunkedFormat
	}
	return engine.NewestFormat
}

// dataType is a type that a module has declared.
type dataType struct {
	engine.ModuleType
	fields           []string
	fieldTypes       []fieldType
	names            []lua.Value // fields again: the very strings of the library's constants, or nil for one with a type
	upgrade          lua.Value
	load, save, copy lua.Value
	rdbVersion       int
	rdbNewest        int                // the highest version that load takes
	codec            engine.ModuleCodec // set when the library is published, if there are callbacks
	conversion       conversion
	unreadable       int // see TypeInfo
}

const (
	modulePage = 64 // small, because one insert into a filter changes a page for each hash function
	maxFields  = 256
)

// declaration reads the named arguments of a function. Its methods raise Lua errors.
type declaration struct {
	c    *lua.Call
	t    *lua.Table
	what string
}

// declaration checks that lib is being loaded, and that v is a table with only the given names.
func (vm *interpreter) declaration(c *lua.Call, lib *library, what string, v lua.Value, names ...string) declaration {
	d := declaration{c, v.Table(), what}
	d.require(lib != nil && vm.loading == lib, "can only be called while the library is loaded")
	d.require(d.t != nil, "takes a table of named arguments")
	each(d.t, func(k, _ lua.Value) {
		if !slices.Contains(names, plainText(k)) {
			d.require(false, "unknown argument "+plainText(k)+", expected "+strings.Join(names, ", "))
		}
	})
	return d
}

func (d declaration) require(ok bool, problem string) {
	if !ok {
		d.c.Errorf("%s: %s", d.what, problem)
	}
}

// get returns an argument of that kind, or nil.
func (d declaration) get(name string, kind lua.Kind) lua.Value {
	v := d.t.GetStr(name)
	d.require(v.IsNil() || v.Kind() == kind, name+" must be a "+kind.String())
	return v
}

func (d declaration) text(name string) string {
	if v := d.get(name, lua.KindString); !v.IsNil() {
		return v.Str()
	}
	return ""
}

func (d declaration) number(name string, absent float64) float64 {
	if v := d.get(name, lua.KindNumber); !v.IsNil() {
		return v.Number()
	}
	return absent
}

func (d declaration) version(most float64) int {
	n := d.number("version", 1)
	d.require(n >= 0 && n <= most && n == math.Floor(n), "version must be an integer from 0 to "+lua.FormatNumber(most))
	return int(n)
}

// names returns a list of distinct names.
func (d declaration) names(name string) (list []string) {
	t := d.get(name, lua.KindTable).Table()
	if t == nil {
		return nil
	}
	each(t, func(_, _ lua.Value) {
		v := t.GetInt(len(list) + 1)
		d.require(v.IsString() && signature.IsName(v.Str()) && !slices.Contains(list, v.Str()) && len(list) < maxFields,
			name+" must be a list of up to 256 distinct names")
		list = append(list, v.Str())
	})
	return list
}

const nameRule = " must be a letter followed by letters, digits, '_' and '-'"

// register is redis.register_module{name=, version=, category=}. It returns the module API.
func (ms *modules) register(c *lua.Call) int {
	lib := ms.loading
	d := ms.declaration(c, lib, "redis.register_module", c.Arg(1), "name", "version", "category")
	d.require(lib.module == nil, "a library has only one module")
	m := &module{name: cmp.Or(d.text("name"), lib.name), category: d.text("category"), version: d.version(math.MaxInt32)}
	d.require(signature.IsName(m.name), "name"+nameRule)
	d.require(m.category == "" || signature.IsName(m.category), "category"+nameRule)
	lib.module = m
	ms.handles.open()
	api := ms.natives(append(arithmetic(), []lua.Function{
		{Name: "type", Fn: func(c *lua.Call) int { return ms.declareType(c, lib) }},
		{Name: "command", Fn: func(c *lua.Call) int { return ms.declareCommand(c, lib) }},
		{Name: "parameter", Fn: func(c *lua.Call) int { return ms.declareParameter(c, lib) }},
		{Name: "check", Fn: ms.check},
		{Name: "charge", Fn: ms.charge},
		{Name: "key", Fn: encodeTuple},
		{Name: "unkey", Fn: decodeTuple},
		{Name: "forward", Fn: ms.forward},
		{Name: "replicate", Fn: ms.replicate},
		{Name: "block", Fn: ms.block},
		{Name: "notify", Fn: ms.notify},
		{Name: "now", Fn: ms.now},
		{Name: "protocol", Fn: func(c *lua.Call) int { return c.Return1(lua.Int(ms.run.commandFrame(c).proto)) }},
	}...))
	for _, f := range ms.handles.arrayFunctions() {
		ms.state.SetField(api, f.Name, ms.state.NewNative(f.Name, f.Fn))
	}
	setFunctionShortcuts(api)
	ok := ms.state.NewTable(0, 1)
	ok.Set(ms.state, ms.values.ok, ms.values.okText)
	ms.state.SetField(api, "OK", lua.TableValue(ok))
	ms.state.SetField(api, "null", lua.LightUserdata(0))
	ms.state.Protect(api)
	return c.Return1(lua.TableValue(api))
}

// declareType is module.type.
func (ms *modules) declareType(c *lua.Call, lib *library) int {
	d := ms.declaration(c, lib, "module.type", c.Arg(1), "name", "version", "fields", "upgrade", "rdb")
	t := &dataType{upgrade: d.get("upgrade", lua.KindFunction)}
	t.declareFields(d)
	lib.module.extended = lib.module.extended || slices.ContainsFunc(t.fieldTypes, func(f fieldType) bool { return f != numberField })
	t.ModuleType = engine.ModuleType{Name: d.text("name"), Version: d.version(engine.MaxModuleVersion), PageSize: modulePage}
	d.require(t.Valid(), "name must have up to 32 letters, digits, '_' and '-', and differ from the built-in types")
	_, native := ms.opt.Env.Table.Codecs()[t.Name] // Go code trusts its buffers
	d.require((!native || ms.bundledTypes[t.Name]) && lib.claim("type "+t.Name), t.Name+" already exists")
	if v := d.t.GetStr("rdb"); !v.IsNil() {
		d = ms.declaration(c, lib, "module.type: rdb", v, "version", "newest", "load", "save", "copy")
		t.load, t.save = d.get("load", lua.KindFunction), d.get("save", lua.KindFunction)
		t.copy = d.get("copy", lua.KindFunction)
		t.rdbVersion = d.version(engine.MaxModuleVersion)
		newest := d.number("newest", float64(t.rdbVersion))
		d.require(newest >= float64(t.rdbVersion) && newest <= engine.MaxModuleVersion, "newest must be a version, and not below version")
		t.rdbNewest = int(newest)
		d.require(!t.load.IsNil() && !t.save.IsNil(), "load and save are required")
		d.require(engine.CanHaveCodec(t.Name), "the type's name must have exactly 9 characters, and not be reserved")
	}
	lib.module.types = append(lib.module.types, t)
	api := ms.natives([]lua.Function{
		{Name: "open", Fn: func(c *lua.Call) int { return ms.handles.openValue(c, t, true) }},
		{Name: "find", Fn: func(c *lua.Call) int { return ms.handles.openValue(c, t, false) }},
		{Name: "create", Fn: func(c *lua.Call) int { return ms.handles.createValue(c, t) }},
		{Name: "search", Fn: func(c *lua.Call) int { return ms.handles.search(c, t) }},
	})
	ms.state.Protect(api)
	return c.Return1(lua.TableValue(api))
}

// declareCommand is module.command.
func (ms *modules) declareCommand(c *lua.Call, lib *library) int {
	d := ms.declaration(c, lib, "module.command", c.Arg(1), "syntax", "callback", "summary", "flags", "categories", "errors", "merge")
	cmd, err := ms.newCommand(lib, d.text("syntax"), d.text("summary"), d.names("flags"), d.names("categories"))
	if err != nil {
		d.require(false, err.Error())
	}
	cmd.callback = d.get("callback", lua.KindFunction)
	d.require(!cmd.callback.IsNil(), "callback is required")
	if errors := d.get("errors", lua.KindTable).Table(); errors != nil {
		cmd.signature.Errors = map[string]string{}
		each(errors, func(k, v lua.Value) {
			name := plainText(k)
			d.require(v.IsString() && (name == "syntax" || name == "arity" || cmd.signature.Has(name)),
				"errors."+name+" must be a message for an argument, syntax or arity")
			cmd.signature.Errors[name] = oneLine(v.Str())
		})
	}
	if cmd.merge = d.get("merge", lua.KindFunction); !cmd.merge.IsNil() {
		d.require(len(cmd.spec.Keys) == 0 && cmd.flags&flagNoWrites != 0 && cmd.spec.Flags&command.Blocking == 0,
			"merge needs a command that has no keys, has the flag 'no-writes', and does not block")
		cmd.spec.Placement = command.OnAllShards
	}
	lib.module.extended = lib.module.extended || cmd.signature.Extended || !cmd.merge.IsNil() ||
		cmd.spec.Replication == command.Verbatim
	d.require(lib.addCommand(cmd), cmd.name+" already exists in the library")
	return 0
}

// addCommand adds a module's command, and the container of a subcommand. It returns false if a name is taken.
func (lib *library) addCommand(cmd *customCommand) bool {
	if !lib.claim(cmd.name) {
		return false
	}
	lib.commands = append(lib.commands, cmd)
	name, _, isSub := strings.Cut(cmd.name, "|")
	if !isSub {
		return true
	}
	if lib.claim(name) {
		lib.commands = append(lib.commands, &customCommand{function: function{name: name, lib: lib}, spec: command.Spec{
			Name: name, Arity: -2, Group: command.GroupModule, Module: lib.module.name, Since: "extension",
			Summary: "A container for commands of a module.", Categories: strings.ToLower(lib.module.category), Sub: []command.Spec{}}})
	}
	i := slices.IndexFunc(lib.commands, func(c *customCommand) bool { return c.name == name && c.spec.Sub != nil })
	if i >= 0 {
		lib.commands[i].spec.Sub = append(lib.commands[i].spec.Sub, cmd.spec)
	}
	return i >= 0
}

// newCommand returns a command without its callback.
func (ms *modules) newCommand(lib *library, syntax, summary string, flags, categories []string) (*customCommand, error) {
	sig, err := signature.Parse(syntax)
	if err != nil {
		return nil, command.Error("syntax: " + err.Error())
	}
	cmd := &customCommand{function: function{name: sig.Name, lib: lib, flags: flagRollback}, signature: sig}
	cmd.spec = sig.Spec(slices.Contains(flags, "no-writes"))
	s := &cmd.spec
	for _, name := range flags {
		switch {
		case name == "fast":
			s.Flags |= command.Fast
		case name == "verbatim":
			s.Replication = command.Verbatim
		case name == "blocking":
			s.Flags |= command.Blocking
		case flagNames[name] == 0:
			return nil, command.Error("unknown flag " + name)
		}
		cmd.flags |= flagNames[name]
	}
	if cmd.flags&flagNoWrites != 0 {
		s.Flags |= command.ReadOnly
	}
	s.Flags = cmd.flags.ofCall(s.Flags)
	s.Group, s.Module, s.Since = command.GroupModule, lib.module.name, "extension"
	s.Summary = cmp.Or(summary, "A command of a module.")
	s.Categories = strings.ToLower(strings.Join(append(categories, lib.module.category), " "))
	s.Do = func(c *command.Ctx) error { return ms.callReplicated(c, cmd) }
	s.After = ms.host.account
	return cmd, nil
}

// callbacks returns the functions of the module's types.
func (m *module) callbacks() (list []lua.Value) {
	for _, t := range m.types {
		list = append(list, t.upgrade, t.load, t.save)
	}
	return list
}

// clash returns an error if both modules declare the same type or parameter.
func (m *module) clash(other *module) error {
	for _, t := range m.types {
		if other.dataType(t.Name) != nil {
			return command.Error("ERR Type " + t.Name + " already exists")
		}
	}
	for _, p := range m.parameters {
		if slices.ContainsFunc(other.parameters, func(q *parameter) bool { return p.name == q.name }) {
			return command.Error("ERR Parameter " + p.name + " already exists")
		}
	}
	return nil
}

func (m *module) dataType(name string) *dataType {
	if i := slices.IndexFunc(m.types, func(t *dataType) bool { return t.Name == name }); i >= 0 {
		return m.types[i]
	}
	return nil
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
	codecs, parameters := table.Codecs(), []command.ModuleParameter(nil)
	for _, lib := range libs {
		m := lib.module
		if !slices.ContainsFunc(table.Modules(), func(o command.Module) bool { return o.Name == m.name }) {
			table.AddModule(command.Module{Name: m.name, Version: m.version})
			ms.listed = append(ms.listed, m.name)
		}
		for _, t := range m.types {
			delete(codecs, t.Name)
			if t.load.IsNil() {
				continue
			}
			if t.codec.Load == nil {
				t.codec = ms.newCodec(lib.name, t.Name, !t.copy.IsNil(), ms.libs.sources(lib, map[string]string{}), bundle, ms.opt.Zones)
			}
			codecs[t.Name] = t.codec
		}
		for _, p := range m.parameters {
			parameters = append(parameters, command.ModuleParameter{Name: p.name, Default: p.initial, Check: p.check})
		}
	}
	ms.opt.KS.Codecs = codecs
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

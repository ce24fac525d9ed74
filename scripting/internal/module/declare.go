package module

// What a library declares through redis.register_module while it is loaded. See docs/build/modules.md.

import (
	"cmp"
	"math"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// Module is the part of a library that redis.register_module has declared. Libraries may share a module's name.
type Module struct {
	Name, Category string
	Version        int
	Types          []*Type
	parameters     []*parameter
}

// Type is a type that a module has declared.
type Type struct {
	engine.ModuleType
	library          Library // nil without upgrade
	fields           []string
	fieldTypes       []fieldType
	tables           []*tableType
	offsets          *lua.Table // of the fields that hold numbers, by name
	upgrade, wake    lua.Value
	load, save, copy lua.Value
	rdbVersion       int
	rdbNewest        int                // the highest version that load takes
	Codec            engine.ModuleCodec // set when the library is published, if there are callbacks
	conversion       conversion
	unreadable       int // see TypeInfo
}

const (
	modulePage = 64 // small, because one insert into a filter changes a page for each hash function
	maxFields  = 256
)

const nameRule = " must be a letter followed by letters, digits, '_' and '-'"

// Register is redis.register_module{name=, version=, category=}. It returns the module and its API for Lua, to which the
// host contributes the functions in more.
func (hs *API) Register(c *lua.Call, registered bool, defaultName string, more []lua.Function) (*Module, lua.Value) {
	lib := hs.host.Loading()
	d := luaarg.Declare(c, lib != nil, "redis.register_module", c.Arg(1), "name", "version", "category")
	d.Require(!registered, "a library has only one module")
	m := &Module{Name: cmp.Or(d.Text("name"), defaultName), Category: d.Text("category"), Version: d.Version(math.MaxInt32)}
	d.Require(signature.IsName(m.Name), "name"+nameRule)
	d.Require(m.Category == "" || signature.IsName(m.Category), "category"+nameRule)
	hs.Open()
	api := luaarg.Natives(hs.state, slices.Concat(arithmetic(), hs.arrayFunctions(), []lua.Function{
		{Name: "type", Fn: func(c *lua.Call) int { return hs.declareType(c, lib, m) }},
		{Name: "parameter", Fn: func(c *lua.Call) int { return hs.declareParameter(c, lib, m) }},
		{Name: "check", Fn: hs.check},
		{Name: "charge", Fn: hs.charge},
		{Name: "key", Fn: encodeTuple},
		{Name: "unkey", Fn: decodeTuple},
		{Name: "integer", Fn: hs.integer},
		{Name: "add_floats", Fn: addFloats},
		{Name: "regex", Fn: hs.regex},
		{Name: "replicate", Fn: hs.replicate},
		{Name: "resume", Fn: hs.resume},
		{Name: "block", Fn: hs.block},
		{Name: "woken", Fn: hs.woken},
		{Name: "notify", Fn: hs.notify},
		{Name: "now", Fn: hs.now},
		{Name: "from_primary", Fn: hs.fromPrimary},
		{Name: "protocol", Fn: func(c *lua.Call) int { return c.Return1(lua.Int(hs.CommandFrame(c, "module.protocol").Proto)) }},
	}))
	markFunctions(api)
	for _, f := range more {
		hs.state.SetField(api, f.Name, hs.state.NewNative(f.Name, f.Fn))
	}
	ok := hs.state.NewTable(0, 1)
	hs.state.SetField(ok, "ok", hs.state.Intern("OK"))
	hs.state.SetField(api, "OK", lua.TableValue(ok))
	hs.state.SetField(api, "null", lua.LightUserdata(0))
	hs.state.Protect(api)
	return m, lua.TableValue(api)
}

// declareType is module.type.
func (hs *API) declareType(c *lua.Call, lib Library, m *Module) int {
	d := luaarg.Declare(c, hs.host.Loading() == lib, "module.type", c.Arg(1), "name", "version", "fields", "tables", "upgrade", "wake",
		"rdb")
	t := &Type{upgrade: d.Get("upgrade", lua.KindFunction), wake: d.Get("wake", lua.KindFunction)}
	if !t.upgrade.IsNil() { // otherwise a reused handle would keep a deleted library alive
		t.library = lib
	}
	t.declareFields(hs.state, d)
	hs.declareTables(t, d)
	t.ModuleType = engine.ModuleType{Name: d.Text("name"), Version: d.Version(engine.MaxModuleVersion), PageSize: modulePage}
	d.Require(t.Valid(), "name must have up to 32 letters, digits, '_' and '-', and differ from the built-in types")
	_, native := hs.env.Table.Codecs()[t.Name] // Go code trusts its buffers
	d.Require((!native || hs.BundledTypes[t.Name]) && lib.Claim("type "+t.Name), t.Name+" already exists")
	if v := d.Table.GetStr("rdb"); !v.IsNil() {
		d = luaarg.Declare(c, hs.host.Loading() == lib, "module.type: rdb", v, "version", "newest", "load", "save", "copy")
		t.load, t.save = d.Get("load", lua.KindFunction), d.Get("save", lua.KindFunction)
		t.copy = d.Get("copy", lua.KindFunction)
		t.rdbVersion = d.Version(engine.MaxModuleVersion)
		newest := d.Number("newest", float64(t.rdbVersion))
		d.Require(newest >= float64(t.rdbVersion) && newest <= engine.MaxModuleVersion, "newest must be a version, and not below version")
		t.rdbNewest = int(newest)
		d.Require(!t.load.IsNil() && !t.save.IsNil(), "load and save are required")
		d.Require(engine.CanHaveCodec(t.Name), "the type's name must have exactly 9 characters, and not be reserved")
	}
	m.Types = append(m.Types, t)
	api := luaarg.Natives(hs.state, []lua.Function{
		{Name: "open", Fn: func(c *lua.Call) int { return hs.openValue(c, t, true) }},
		{Name: "find", Fn: func(c *lua.Call) int { return hs.openValue(c, t, false) }},
		{Name: "create", Fn: func(c *lua.Call) int { return hs.createValue(c, t) }},
		{Name: "search", Fn: func(c *lua.Call) int { return hs.search(c, t) }},
	})
	hs.state.Protect(api)
	return c.Return1(lua.TableValue(api))
}

// Callbacks returns the functions of the module's types.
func (m *Module) Callbacks() (list []lua.Value) {
	for _, t := range m.Types {
		list = append(list, t.Callbacks()...)
	}
	return list
}

// Clash returns an error if both modules declare the same type or parameter.
func (m *Module) Clash(other *Module) error {
	for _, t := range m.Types {
		if other.Type(t.Name) != nil {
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

// Type returns the type of that name, or nil.
func (m *Module) Type(name string) *Type {
	if i := slices.IndexFunc(m.Types, func(t *Type) bool { return t.Name == name }); i >= 0 {
		return m.Types[i]
	}
	return nil
}

// Wakes reports whether a type of the module has a wake callback. m may be nil.
func (m *Module) Wakes() bool { return m != nil && slices.ContainsFunc(m.Types, (*Type).Wakes) }

// RDB reports whether the type has RDB callbacks, and whether copy is among them.
func (t *Type) RDB() (has, copies bool) { return !t.load.IsNil(), !t.copy.IsNil() }

// Callbacks returns the functions of the type.
func (t *Type) Callbacks() []lua.Value { return []lua.Value{t.upgrade, t.wake, t.load, t.save} }

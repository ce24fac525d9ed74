package scripting

// Lua modules that come with the server. Their commands and types are known from a table of declarations, and a library is loaded
// when one of its commands first runs.

import (
	"encoding/json"
	"fmt"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
)

// declaredLibrary is what a server must know of a bundled library before loading it.
type declaredLibrary struct {
	Library  string            `json:"library"`
	Module   string            `json:"module,omitempty"`
	Version  int               `json:"version,omitempty"`
	Category string            `json:"category,omitempty"`
	Requires []string          `json:"requires,omitempty"`
	Types    []declaredType    `json:"types,omitempty"`
	Commands []declaredCommand `json:"commands,omitempty"`
}

type declaredType struct {
	Name   string   `json:"name"`
	Fields []string `json:"fields,omitempty"`
	RDB    bool     `json:"rdb,omitempty"`
	Copies bool     `json:"copies,omitempty"`
	module.Outline
}

type declaredCommand struct {
	Syntax     string   `json:"syntax"`
	Options    []string `json:"options,omitempty"`
	Summary    string   `json:"summary,omitempty"`
	Flags      []string `json:"flags,omitempty"`
	Categories []string `json:"categories,omitempty"`
	Varies     string   `json:"varies,omitempty"`
	Merges     bool     `json:"merges,omitempty"`
}

// BundleModule returns the module that the libraries declare together, for command.Table.AddModule. They may require each other at
// their top level. FUNCTION does not show them, and other libraries can neither require nor hide them. On a nil Runtime, the commands
// cannot be run. It panics if a library does not load.
func (r *Runtime) BundleModule(sources ...string) command.Module {
	var bundle func() Bundle
	if r != nil {
		bundle = r.loader.bundleSource
	}
	declared, err := readDeclarations(sources, bundle)
	if err != nil {
		panic("scripting: bundled module: " + err.Error())
	}
	byName := map[string]string{}
	for i, d := range declared {
		byName[d.Library] = sources[i]
	}
	return r.bundler().bundle(declared, byName)
}

// BundleDeclared is BundleModule for evald's own modules, and compiles no Lua. declarations is a file that `make modules` has written
// for this release.
func (r *Runtime) BundleDeclared(declarations []byte, source func(library string) string) command.Module {
	var declared []declaredLibrary
	if err := json.Unmarshal(declarations, &declared); err != nil {
		panic("scripting: bundled module: " + err.Error())
	}
	sources := map[string]string{}
	for _, d := range declared {
		sources[d.Library] = source(d.Library)
	}
	return r.bundler().bundle(declared, sources)
}

func (r *Runtime) bundler() *modules {
	if r == nil {
		return &modules{host: r, api: &module.API{BundledTypes: map[string]bool{}}}
	}
	return &r.modules
}

func (ms *modules) bundle(declared []declaredLibrary, sources map[string]string) command.Module {
	m, parts := command.Module{Codecs: engine.ModuleCodecs{}}, map[string]*library{}
	if ms.bundled == nil {
		ms.bundled = map[string]*customCommand{}
	}
	for _, d := range declared {
		if d.Module != "" {
			m.Name, m.Version = d.Module, d.Version
		}
		lib := &library{name: d.Library, source: sources[d.Library], needs: d.Requires, parts: parts,
			module: &module.Module{Name: d.Module, Category: d.Category}}
		parts[lib.name] = lib
		for _, t := range d.Types {
			ms.api.BundledTypes[t.Name] = true
			ms.api.OutlineBundled(t.Name, t.Outline)
			if ms.interpreter != nil {
				for _, name := range t.Fields {
					ms.state.Intern(name) // see FieldNames; BenchmarkModuleCall/TS.ADD is slower without it
				}
			}
			if t.RDB {
				m.Codecs[t.Name] = ms.newCodec(lib.name, t.Name, t.Copies, sources, nil, nil)
			}
		}
		for _, c := range d.Commands {
			ms.bundleCommand(lib, c)
		}
		for _, cmd := range lib.commands {
			if !cmd.isSub() {
				m.Commands = append(m.Commands, cmd.spec)
			}
		}
	}
	return m
}

func (ms *modules) bundleCommand(lib *library, d declaredCommand) {
	cmd, err := ms.newCommand(lib, d)
	if err != nil {
		panic("scripting: bundled module " + lib.name + ": " + err.Error())
	}
	if d.Merges {
		cmd.spec.Placement = command.OnAllShards
	}
	cmd.stats = &stats{listed: true} // INFO commandstats covers it
	lib.addCommand(cmd)
	ms.bundled[cmd.name] = cmd
}

// partWith returns the name of the library in lib's bundled module that has some code, or "". lib may be nil.
func (lib *library) partWith(p *lua.Proto) string {
	if lib != nil {
		for name, part := range lib.parts {
			if part.proto.Contains(p) {
				return name
			}
		}
	}
	return ""
}

// readDeclarations loads libraries in a runtime of their own, and returns what each has declared.
func readDeclarations(sources []string, bundle func() Bundle) (declared []declaredLibrary, err error) {
	r := isolatedRuntime()
	commands := r.loader.watchCommands()
	libs, err := r.loader.loadIsolated(sources, bundle)
	for _, lib := range libs {
		d := declaredLibrary{Library: lib.name, Requires: lib.needs, Commands: commands[lib]}
		if m := lib.module; m != nil {
			d.Module, d.Version, d.Category = m.Name, m.Version, m.Category
		}
		for _, t := range lib.types() {
			has, copies := t.RDB()
			d.Types = append(d.Types, declaredType{t.Name, t.FieldNames(), has, copies, t.Outline()})
		}
		declared = append(declared, d)
	}
	return declared, err
}

// watchCommands wraps module.command, because a command does not keep the words that declared it. The result fills as libraries load.
func (ld *loader) watchCommands() map[*library][]declaredCommand {
	commands := map[*library][]declaredCommand{}
	wrap := func(t lua.Value, name string, after func(c *lua.Call, result lua.Value)) {
		inner := t.Table().GetStr(name)
		ld.state.SetField(t.Table(), name, ld.state.NewNative(name, func(c *lua.Call) int {
			result := c.Call1(inner, c.Arg(1))
			after(c, result)
			return c.Return1(result)
		}))
	}
	wrap(ld.loadEnv.GetStr("redis"), "register_module", func(_ *lua.Call, api lua.Value) {
		wrap(api, "command", func(c *lua.Call, _ lua.Value) {
			_, declared := readCommand(c, true)
			commands[ld.loading] = append(commands[ld.loading], declared)
		})
	})
	return commands
}

// loadIsolated loads libraries into an isolated runtime, and returns them in the given order. bundle gives the libraries that they may
// require besides each other.
func (ld *loader) loadIsolated(sources []string, bundle func() Bundle) (libs []*library, err error) {
	ld.unread, ld.stored = bundle, map[string]string{}
	names := make([]string, len(sources))
	for i, source := range sources {
		if names[i], _, err = parseLibrary(source); err != nil {
			return nil, err
		}
		ld.stored[names[i]] = source
	}
	l := loadBatch{loader: ld, limits: func(string) loadLimits { return ld.isolatedLimits() }}
	for _, name := range names {
		if l.load(name); l.err != nil {
			return nil, fmt.Errorf("library %s: %w", name, l.err)
		}
		libs = append(libs, ld.libs.byName[name])
	}
	return libs, nil
}

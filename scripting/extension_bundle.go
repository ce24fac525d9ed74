package scripting

// Lua modules that come with the server. A start compiles none of them: it takes the declarations from the source text,
// and a library is loaded when one of its commands first runs. TestBundledDeclarations checks that both agree.

import (
	"strconv"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/internal/module"
)

// BundleModule returns the module that the libraries declare together, for command.Table.AddModule. FUNCTION does not
// show them. On a nil Runtime, the commands cannot be run.
func (r *Runtime) BundleModule(sources ...string) command.Module {
	if r == nil {
		return (&modules{host: r, api: &module.API{BundledTypes: map[string]bool{}}}).bundle(sources)
	}
	return r.modules.bundle(sources)
}

func (ms *modules) bundle(sources []string) command.Module {
	m := command.Module{Codecs: engine.ModuleCodecs{}}
	if ms.bundled == nil {
		ms.bundled = map[string]*customCommand{}
	}
	for _, src := range sources {
		head := between(src, "redis.register_module{", "}")
		m.Name = between(head, "name = '", "'")
		m.Version, _ = strconv.Atoi(between(head, "version = ", ","))
		lib := &library{name: between(src, "name=", "\n"), source: src,
			module: &module.Module{Name: m.Name, Category: between(head, "category = '", "'")}}
		typeName := between(between(src, "module.type{", ","), "name = '", "'")
		copies := strings.Contains(between(src, "\n  rdb = {", "}"), "copy = ")
		m.Codecs[typeName] = ms.newCodec(lib.name, typeName, copies, map[string]string{lib.name: src}, nil, nil)
		ms.api.BundledTypes[typeName] = true
		for _, text := range strings.Split(src, "\nmodule.command{")[1:] {
			declaration, _, _ := strings.Cut(text, "\n}\n")
			text, _, _ = strings.Cut(text, "callback =")
			flags := strings.FieldsFunc(between(text, "flags = {", "}"), func(c rune) bool { return c < '-' })
			syntax := strings.ReplaceAll(between(text, "syntax = '", "',\n"), "' ..\n    '", "")
			cmd, err := ms.newCommand(lib, syntax, between(text, "summary = '", "',\n"), flags, nil)
			if err != nil {
				panic("scripting: bundled module " + lib.name + ": " + err.Error())
			}
			if strings.Contains(declaration, "\n  merge = ") {
				cmd.spec.Placement = command.OnAllShards
			}
			cmd.stats = &stats{listed: true} // INFO commandstats covers it
			lib.addCommand(cmd)
			ms.bundled[cmd.name] = cmd
		}
		for _, cmd := range lib.commands {
			if !cmd.isSub() {
				m.Commands = append(m.Commands, cmd.spec)
			}
		}
	}
	return m
}

// between returns the text from the first open up to the next end, or "".
func between(text, open, end string) string {
	_, text, _ = strings.Cut(text, open)
	text, _, _ = strings.Cut(text, end)
	return text
}

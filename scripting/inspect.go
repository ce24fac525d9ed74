package scripting

// Modules in a tool that has no server: what they declare, and which lines their RDB callbacks run there.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/module"
)

// An Inspected module is a library that was loaded without a server. One goroutine may use it.
type Inspected struct {
	Library, Source string
	Requires        []string        // directly or through others, without bundled libraries
	Commands        []*command.Spec // nothing can be run by them
	Types           []string
	Wakes           bool                // one of them has a wake callback
	Codecs          engine.ModuleCodecs // of the types that have RDB callbacks

	opened []*library // by the codecs
}

// InspectModules loads the modules among some sources, which they may require.
func InspectModules(sources []string, bundle func() Bundle) (list []*Inspected, _ error) {
	r, byName := isolatedRuntime(), map[string]string{}
	for _, source := range sources {
		if name, _, err := parseLibrary(source); err == nil {
			byName[name] = source
		}
	}
	r.loader.unread, r.loader.stored = bundle, maps.Clone(byName)
	l := loadBatch{loader: &r.loader, limits: func(string) loadLimits { return r.loader.isolatedLimits() }}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if !strings.Contains(byName[name], "register_module") {
			continue
		}
		if l.load(name); l.err != nil {
			return nil, fmt.Errorf("library %s: %w", name, l.err)
		}
	}
	for _, lib := range slices.SortedFunc(maps.Keys(r.libs.modules), byLoadOrder) {
		in := &Inspected{Library: lib.name, Source: lib.source, Codecs: engine.ModuleCodecs{},
			Requires: slices.DeleteFunc(r.libs.required(lib), func(name string) bool { return byName[name] == "" })}
		for _, cmd := range lib.commands {
			if !cmd.isSub() {
				in.Commands = append(in.Commands, &cmd.spec)
			}
		}
		for _, t := range lib.types() {
			in.Types, in.Wakes = append(in.Types, t.Name), in.Wakes || t.Wakes()
			if has, _ := t.RDB(); has {
				k := &luaCodec{library: lib.name, typeName: t.Name, sources: byName, bundle: bundle, compiles: &r.modules.compiles,
					covered: &in.opened, now: func() int64 { return time.Now().UnixMicro() }}
				in.Codecs[t.Name] = module.NewCodec(t.Name, false, k.run)
			}
		}
		list = append(list, in)
	}
	return list, nil
}

// RanInCodec reports whether the codecs have run all code of a line.
func (in *Inspected) RanInCodec(line int) bool {
	var ran []bool // for each function that has code on the line
	for _, lib := range in.opened {
		i := 0
		for at, covered := range lib.proto.Covered {
			if at == line {
				if i == len(ran) {
					ran = append(ran, false)
				}
				ran[i], i = ran[i] || covered, i+1
			}
		}
	}
	return len(ran) > 0 && !slices.Contains(ran, false)
}

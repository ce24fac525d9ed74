package scripting

// This file decides which libraries Redis and Valkey can load. One that they cannot load keeps them from starting.
// Any goroutine may call it: it uses a Lua state of its own.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting/lua"
)

// PortableLibraries removes from a FUNCTION DUMP payload the libraries that servers of the dialect cannot load.
// leftOut has "name: reason" for each. An extension that a function uses only when it is called is not detected.
func PortableLibraries(payload []byte, to rdb.Dialect) (portable []byte, leftOut []string, err error) {
	l, err := rdb.DecodeLibraries(payload)
	if err != nil {
		return nil, nil, err
	}
	r := plainRuntime(to)
	l.Code = slices.DeleteFunc(l.Code, func(source []byte) bool {
		err := r.loader.loadPlain(string(source))
		if err != nil {
			name, _, _ := parseLibrary(string(source))
			leftOut = append(leftOut, name+": "+strings.TrimPrefix(err.Error(), "ERR "))
		}
		return err != nil
	})
	return new(rdb.Writer).Libraries(rdb.Libraries{Code: l.Code}), leftOut, nil
}

// LibraryCodecs returns the codecs of the types that the libraries of a FUNCTION DUMP payload declare. A type without
// RDB callbacks has none. bundle gives the libraries that they may require besides each other.
func LibraryCodecs(payload []byte, bundle func() Bundle) (engine.ModuleCodecs, error) {
	r, err := runtimeWith(payload, bundle)
	if err != nil {
		return nil, err
	}
	codecs := engine.ModuleCodecs{}
	for lib := range r.libs.modules {
		for _, t := range lib.module.Types {
			if has, copies := t.RDB(); has {
				codecs[t.Name] = r.modules.newCodec(lib.name, t.Name, copies, r.libs.sources(lib, map[string]string{}), bundle, nil)
			}
		}
	}
	return codecs, nil
}

// ModuleLibraries returns the libraries of a FUNCTION DUMP payload that declare a module, and those that they require.
func ModuleLibraries(payload []byte, bundle func() Bundle) ([]string, error) {
	r, err := runtimeWith(payload, bundle)
	if err != nil {
		return nil, err
	}
	sources := map[string]string{}
	for lib := range r.libs.modules {
		r.libs.sources(lib, sources)
	}
	return slices.Sorted(maps.Values(sources)), nil
}

// LibraryLayouts returns the layouts of a server that has only the libraries of a FUNCTION DUMP payload.
func LibraryLayouts(payload []byte, bundle func() Bundle) (engine.ModuleLayouts, error) {
	r, err := runtimeWith(payload, bundle)
	if err != nil {
		return nil, err
	}
	r.modules.publish(bundle)
	return r.modules.api, nil
}

// StoredLayouts returns the layouts of the values in a store.
func StoredLayouts(scan engine.RowScanner, bundle func() Bundle) (rdb.Layouts, error) {
	r := isolatedRuntime()
	r.loader.unread = bundle
	for _, prefix := range []byte{namedrow.Library, namedrow.Layout} {
		if err := scan([]byte{prefix}, []byte{prefix + 1}, r.opt.KS.Rows(prefix).LoadRow); err != nil {
			return nil, err
		}
	}
	r.Changed()
	return r.modules.api.Known(), nil
}

// runtimeWith returns an isolated runtime with the libraries of a FUNCTION DUMP payload.
func runtimeWith(payload []byte, bundle func() Bundle) (*Runtime, error) {
	list, err := rdb.DecodeFunctions(payload)
	if err != nil {
		return nil, err
	}
	r, sources := isolatedRuntime(), make([]string, len(list))
	for i, source := range list {
		sources[i] = string(source)
	}
	_, err = r.loader.loadIsolated(sources, bundle)
	return r, err
}

// isolatedRuntime returns a runtime without data or commands.
func isolatedRuntime() *Runtime {
	return New(Options{
		KS:      engine.New(engine.Options{Databases: 1, Random: func() uint64 { return 0 }}),
		Env:     &command.Env{Table: command.NewTable(), Nanotime: func() int64 { return 0 }},
		Log:     func(int, string) {},
		Version: "8.8.0",
	})
}

// isolatedLimits counts steps, so that the verdict does not depend on the machine.
func (ld *loader) isolatedLimits() loadLimits {
	return loadLimits{steps: 100_000 * lua.DefaultSlice, memory: ld.settings.MaxMemory, source: anySource}
}

// plainRuntime returns a runtime that loads libraries without evald's extensions.
func plainRuntime(d rdb.Dialect) *Runtime {
	r := isolatedRuntime()
	s := r.state
	api := lua.TableValue(s.NewProtected(r.loader.standardLoadingAPI))
	r.loader.loadEnv = s.NewProtected(func(t *lua.Table) {
		s.SetField(t, "redis", api)
		if d == rdb.Valkey {
			s.SetField(t, "server", api)
		}
	})
	return r
}

func (ld *loader) loadPlain(source string) error {
	lib, err := ld.loadLibrary(ld.libs, source, ld.isolatedLimits())
	if err != nil {
		if _, name, ok := strings.Cut(err.Error(), "nonexistent global variable "); ok {
			return errors.New("it uses " + name)
		}
		return err
	}
	for _, f := range lib.functions {
		if f.flags&flagRollback != 0 {
			return fmt.Errorf("%s has the flag 'rollback'", f.name)
		}
		if f.flags&flagCheckKeys != 0 {
			return fmt.Errorf("%s has the flag 'check-keys'", f.name)
		}
		if f.flags&flagOwner != 0 {
			return fmt.Errorf("%s has the flag 'run-as-owner'", f.name)
		}
	}
	return nil
}

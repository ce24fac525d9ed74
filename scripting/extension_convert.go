package scripting

// The runs in which the leader converts stored values to their type's version.

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/internal/module"
)

// One call of upgrade may take convertRuntime ms, and one more for each convertBytes of its value.
const (
	convertRuntime = 1000
	convertBytes   = 2 << 10
)

func (ms *modules) nextToScan() *module.Type {
	for _, lib := range ms.published {
		if i := slices.IndexFunc(lib.types(), (*module.Type).Scanning); i >= 0 {
			return lib.types()[i]
		}
	}
	return nil
}

// libraryOf returns the library that declares a type, and the type; nil if there is none.
func (ms *modules) libraryOf(typeName string) (*library, *module.Type) {
	for _, lib := range ms.published {
		if t := lib.module.Type(typeName); t != nil {
			return lib, t
		}
	}
	return nil, nil
}

// Converting reports whether Convert has work.
func (r *Runtime) Converting() bool {
	return r.modules.nextToScan() != nil || r.opt.KS.HasConverting() && r.modules.api.NextUnfinished() != engine.ModuleRef{}
}

// WillConvert reports whether a large value has that need, and ConvertValue can meet it.
func (r *Runtime) WillConvert(m *engine.ModuleValue, need engine.Need) bool {
	return r.modules.api.WillConvert(m, need)
}

// Convert takes one step within the open unit: it converts a small value or a part of a large one, or looks for the next among a few keys.
// All values get their first step before any gets a second, because calls wait for that one. It can raise engine.Conflict.
func (r *Runtime) Convert() {
	t := r.modules.nextToScan()
	if t == nil {
		r.ConvertValue(r.modules.api.NextUnfinished())
		return
	}
	if db, key := r.modules.api.NextOld(t); db != nil {
		r.convert(db, key)
		t.SkipOld()
	}
}

// ConvertValue is Convert for one value.
func (r *Runtime) ConvertValue(ref engine.ModuleRef) {
	if db, m := r.opt.KS.PeekModule(ref); m.Exists() {
		r.convert(db, bytes.Clone(m.Key()))
	}
}

func (r *Runtime) convert(db *engine.DB, key []byte) {
	api := r.modules.api
	step, ok := api.NewStep(db, key)
	if !ok {
		return
	}
	lib, _ := r.modules.libraryOf(step.Type.Name)
	step.Older = func(yield func(module.Isolate) bool) {
		for _, v := range slices.Backward(r.libs.versions[lib.name]) {
			k := &luaCodec{library: lib.name, typeName: step.Type.Name, sources: r.libs.sources(lib, map[string]string{}),
				bundle: r.loader.bundleSource, zones: r.opt.Zones, compiles: &r.modules.compiles, now: r.opt.Now}
			if k.sources[lib.name] = v.source; !yield(k.run) {
				return
			}
		}
	}
	limits := scriptLimits{flags: flagRollback | flagAllowOOM, maxRuntime: convertRuntime + int64(step.Bytes/convertBytes)}
	r.beginUpkeep("upgrade", lib, db, key, ownerless{}, limits)
	if step.Bytes > 0 && r.Limits.Concurrent {
		r.run.nonPreemptible = false
		r.opt.KS.TrackReads()
	}
	r.useLibrary(lib)
	failure := api.Convert(step)
	api.Converted(step, r.finish(failure), failure != nil && failure.Stop == errRuntime)
}

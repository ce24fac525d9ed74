package scripting

// The runs in which the leader converts stored values to their type's version.

import "github.com/evald/evald/scripting/internal/module"

// convertRuntime is the time in ms for one value, during which no client is served.
const convertRuntime = 1000

func (ms *modules) nextToConvert() (*library, *module.Type) {
	for _, lib := range ms.published {
		for _, t := range lib.types() {
			if t.Converting() {
				return lib, t
			}
		}
	}
	return nil, nil
}

// Converting reports whether Convert has work.
func (r *Runtime) Converting() bool {
	_, t := r.modules.nextToConvert()
	return t != nil
}

// Convert converts one value within the open unit, or looks for the next among a few keys.
func (r *Runtime) Convert() {
	lib, t := r.modules.nextToConvert()
	if t == nil {
		return
	}
	db, key := r.modules.api.NextOld(t)
	if db == nil {
		return
	}
	r.beginUpkeep("upgrade", lib, db, key, scriptLimits{flags: flagRollback, maxRuntime: convertRuntime})
	failure := r.modules.api.Convert(t, db, key)
	r.modules.api.Converted(t, key, r.finish(failure), failure != nil && failure.Stop == errRuntime)
}

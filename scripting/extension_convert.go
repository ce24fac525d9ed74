package scripting

// The runs in which the leader converts stored values to their type's version.

import (
	"github.com/evald/evald/command"
	"github.com/evald/evald/scripting/internal/module"
)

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
	spec := &command.Spec{Name: "upgrade", Flags: command.SkipMonitor, Group: command.GroupScripting}
	c := &command.Ctx{KS: r.opt.KS, Env: r.opt.Env, DB: db, Client: converter{}, Spec: spec, Mode: command.InMulti,
		Args: [][]byte{[]byte(spec.Name), key}}
	r.opt.Env.Mark = 0
	r.clearArgGlobals()
	r.begin(c, lib.name, scriptLimits{flags: flagRollback, maxRuntime: convertRuntime}, false, nil, nil)
	r.run.function, r.run.nonPreemptible = true, true
	failure := r.modules.api.Convert(t, db, key)
	r.modules.api.Converted(t, key, r.finish(failure), failure != nil && failure.Stop == errRuntime)
}

// converter is the client of a conversion. No user has asked for that, so it may run no command and open no other key.
type converter struct{}

const errConverter command.Error = "NOPERM upgrade can use only its own value when it runs in the background"

func (converter) ID() uint64                        { return 0 }
func (converter) Select(*command.Ctx, int)          {}
func (converter) Block(*command.Ctx, command.Block) {}
func (converter) Allowed(*command.Ctx) error        { return errConverter }
func (converter) Refuses(*command.Ctx) error        { return nil }
func (converter) ReadsAllKeys(*command.Ctx) bool    { return false }
func (converter) Authenticated() bool               { return true }

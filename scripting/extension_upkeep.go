package scripting

// The work on modules' values that the server starts itself: waking them, and filling the indexes of their vectors.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/vectors"
)

const errNoWake command.Error = "ERR no loaded library has a wake callback for this type"

// Wake runs the wake callback of a value that is due, within the open unit, for at most maxRuntime ms. full says that memory is. After an
// error nothing has changed.
func (r *Runtime) Wake(db *engine.DB, key []byte, typeName string, maxRuntime int64, full bool) (library string, err error) {
	for _, lib := range r.modules.published {
		if t := lib.module.Type(typeName); t != nil && t.Wakes() {
			r.beginUpkeep("wake", lib, db, key, scriptLimits{flags: flagRollback | flagAllowOOM, maxRuntime: maxRuntime})
			return lib.name, r.finish(r.modules.api.Wake(t, db, key, full))
		}
	}
	return "", errNoWake
}

// VectorIndexes returns the indexes of the vectors in modules' values. It is for package server.
func (r *Runtime) VectorIndexes() *vectors.Indexes { return &r.modules.api.Indexes }

// beginUpkeep begins the run of a type's callback for one key.
func (r *Runtime) beginUpkeep(callback string, lib *library, db *engine.DB, key []byte, limits scriptLimits) {
	spec := &command.Spec{Name: callback, Flags: command.SkipMonitor, Group: command.GroupScripting}
	c := &command.Ctx{KS: r.opt.KS, Env: r.opt.Env, DB: db, Client: upkeepClient{spec}, Spec: spec, Mode: command.InMulti,
		Args: [][]byte{[]byte(callback), key}}
	r.opt.Env.Mark = 0
	r.begin(c, lib.name, limits, false, nil, nil)
	r.run.function, r.run.nonPreemptible = true, true
	r.useLibrary(lib)
}

// upkeepClient is the client of such a run. No user has asked for that, so it may run no command and open no other key.
type upkeepClient struct{ callback *command.Spec }

func (u upkeepClient) Allowed(*command.Ctx) error {
	return command.Error("NOPERM " + u.callback.Name + " can use only its own value when it runs in the background")
}

func (upkeepClient) ID() uint64                        { return 0 }
func (upkeepClient) Select(*command.Ctx, int)          {}
func (upkeepClient) Block(*command.Ctx, command.Block) {}
func (upkeepClient) Refuses(*command.Ctx) error        { return nil }
func (upkeepClient) ReadsAllKeys(*command.Ctx) bool    { return false }
func (upkeepClient) Authenticated() bool               { return true }

package scripting

// The work on modules' values that the server starts itself: waking them, and filling the indexes of their vectors.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/vectors"
)

const errNoWake command.Error = "ERR no loaded library has a wake callback for this type"

// Wake runs the wake callback of a value that is due, within the open unit, for at most maxRuntime ms. full says that memory is. After an
// error nothing has changed. It can raise engine.Conflict.
func (r *Runtime) Wake(db *engine.DB, key []byte, typeName string, maxRuntime int64, full bool) (library string, err error) {
	lib, t := r.modules.libraryOf(typeName)
	if t == nil || !t.Wakes() {
		return "", errNoWake
	}
	client, err := r.opt.WakeClient(lib.name, db, key)
	if err != nil {
		client = ownerless{err}
	}
	r.beginUpkeep("wake", lib, db, key, client, scriptLimits{flags: flagRollback | flagAllowOOM | flagCrossSlot, maxRuntime: maxRuntime})
	u := &r.run
	u.script.Callback, u.script.Wrote = true, true
	if err == nil {
		u.owned, u.script.CallsFunctions = lib, true
	}
	r.enterLibrary(lib)
	return lib.name, r.finish(r.modules.api.Wake(t, db, key, full))
}

// VectorIndexes returns the indexes of the vectors in modules' values. It is for package server.
func (r *Runtime) VectorIndexes() *vectors.Indexes { return &r.modules.api.Indexes }

// beginUpkeep begins the run of a type's callback for one key.
func (r *Runtime) beginUpkeep(callback string, lib *library, db *engine.DB, key []byte, client command.Client, limits scriptLimits) {
	spec := &command.Spec{Name: callback, Flags: command.SkipMonitor, Group: command.GroupScripting}
	c := &command.Ctx{KS: r.opt.KS, Env: r.opt.Env, DB: db, Client: client, Spec: spec, Mode: command.InMulti,
		Args: [][]byte{[]byte(callback), key}}
	r.opt.Env.Mark = 0
	r.begin(c, lib.name, limits, false, nil, nil)
	r.run.function, r.run.nonPreemptible = true, true
}

// ownerless is the client of such a run if it has no user's permissions. It may run no command and open no other key.
type ownerless struct{ why error }

func (o ownerless) Allowed(*command.Ctx) error           { return o.why }
func (o ownerless) RefuseKey(*command.Ctx, []byte) error { return o.why }

func (ownerless) MayUseKey(*command.Ctx, *command.Spec, [][]byte, []byte, command.KeyUse) bool {
	return false
}

func (ownerless) TrackRead(*command.Ctx)            {}
func (ownerless) ID() uint64                        { return 0 }
func (ownerless) Select(*command.Ctx, int)          {}
func (ownerless) Block(*command.Ctx, command.Block) {}
func (ownerless) Refuses(*command.Ctx) error        { return nil }
func (ownerless) ReadsAllKeys(*command.Ctx) bool    { return false }
func (ownerless) Authenticated() bool               { return true }

package scripting

// The runtime as the module API sees it.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
)

// apiHost implements module.Host.
type apiHost struct{ *modules }

func (h apiHost) Throw(c *lua.Call, reply string) { h.throw(c, reply) }
func (h apiHost) ThrownText(v lua.Value) string   { return h.thrownText(v) }
func (h apiHost) AllowsOOM() bool                 { return h.run.flags&flagAllowOOM != 0 }
func (h apiHost) CountHeld()                      { h.countHeld() }
func (h apiHost) Debugging() bool                 { return h.session != nil }
func (h apiHost) Taping() bool                    { return h.taping() }
func (h apiHost) KeyOnTape(key []byte) string     { return clip(key, keptWordBytes) }

func (h apiHost) Refuse(c *lua.Call, reply string) { h.refuse(c, reply) }

func (h apiHost) MayAwait(a engine.Await) bool {
	u := &h.run
	return u.active && !u.once && !u.script.Urgent && h.session == nil && h.opt.MayAwait != nil && h.opt.MayAwait(a)
}

func (h apiHost) Abort(err error) {
	h.run.undo = true
	h.state.Stop(err)
}

func (h apiHost) Loading() module.Library {
	if h.loading == nil {
		return nil
	}
	return h.loading
}

func (h apiHost) Use(lib module.Library) {
	if h.run.active {
		h.useLibrary(lib.(*library))
	}
}

func (h apiHost) Caller() (*command.Ctx, bool) {
	if !h.run.active {
		return nil, false
	}
	return h.run.caller, h.run.callback == nil
}

func (h apiHost) Parameter(name, initial string) string {
	if h.opt.Parameter != nil {
		return h.opt.Parameter(name)
	}
	if value, ok := h.opt.FixedParameters[name]; ok {
		return value
	}
	return initial
}

func (h apiHost) Warn(text string) {
	if h.opt.Log != nil {
		h.opt.Log(len(logLevels)-1, text)
	}
}

func (h apiHost) Explain(spec *command.Spec, args [][]byte) {
	if h.run.explain {
		h.host.recordEffect(spec, args)
	}
}

func (h apiHost) Tape(c *lua.Call, call string, read func() lua.Value) lua.Value {
	return h.tapeValue(c, rawText(call), read)
}

func (h apiHost) TapeValue(c *lua.Call, db *engine.DB, key []byte, t engine.ModuleType, m engine.ModuleValue,
	err error) (engine.ModuleValue, error) {
	return h.tapeModuleValue(c, db, key, t, m, err)
}

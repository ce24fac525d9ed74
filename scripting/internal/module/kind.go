package module

// Which kind of code is running, and the refusal of what package callback does not allow in it.

import (
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/lua"
)

// Kind returns the kind of the innermost running code.
func (hs *API) Kind() callback.Kind {
	caller, byClient := hs.host.Caller()
	switch f := hs.run.Frames.Top; {
	case hs.host.Loading() != nil:
		return callback.TopLevel
	case f != nil && f.kind != 0:
		return f.kind
	case f != nil && f.Cmd.Signature != nil:
		return callback.Command
	case caller == nil:
		return callback.TopLevel
	case byClient:
		return callback.Function
	}
	return callback.Job
}

// Require raises an error unless the running code may call the function of that name, which a rule of package callback has.
func (hs *API) Require(c *lua.Call, name string) {
	allowed, _ := callback.Allowed(name)
	if kind := hs.Kind(); kind&allowed == 0 {
		c.Errorf("%s", callback.Refusal(name, kind, allowed))
	}
}

// Confined returns the kind of the innermost running code if that may use only its own value, and otherwise 0.
func (u *Frames) Confined() callback.Kind {
	if u.Top == nil {
		return 0
	}
	return u.Top.kind &^ callback.MayUseKeys
}

// CommandFrame returns the frame of the running module command, or raises an error for a call of the named function.
func (hs *API) CommandFrame(c *lua.Call, name string) *Frame {
	f := hs.run.Frames.Top
	if f == nil || f.Cmd.Signature == nil || f.kind != 0 {
		c.Errorf("%s", callback.Refusal(name, hs.Kind(), callback.MayUseClient))
	}
	return f
}

// keyFrame returns the frame in which keys are opened, or raises an error for a call of the named function. A function, trigger or job
// gets a frame at its first use.
func (hs *API) keyFrame(c *lua.Call, name string) *Frame {
	if f := hs.run.Frames.Top; f != nil && f.Cmd.Signature != nil && f.kind == 0 {
		return f
	}
	return hs.scriptFrame(c, name)
}

func (hs *API) scriptFrame(c *lua.Call, name string) *Frame {
	if kind := hs.Kind(); kind&callback.MayUseKeys == 0 {
		c.Errorf("%s", callback.Refusal(name, kind, callback.MayUseKeys))
	}
	u := hs.run.Frames
	if u.Top == nil {
		f := u.Push()
		f.inScript, f.firstTouch = true, hs.ks.UnitTouches()
		if caller, byClient := hs.host.Caller(); byClient {
			f.spec, f.argv = caller.Spec, caller.Args
		}
	}
	return u.Top
}

package module

// The small functions of a module's table that concern the running call.

import (
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// check is module.check(value, message).
func (hs *API) check(c *lua.Call) int {
	if !c.Arg(1).Truthy() {
		hs.host.Refuse(c, luaarg.WithCode(c.CheckString(2)))
	}
	return c.Return1(c.Arg(1))
}

// charge is module.charge(bytes [, input]).
func (hs *API) charge(c *lua.Call) int {
	f := hs.CommandFrame(c, "module.charge")
	size := func(i int) int {
		n := c.CheckNumber(i)
		if !(n >= 0) {
			c.ArgError(i, "a number of bytes must not be negative")
		}
		return int(min(n, signature.MaxInteger))
	}
	bytes, input := size(1), 0
	if !c.Arg(2).IsNil() {
		input = size(2)
	}
	if hs.host.Taping() { // the result depends on a parameter
		hs.host.Tape(c, "module.charge", func() lua.Value { hs.spend(c, f, bytes, input); return lua.Nil })
	} else {
		hs.spend(c, f, bytes, input)
	}
	return 0
}

func (hs *API) spend(c *lua.Call, f *Frame, bytes, input int) {
	if f.budget == (command.Budget{}) {
		f.budget = (&command.Ctx{KS: hs.ks, Env: hs.env, Args: f.argv}).Budget()
	}
	f.budget.Read(input)
	if err := f.budget.Hold(bytes); err != nil {
		hs.host.Throw(c, err.Error())
	}
}

// now is module.now(). Unlike TIME, it needs no permission.
func (hs *API) now(c *lua.Call) int {
	if f := hs.run.Frames.Top; f == nil || f.Cmd.Signature == nil {
		if kind := hs.Kind(); kind&callback.MayReadTime == 0 {
			c.Errorf("%s", callback.Refusal("module.now", kind, callback.MayReadTime))
		}
	}
	if hs.host.Taping() {
		return c.Return1(hs.host.Tape(c, "module.now", hs.time))
	}
	return c.Return1(hs.time())
}

func (hs *API) time() lua.Value { return lua.Int(int(hs.ks.ShowMillis())) }

// fromPrimary is module.from_primary().
func (hs *API) fromPrimary(c *lua.Call) int {
	hs.keyFrame(c, "module.from_primary")
	replaying := func() lua.Value { return lua.Bool(hs.ks.Replaying) }
	if hs.host.Taping() {
		return c.Return1(hs.host.Tape(c, "module.from_primary", replaying))
	}
	return c.Return1(replaying())
}

// notify is module.notify(event, key).
func (hs *API) notify(c *lua.Call) int {
	f := hs.keyFrame(c, "module.notify")
	event, key := c.CheckString(1), hs.key(c, f, 2)
	hs.requireWritableKey(c, f, key)
	if hs.ks.Events().Selected&engine.EventModule != 0 {
		hs.ks.Hold(len(event))
		key.db.Notify(engine.EventModule, strings.Clone(event), key.name)
		hs.wrote(c, len(event)+len(key.name))
	}
	return 0
}

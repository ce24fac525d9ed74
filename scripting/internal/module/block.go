package module

// module.block: what a command waits for.

import (
	"math"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// blocking has the arguments of a frame's last call of module.block.
type blocking struct {
	Blocked      bool
	OnTimeout    lua.Value
	TimeoutReply []byte // OnTimeout in the caller's protocol; the host sets it
	wait         int64  // ms
	retryAt      int64  // unix ms, or 0
}

// block is module.block(seconds [, {retry_at=, on_timeout=}]).
func (hs *API) block(c *lua.Call) int {
	f, wait := hs.CommandFrame(c, "module.block"), math.Ceil(c.CheckNumber(1)*1000)
	switch {
	case !f.Cmd.Blocking:
		c.Errorf("module.block needs a command with the flag 'blocking'")
	case math.Signbit(wait):
		hs.host.Throw(c, "ERR timeout is negative")
	case !(wait <= signature.MaxInteger):
		hs.host.Throw(c, "ERR timeout is out of range")
	}
	b := blocking{Blocked: true, wait: int64(wait)}
	if c.Arg(2).IsTable() { // released modules may pass anything else
		d := luaarg.Declare(c, true, "module.block", c.Arg(2), "retry_at", "on_timeout")
		b.OnTimeout = d.Table.GetStr("on_timeout")
		if d.Has("retry_at") {
			at := d.Number("retry_at", 0)
			d.Require(at >= 0 && at <= signature.MaxInteger, "retry_at must be a Unix time in milliseconds")
			b.retryAt = max(1, int64(math.Ceil(at)))
		}
	}
	f.blocking = b
	return 0
}

// woken is module.woken().
func (hs *API) woken(c *lua.Call) int {
	hs.CommandFrame(c, "module.woken")
	caller, _ := hs.host.Caller()
	return hs.returnInput(c, "module.woken", lua.Bool(caller.Mode&command.Rerun != 0))
}

// Block returns what a call that is Blocked waits for.
func (f *Frame) Block() command.Block {
	b := command.Block{Wait: f.wait, RetryAt: f.retryAt, Timeout: command.Reply.Nil}
	if encoded := f.TimeoutReply; encoded != nil {
		b.TimeoutShowsData = true
		b.Timeout = func(r command.Reply) { command.BeginDraft(r.(command.Buffered)).Append(encoded) }
	}
	for _, k := range f.keys {
		b.Keys = append(b.Keys, k.name)
		if f.Cmd.FIFO {
			b.Roles = append(b.Roles, k.param)
		}
	}
	return b
}

package scripting

// One call of a module's command, from a client or from a script.

import (
	"math"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/reply"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// moduleFrame is the state of one call of a module's command or RDB callback, or of a function that opens values.
// Frames and their handles are reused.
type moduleFrame struct {
	outer, inner *moduleFrame
	cmd          *customCommand // nil in an RDB callback and with inScript
	inScript     bool           // it belongs to a function, trigger or job
	scattered    bool           // every shard runs this call, and the replies are merged
	parts        []reply.Value  // those replies, if only their merge remains
	spec         *command.Spec  // with argv, the call whose permissions apply; nil in a trigger or job
	argv         [][]byte
	proto        int
	places       []signature.Place
	args         []lua.Value
	keys         []frameKey // those that the syntax declares
	undeclared   map[keyInDB]*frameKey
	values       []*valueHandle // the first opened are in use
	opened       int
	unsettled    int            // bytes written since the limits were checked
	grown        int64          // net bytes added by resizing, with those of the calling commands and of finished inner ones
	budget       command.Budget // of module.charge; zero until its first call
	blocked      bool
	wait         int64 // ms
}

// maxKeptHandles bounds what a frame keeps for the next call.
const maxKeptHandles = 64

// pushFrame begins a frame.
func (u *run) pushFrame() *moduleFrame {
	next := &u.firstFrame
	if u.frame != nil {
		next = &u.frame.inner
	}
	if *next == nil {
		*next = &moduleFrame{outer: u.frame}
	}
	if u.frame != nil {
		(*next).grown = u.frame.grown
	}
	u.frame = *next
	return u.frame
}

// popFrame ends the innermost frame. Handles that Lua may have kept are never reused, so they stay expired.
func (u *run) popFrame() {
	f := u.frame
	for _, h := range f.values[:f.opened] {
		h.frame, h.key, h.opened, h.m = nil, nil, nil, engine.ModuleValue{}
	}
	clear(f.args)
	clear(f.keys)
	if u.once || len(f.keys)+len(f.undeclared) > maxKeptHandles {
		f.values, f.keys = nil, nil
	}
	f.args, f.keys, f.opened, f.unsettled, f.grown, f.blocked = f.args[:0], f.keys[:0], 0, 0, 0, false
	f.cmd, f.inScript, f.scattered, f.spec, f.argv, f.undeclared = nil, false, false, nil, nil, nil
	f.parts, f.budget, u.frame = nil, command.Budget{}, f.outer
}

// bind converts the arguments of a call for the callback. The memory limit must be held. The error is a reply.
func (ms *modules) bind(f *moduleFrame, c *command.Ctx, cmd *customCommand) (err error) {
	f.cmd, f.spec, f.argv, f.proto = cmd, c.Spec, c.Args, c.Reply.Proto()
	if f.places, err = cmd.signature.Match(f.places, c.Args); err != nil {
		return err
	}
	if !cmd.merge.IsNil() {
		if err := ms.prepareMerge(f, c); err != nil {
			return err
		}
	}
	for i, place := range f.places[:len(cmd.signature.Params)] {
		p, v := &cmd.signature.Params[i], lua.Nil
		switch {
		case p.Type == signature.Count:
			continue
		case p.Type == signature.Flag:
			v = lua.Bool(place.N > 0)
		case place.N == 0:
		case p.List:
			list := ms.state.NewTable(place.N, 0)
			j := 0
			for at := range cmd.signature.Args(f.places, i) {
				if v, err = ms.bindOne(f, p, c.Args[at]); err != nil {
					break
				}
				j++
				list.SetInt(ms.state, j, v)
			}
			v = lua.TableValue(list)
		default:
			v, err = ms.bindOne(f, p, c.Args[place.At])
		}
		if err != nil {
			return err
		}
		f.args = append(f.args, v)
	}
	return nil
}

func (ms *modules) bindOne(f *moduleFrame, p *signature.Param, arg []byte) (lua.Value, error) {
	switch p.Type {
	case signature.Integer, signature.Number:
		n, err := f.cmd.signature.Number(p, arg)
		return lua.Number(n), err
	case signature.Int64:
		n, err := f.cmd.signature.Int64(p, arg)
		return ms.state.NewInt64(n), err
	case signature.Enum, signature.Choice:
		word, err := f.cmd.signature.Word(p, arg)
		return ms.state.NewText(word), err
	case signature.Key, signature.ReadKey:
		f.keys = append(f.keys, frameKey{name: arg, db: ms.run.ctx.DB, writable: p.Type == signature.Key && f.cmd.flags&flagNoWrites == 0})
	}
	if !ms.state.Room(len(arg)) {
		return lua.Nil, command.Error(errMemory)
	}
	return ms.state.NewString(arg), nil
}

// call is the handler of every module command.
func (ms *modules) call(c *command.Ctx, cmd *customCommand) error {
	u := &ms.run
	if u.active {
		return ms.callNested(c, cmd)
	}
	if err := ms.host.admit(c, cmd.flags, false); err != nil && !c.KS.Replaying {
		return err
	}
	if err := ms.host.openLibrary(cmd.lib, nil); err != nil {
		return err
	}
	ms.clearArgGlobals()
	ms.host.begin(c, cmd.name, scriptLimits{flags: cmd.flags}, false, cmd.stats, cmd.profile)
	// The loop cannot nest while it serves blocked clients or replays.
	u.function, u.nonPreemptible = true, c.Mode&command.Rerun != 0 || c.KS.Replaying
	if cmd.lib.keeps {
		ms.host.runOnce()
	}
	f := u.pushFrame()
	ms.state.Hold()
	err := ms.bind(f, c, cmd)
	ms.state.Lift()
	if err != nil {
		ms.state.Reset()
		u.popFrame()
		_ = ms.host.finish(nil)
		return err
	}
	ms.host.hook(cmd.lib.proto)
	callback := cmd.callback
	if u.script.AllShards = !cmd.merge.IsNil(); u.script.AllShards {
		if u.script.AnySlot = true; !f.scattered {
			callback = ms.body
		}
	}
	failure := ms.state.CallFunction(callback, ms.onResult, f.args...)
	if failure != nil || !f.blocked {
		return ms.host.finish(failure)
	}
	b := command.Block{Wait: f.wait, Timeout: command.Reply.Nil}
	for _, k := range f.keys {
		b.Keys = append(b.Keys, k.name)
	}
	saved := u.saved
	u.stats, u.saved = nil, false
	_ = ms.host.finish(nil)
	if saved {
		ms.host.settle(true) // its own writes would wake it again
	}
	if ms.session != nil || !c.Block(b) {
		c.Reply.Nil()
	}
	return nil
}

func (ms *modules) deliver(c *lua.Call) {
	if f := ms.run.frame; !f.blocked {
		ms.handles.checkUnit(f)
		ms.host.deliver(c)
	} else if d := ms.session; d != nil {
		d.end()
	}
}

// callNested runs a module's command for redis.call. Like a native command, it changes nothing if it fails.
func (ms *modules) callNested(c *command.Ctx, cmd *customCommand) error {
	u, ks := &ms.run, ms.opt.KS
	if u.depth >= maxNested {
		return errNesting
	}
	if err := ms.libs.mayUse(ms.run.callback, cmd.lib); err != nil {
		return err
	}
	if cmd.callback.IsNil() {
		ms.state.Release() // a script can catch a stack overflow in here, and must not keep the hold
		err := ms.host.openLibrary(cmd.lib, u.native)
		ms.state.Hold()
		if err != nil {
			return err
		}
	}
	if cmd.lib.keeps {
		ms.host.runOnce()
		ms.keepAlive()
	}
	f := u.pushFrame()
	if err := ms.bind(f, c, cmd); err != nil {
		u.popFrame()
		return err
	}
	save, mark := ks.Savepoint(), 0
	if ms.opt.Mark != nil {
		mark = ms.opt.Mark()
	}
	outer := ms.enterNested(cmd)
	results := outer.native.CallMulti(ms.state.Global("xpcall"), ms.body, ms.errorHandler)
	ok, v := ms.leaveNested(&outer, results)
	if ok && !f.blocked {
		ks.Release(save)
		if f.outer != nil {
			f.outer.grown = f.grown
		}
		ms.host.reply(&u.sink, v, 0)
	} else {
		ks.RollbackTo(save)
		if ms.opt.Unwind != nil {
			ms.opt.Unwind(mark)
		}
		u.sink.Nil()
	}
	outer.native.Pop(results)
	u.popFrame()
	ms.state.Hold()
	if !ok {
		return command.Error(oneLine(v.Str()))
	}
	return nil
}

func (ms *modules) callFrame(c *lua.Call) int {
	f := ms.run.frame
	if !f.cmd.merge.IsNil() {
		return ms.callMerged(c, f)
	}
	return c.CallMulti(f.cmd.callback, f.args...)
}

// inModuleCommand reports whether the innermost running code is a module's command.
func (u *run) inModuleCommand() bool { return u.frame != nil && !u.frame.inScript }

// commandFrame returns the frame of the running module command, or raises an error.
func (u *run) commandFrame(c *lua.Call) *moduleFrame {
	f := u.frame
	if f == nil || f.cmd == nil {
		c.Errorf("this function can only be called inside a module's command")
	}
	return f
}

// check is module.check(value, message).
func (ms *modules) check(c *lua.Call) int {
	if !c.Arg(1).Truthy() {
		ms.throw(c, withCode(c.CheckString(2)))
	}
	return c.Return1(c.Arg(1))
}

// charge is module.charge(bytes [, input]).
func (ms *modules) charge(c *lua.Call) int {
	f := ms.run.commandFrame(c)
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
	ms.tapeValue(c, rawText("module.charge"), func() lua.Value { // the result depends on a parameter
		if f.budget == (command.Budget{}) {
			f.budget = (&command.Ctx{KS: ms.opt.KS, Env: ms.opt.Env, Args: f.argv}).Budget()
		}
		f.budget.Read(input)
		if err := f.budget.Hold(bytes); err != nil {
			ms.throw(c, err.Error())
		}
		return lua.Nil
	})
	return 0
}

// block is module.block(seconds).
func (ms *modules) block(c *lua.Call) int {
	f, wait := ms.run.commandFrame(c), math.Ceil(c.CheckNumber(1)*1000)
	switch {
	case f.cmd.spec.Flags&command.Blocking == 0:
		c.Errorf("module.block needs a command with the flag 'blocking'")
	case math.Signbit(wait):
		ms.throw(c, "ERR timeout is negative")
	case !(wait <= signature.MaxInteger):
		ms.throw(c, "ERR timeout is out of range")
	}
	f.blocked, f.wait = true, int64(wait)
	return 0
}

// now is module.now(). Unlike TIME, it needs no permission.
func (ms *modules) now(c *lua.Call) int {
	ms.handles.keyFrame(c)
	return c.Return1(ms.tapeValue(c, rawText("module.now"), func() lua.Value { return lua.Int(int(ms.opt.KS.ShowTime() / 1000)) }))
}

// notify is module.notify(event, key).
func (ms *modules) notify(c *lua.Call) int {
	f := ms.handles.keyFrame(c)
	event, key := c.CheckString(1), ms.handles.key(c, f, 2)
	ms.handles.requireWritableKey(c, f, key)
	if ms.opt.KS.Events().Selected&engine.EventModule != 0 {
		ms.opt.KS.Hold(len(event))
		key.db.Notify(engine.EventModule, strings.Clone(event), key.name)
		ms.handles.wrote(c, len(event)+len(key.name))
	}
	return 0
}

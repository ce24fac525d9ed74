package scripting

// One call of a module's command, from a client or from a script.

import (
	"bytes"
	"math"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// moduleFrame is the state of one call of a module's command or RDB callback. Frames and their handles are reused.
type moduleFrame struct {
	outer, inner *moduleFrame
	cmd          *customCommand // nil in an RDB callback
	db           *engine.DB
	proto        int
	places       []signature.Place
	args         []lua.Value
	keys         []declaredKey
	values       []*valueHandle // the first opened are in use
	opened       int
	unsettled    int   // bytes written since the limits were checked
	grown        int64 // net bytes added by resizing, with those of the calling commands and of finished inner ones
	blocked      bool
	wait         int64 // ms
}

// declaredKey is a key that command.Check has allowed for this call.
type declaredKey struct {
	name     []byte
	writable bool
	value    *valueHandle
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
		h.frame, h.key, h.m = nil, nil, engine.ModuleValue{}
	}
	clear(f.args)
	clear(f.keys)
	if u.once || len(f.keys) > maxKeptHandles {
		f.values, f.keys = nil, nil
	}
	f.args, f.keys, f.opened, f.unsettled, f.grown, f.blocked = f.args[:0], f.keys[:0], 0, 0, 0, false
	u.frame = f.outer
}

// bind converts the arguments of a call for the callback. The memory limit must be held. The error is a reply.
func (r *Runtime) bind(f *moduleFrame, c *command.Ctx, cmd *customCommand) (err error) {
	f.cmd, f.db, f.proto = cmd, c.DB, c.Reply.Proto()
	if f.places, err = cmd.signature.Match(f.places, c.Args); err != nil {
		return err
	}
	for i, place := range f.places {
		p, v := &cmd.signature.Params[i], lua.Nil
		switch {
		case p.Type == signature.Count:
			continue
		case p.Type == signature.Flag:
			v = lua.Bool(place.N > 0)
		case place.N == 0:
		case p.List:
			list := r.state.NewTable(place.N, 0)
			for j := 0; j < place.N && err == nil; j++ {
				v, err = r.bindOne(f, p, c.Args[place.At+j*place.Step])
				list.SetInt(r.state, j+1, v)
			}
			v = lua.TableValue(list)
		default:
			v, err = r.bindOne(f, p, c.Args[place.At])
		}
		if err != nil {
			return err
		}
		f.args = append(f.args, v)
	}
	return nil
}

func (r *Runtime) bindOne(f *moduleFrame, p *signature.Param, arg []byte) (lua.Value, error) {
	switch p.Type {
	case signature.Integer, signature.Number:
		n, err := f.cmd.signature.Number(p, arg)
		return lua.Number(n), err
	case signature.Key, signature.ReadKey:
		f.keys = append(f.keys, declaredKey{name: arg, writable: p.Type == signature.Key && f.cmd.flags&flagNoWrites == 0})
	}
	if !r.state.Room(len(arg)) {
		return lua.Nil, command.Error(errMemory)
	}
	return r.state.NewString(arg), nil
}

// callModule is the handler of every module command.
func (r *Runtime) callModule(c *command.Ctx, cmd *customCommand) error {
	u := &r.run
	if u.active {
		return r.callModuleNested(c, cmd)
	}
	if err := r.admit(c, cmd.flags, false); err != nil && !c.KS.Replaying {
		return err
	}
	if err := r.openLibrary(cmd.lib, nil); err != nil {
		return err
	}
	r.clearArgGlobals()
	r.begin(c, cmd.name, scriptLimits{flags: cmd.flags}, false, cmd.stats, cmd.profile)
	// The loop cannot nest while it serves blocked clients or replays.
	u.function, u.whole = true, c.Mode&command.Rerun != 0 || c.KS.Replaying
	if cmd.lib.keeps {
		r.runOnce()
	}
	f := u.pushFrame()
	r.state.Hold()
	err := r.bind(f, c, cmd)
	r.state.Lift()
	if err != nil {
		r.state.Reset()
		u.popFrame()
		_ = r.finish(nil)
		return err
	}
	r.hook(cmd.lib.proto)
	failure := r.state.CallFunction(cmd.callback, r.onModuleResult, f.args...)
	if failure != nil || !f.blocked {
		return r.finish(failure)
	}
	b := command.Block{Wait: f.wait, Timeout: command.Reply.Nil}
	for _, k := range f.keys {
		b.Keys = append(b.Keys, k.name)
	}
	saved := u.saved
	u.stats, u.saved = nil, false
	_ = r.finish(nil)
	if saved {
		r.settle(true) // its own writes would wake it again
	}
	if r.debug.session != nil || !c.Block(b) {
		c.Reply.Nil()
	}
	return nil
}

func (r *Runtime) deliverModule(c *lua.Call) {
	if f := r.run.frame; !f.blocked {
		r.checkUnit(f)
		r.deliver(c)
	} else if d := r.debug.session; d != nil {
		d.end()
	}
}

// callModuleNested runs a module's command for redis.call. Like a native command, it changes nothing if it fails.
func (r *Runtime) callModuleNested(c *command.Ctx, cmd *customCommand) error {
	u, ks := &r.run, r.opt.KS
	if u.depth >= maxNested {
		return errNesting
	}
	if err := r.mayUse(cmd.lib); err != nil {
		return err
	}
	if cmd.callback.IsNil() {
		r.state.Release() // a script can catch a stack overflow in here, and must not keep the hold
		err := r.openLibrary(cmd.lib, u.native)
		r.state.Hold()
		if err != nil {
			return err
		}
	}
	if cmd.lib.keeps {
		r.runOnce()
		r.keepAlive()
	}
	f := u.pushFrame()
	if err := r.bind(f, c, cmd); err != nil {
		u.popFrame()
		return err
	}
	save, mark := ks.Savepoint(), 0
	if r.opt.Mark != nil {
		mark = r.opt.Mark()
	}
	outer := r.enterNested(cmd)
	results := outer.native.CallMulti(r.state.Global("xpcall"), r.moduleBody, r.errorHandler)
	ok, v := r.leaveNested(&outer, results)
	if ok && !f.blocked {
		ks.Release(save)
		if f.outer != nil {
			f.outer.grown = f.grown
		}
		r.reply(&u.sink, v, 0)
	} else {
		ks.RollbackTo(save)
		if r.opt.Unwind != nil {
			r.opt.Unwind(mark)
		}
		u.sink.Nil()
	}
	outer.native.Pop(results)
	u.popFrame()
	r.state.Hold()
	if !ok {
		return command.Error(oneLine(v.Str()))
	}
	return nil
}

func (r *Runtime) callFrame(c *lua.Call) int {
	f := r.run.frame
	return c.CallMulti(f.cmd.callback, f.args...)
}

// replyModuleTable replies the kinds of tables that only modules have, and reports whether t is one.
func (r *Runtime) replyModuleTable(out command.Reply, t *lua.Table, depth int) bool {
	if list := t.GetStr("ordered").Table(); list != nil {
		pairs := (list.Len() + 1) / 2
		r.room(0)
		out.Map(pairs)
		for i := range 2 * pairs {
			r.reply(out, list.GetInt(i+1), depth+1)
		}
		return true
	}
	if n := t.GetStr("int64").Table(); n != nil && n.GetInt(1).IsNumber() && n.GetInt(2).IsNumber() {
		r.room(0)
		out.Int(truncate(n.GetInt(1).Number())<<32 | truncate(n.GetInt(2).Number())&math.MaxUint32)
		return true
	}
	return false
}

// commandFrame returns the frame of the running module command, or raises an error.
func (r *Runtime) commandFrame(c *lua.Call) *moduleFrame {
	f := r.run.frame
	if f == nil || f.cmd == nil {
		c.Errorf("this function can only be called inside a module's command")
	}
	return f
}

// declared returns the command's key that argument i names. Of a key that was given twice, it prefers a writable use.
func (f *moduleFrame) declared(c *lua.Call, i int) (found *declaredKey) {
	name := c.CheckBytes(i)
	c.Steps(len(f.keys) / 4)
	for j := range f.keys {
		if k := &f.keys[j]; bytes.Equal(k.name, name) && (found == nil || k.writable) {
			found = k
		}
	}
	if found == nil {
		c.ArgError(i, "not a key that the command's syntax declares")
	}
	return found
}

// moduleCheck is module.check(value, message).
func (r *Runtime) moduleCheck(c *lua.Call) int {
	if !c.Arg(1).Truthy() {
		r.throw(c, withCode(c.CheckString(2)))
	}
	return c.Return1(c.Arg(1))
}

// moduleBlock is module.block(seconds).
func (r *Runtime) moduleBlock(c *lua.Call) int {
	f, ms := r.commandFrame(c), math.Ceil(c.CheckNumber(1)*1000)
	switch {
	case f.cmd.spec.Flags&command.Blocking == 0:
		c.Errorf("module.block needs a command with the flag 'blocking'")
	case math.Signbit(ms):
		r.throw(c, "ERR timeout is negative")
	case !(ms <= signature.MaxInteger):
		r.throw(c, "ERR timeout is out of range")
	}
	f.blocked, f.wait = true, int64(ms)
	return 0
}

// moduleNotify is module.notify(event, key).
func (r *Runtime) moduleNotify(c *lua.Call) int {
	f := r.commandFrame(c)
	event, key := c.CheckString(1), f.declared(c, 2)
	if !key.writable {
		c.Errorf(textReadOnlyKey)
	}
	if r.opt.KS.Events().Selected&engine.EventModule != 0 {
		r.opt.KS.Hold(len(event))
		f.db.Notify(engine.EventModule, strings.Clone(event), key.name)
		r.wrote(c, len(event)+len(key.name))
	}
	return 0
}

// settleAfter is how many bytes a command may write between two checks of its limits.
const settleAfter = 8 << 10

// wrote accounts for a change of n bytes. It may stop or preempt the run, so a native calls it last.
func (r *Runtime) wrote(c *lua.Call, n int) {
	f := r.run.frame
	f.unsettled += n + modulePage
	if f.unsettled < settleAfter {
		return
	}
	if f.cmd != nil {
		r.checkUnit(f)
		r.countHeld()
		r.state.Settle()
	}
	f.unsettled = 0
	c.Steps(n / bytesPerStep)
}

// checkUnit stops a run that has exceeded max-unit-bytes.
func (r *Runtime) checkUnit(f *moduleFrame) {
	if limit := r.opt.Env.MaxUnit; limit > 0 && f.unsettled > 0 && r.opt.KS.UnitExceeds(limit) {
		r.run.undo = true
		r.state.Stop(errUnit)
	}
}

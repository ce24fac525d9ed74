package scripting

// The run of a module's command, for a client or for a script.

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
)

// bind prepares a frame for a call of cmd. The memory limit must be held. The error is a reply.
func (ms *modules) bind(f *module.Frame, c *command.Ctx, cmd *customCommand) error {
	if cmd.prepared == nil {
		cmd.prepare()
	}
	err := ms.api.Bind(f, c, cmd.prepared)
	if err == nil && !cmd.merge.IsNil() {
		return ms.prepareMerge(f, c)
	}
	return err
}

func (cmd *customCommand) prepare() {
	cmd.prepared = &module.Command{Signature: cmd.signature, Callback: cmd.callback, Merge: cmd.merge, FIFO: cmd.fifo,
		ReadOnly: cmd.flags&flagNoWrites != 0, AllowOOM: cmd.flags&flagAllowOOM != 0, Blocking: cmd.spec.Flags&command.Blocking != 0}
}

func (u *run) popFrame() { u.frames.Pop(u.once) }

func (u *run) popFrames() {
	for u.frames.Top != nil {
		u.frames.Pop(u.once)
	}
}

// handler returns the handler of a module's command.
func (ms *modules) handler(cmd *customCommand) func(c *command.Ctx) error {
	return func(c *command.Ctx) error {
		if cmd.flags&flagNoWrites == 0 && ms.opt.ReplicatesCommands != nil && ms.opt.ReplicatesCommands() {
			return ms.callReplicated(c, cmd)
		}
		return ms.call(c, cmd)
	}
}

// callReplicated is call. It also notes the commands that stand for the call's changes, for a replica that needs them.
func (ms *modules) callReplicated(c *command.Ctx, cmd *customCommand) error {
	var named [][][]byte
	var verbatim [][]byte
	if cmd.spec.Replication == command.Verbatim {
		name, _, _ := strings.Cut(cmd.name, "|") // it may be renamed here
		verbatim = [][]byte{[]byte(name)}
		for _, arg := range c.Args[1:] {
			verbatim = append(verbatim, bytes.Clone(arg))
		}
	}
	defer func(outer *[][][]byte) { ms.run.frames.Named = outer }(ms.run.frames.Named)
	ms.run.frames.Named = &named
	db, first := c.DB, c.KS.UnitTouches()
	err := ms.call(c, cmd)
	if named == nil && verbatim != nil {
		named = [][][]byte{verbatim}
	}
	if err == nil && named != nil {
		db.NoteEffects(named, first, nil)
	}
	return err
}

// call runs a module's command.
func (ms *modules) call(c *command.Ctx, cmd *customCommand) error {
	u := &ms.run
	if u.active {
		return ms.callNested(c, cmd)
	}
	if err := ms.admit(c, cmd.flags, false); err != nil && !c.KS.Replaying {
		return err
	}
	if cmd.lib.proto == nil {
		if err := ms.loader.openLibrary(cmd.lib, nil); err != nil {
			return err
		}
	}
	owner, err := ms.ownerOf(c, &cmd.function)
	if err != nil {
		return err
	}
	ms.host.begin(c, cmd.name, scriptLimits{flags: cmd.flags}, false, cmd.stats, cmd.profile)
	ms.runAs(owner, &cmd.function)
	// The loop cannot nest while it serves blocked clients or replays.
	u.function, u.nonPreemptible = true, c.Mode&command.Rerun != 0 || c.KS.Replaying
	ms.enterLibrary(cmd.lib)
	f := u.frames.Push()
	ms.state.Hold()
	err = ms.bind(f, c, cmd)
	ms.state.Lift()
	if err != nil {
		ms.state.Reset()
		_ = ms.host.finish(nil)
		return err
	}
	ms.hook(cmd.lib.proto)
	callback := cmd.callback
	if !cmd.merge.IsNil() {
		u.script.AllShards, u.script.AnySlot = true, true
		if !f.Scattered {
			callback = ms.body
		}
	}
	failure := ms.state.CallFunction(callback, ms.onResult, f.Args...)
	if failure != nil || !f.Blocked {
		return ms.host.finish(failure)
	}
	ms.block(c, f.Block())
	return nil
}

// block ends the run of a command that has called module.block, and makes its client wait.
func (ms *modules) block(c *command.Ctx, b command.Block) {
	u := &ms.run
	saved := u.saved
	u.stats, u.saved = nil, false
	_ = ms.host.finish(nil)
	if saved {
		ms.host.settle(true) // its own writes would wake it again
	}
	if ms.session != nil || !c.Block(b) {
		b.Timeout(c.Reply)
	}
}

func (ms *modules) deliver(c *lua.Call) {
	f := ms.run.frames.Top
	if !f.Blocked {
		ms.api.CheckUnit(f)
		ms.host.deliver(c)
		return
	}
	if d := ms.session; d != nil {
		d.end()
	}
	if out, ok := ms.run.out.(command.Buffered); ok && !f.OnTimeout.IsNil() {
		f.TimeoutReply = ms.encodeTimeout(out, f.OnTimeout)
	}
}

// maxTimeoutReply bounds what a blocked client retains outside of its output limit.
const maxTimeoutReply = 64 << 10

const errTimeoutReply command.Error = "ERR module.block: the reply for on_timeout exceeds 64 KB"

// encodeTimeout converts a reply now, so that no Lua value outlives the run. It borrows the end of the client's output.
func (ms *modules) encodeTimeout(out command.Buffered, v lua.Value) []byte {
	o := &ms.run.output
	o.Draft = command.BeginDraft(out)
	ms.host.reply(struct{ command.Reply }{out}, v, 0) // wrapped, so that an error does not count as the call's reply
	if len(o.Bytes()) > maxTimeoutReply {
		ms.state.Stop(errTimeoutReply)
	}
	encoded := bytes.Clone(o.Bytes())
	o.TakeBack()
	return encoded
}

// callNested runs a module's command for redis.call. Like a native command, it changes nothing if it fails.
func (ms *modules) callNested(c *command.Ctx, cmd *customCommand) error {
	u, ks := &ms.run, ms.opt.KS
	if u.depth >= maxNested {
		return errNesting
	}
	if err := cmp.Or(ms.libs.mayUse(u, cmd.lib), ms.checkNested(c, &cmd.function)); err != nil {
		return err
	}
	if cmd.callback.IsNil() {
		ms.state.Release() // a script can catch a stack overflow in here, and must not keep the hold
		err := ms.loader.openLibrary(cmd.lib, u.native)
		ms.state.Hold()
		if err != nil {
			return err
		}
	}
	ms.useLibrary(cmd.lib)
	f := u.frames.Push()
	if err := ms.bind(f, c, cmd); err != nil {
		u.popFrame()
		return err
	}
	save := ms.savepoint()
	outer, settings := ms.enterNested(&cmd.function), ms.state.TakeSettings()
	results := outer.native.CallMulti(ms.state.Global("xpcall"), ms.body, ms.errorHandler)
	ms.state.RestoreSettings(settings)
	ok, v := ms.leaveNested(&outer, results)
	if ok && !f.Blocked {
		ks.Release(save.data)
		f.Succeeded()
		ms.host.reply(&u.sink, v, 0)
	} else {
		ms.rollbackTo(save)
		if ok {
			ms.host.reply(&u.sink, f.OnTimeout, 0)
		} else {
			u.sink.Nil()
		}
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
	f := ms.run.frames.Top
	if !f.Cmd.Merge.IsNil() {
		return ms.callMerged(c, f)
	}
	return c.CallCallback(f.Cmd.Callback, f.Args...)
}

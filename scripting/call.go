package scripting

// redis.call and redis.pcall: running a command for a script.

import (
	"slices"
	"strconv"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/scripting/lua"
)

// call is redis.call: it runs a command and throws its error.
func (r *Runtime) call(c *lua.Call) int {
	v := r.invoke(c, redisForm)
	if r.run.sink.failed {
		c.Throw(v)
	}
	return c.Return1(v)
}

// pcall is redis.pcall. It returns an error as a table.
func (r *Runtime) pcall(c *lua.Call) int { return c.Return1(r.invoke(c, redisForm)) }

// invoke runs the command that the arguments give and returns its reply as a Lua value. sink.failed says
// whether the reply is an error.
func (r *Runtime) invoke(c *lua.Call, form replyForm) lua.Value {
	u := &r.run
	u.sink.next(form)
	u.resetArgs()
	if c.N() == 0 {
		return r.fail(textNoArgs)
	}
	if !u.takeArgs(c) {
		return r.fail(textArgType)
	}
	d := r.stepping()
	if d != nil {
		d.logCall(u.argv)
	} else {
		u.sink.unused = !c.Wanted()
	}
	spec := r.opt.Env.Table.Lookup(u.argv[0])
	if spec != nil && spec.HasSubcommands() {
		spec = r.resolve(u.argv)
	}
	if r.taping() {
		return r.executeTaped(c, spec, d)
	}
	if spec == nil {
		return r.reject(nil, textUnknown)
	}
	return r.execute(c, spec, d)
}

// resetArgs empties argv for the next call. releaseCalls clears its elements.
func (u *run) resetArgs() { u.mostArgs, u.argv = max(u.mostArgs, len(u.argv)), u.argv[:0] }

// takeArgs sets argv to the text of the arguments. It returns false if one is neither a string nor a number.
func (u *run) takeArgs(c *lua.Call) bool {
	if cap(u.argv) < c.N() {
		u.argv = slices.Grow(u.argv, c.N())
	}
	u.argv = u.argv[:c.N()]
	return c.Texts(u.argv) || u.takeNumbers(c)
}

// takeNumbers fills the gaps in argv.
func (u *run) takeNumbers(c *lua.Call) bool {
	argv, text := u.argv, u.text[:0]
	for i := range argv {
		if argv[i] != nil {
			continue
		}
		v, from := c.Arg(i+1), len(text)
		switch {
		case v.IsNumber():
			n := v.Number()
			if n == 0 {
				n = 0 // Redis passes -0 as 0
			}
			text = double.Append(text, n)
		case v.IsInt64():
			text = strconv.AppendInt(text, v.Int64(), 10)
		default:
			u.resetArgs()
			return false
		}
		argv[i] = text[from:len(text):len(text)]
	}
	u.text = text
	return true
}

// execute is the rest of invoke, once the arguments are in run.argv.
func (r *Runtime) execute(c *lua.Call, spec *command.Spec, d *session) lua.Value {
	u := &r.run
	ctx := &u.ctx
	ctx.Spec, ctx.Args = spec, u.argv
	if err := command.Check(ctx); err != nil {
		return r.reject(spec, err.Error())
	}
	if spec.Flags&command.Write != 0 {
		// Check lets a script continue after its first write. On a full disk, a deletion must not open the way for new data.
		if env := r.opt.Env; env.RefuseWrites != nil && env.Removals != command.NoRemovals && spec.Flags&command.DenyOOM != 0 &&
			u.callback == nil && !u.script.MayUseReserve(env) {
			u.undo = true
			r.state.Stop(env.RefuseWrites)
		}
		u.script.Wrote = true
	}
	u.calls++
	u.native = c
	effects := len(u.effects)
	if u.explain {
		r.recordEffect(spec, u.argv)
	}
	n := r.state.Steps()
	if n-u.steps > longGap {
		r.opt.Env.Mark = 0
	}
	u.steps = n
	before := r.opt.Env.Mark
	if u.measured.profile != nil {
		before = r.opt.Env.Nanotime()
	}
	yielded := u.yielded
	r.state.Hold()           // the memory limit must not stop a command half way
	err := command.Call(ctx) // the reply, or the error, is in the sink
	r.countHeld()
	r.state.Release()
	if err != nil && u.explain && (len(u.effects) == effects+1 || spec.Module != "") {
		u.effects = u.effects[:effects] // it has changed nothing
	}
	if u.sink.full {
		r.state.Stop(lua.ErrMemory)
	}
	if limit := r.opt.Env.MaxUnit; limit > 0 && spec.Flags&command.Write != 0 && (err == command.ErrUnitTooLarge || r.opt.KS.UnitExceeds(limit)) {
		u.undo = true
		r.state.Stop(errUnit)
	}
	if d != nil {
		d.logReply(u.sink.result, u.sink.failed)
	}
	if u.measured.profile != nil {
		r.profileCall(spec, before)
	}
	if u.yielded != yielded || r.opt.Env.Mark != 0 && r.opt.Env.Mark-u.sliced > longCalls {
		mark, v, away := r.opt.Env.Mark, u.sink.result, r.opt.Env.Away
		c.EndSlice()
		if r.opt.Env.Away == away { // else the next call begins later
			r.opt.Env.Mark = mark
		}
		return v
	}
	return u.sink.result
}

// longCalls is a time in ns. A call that ends later than that after the last slice ends the present slice, too: the VM alone
// would go on, because it counts a call as one step. So does a call during which others were served, since they may have killed
// the script.
const longCalls = 100_000

// longGap is how many steps of Lua take some 5 us. After more steps than that, the time at which the last
// call ended cannot serve as the time at which the next one begins.
const longGap = 500

// resolve returns the command that argv names, or nil. It is for the calls whose first argument does not name one alone.
func (r *Runtime) resolve(argv [][]byte) *command.Spec {
	spec, err := r.opt.Env.Table.Resolve(argv)
	if err != nil {
		return r.container(argv)
	}
	return spec
}

// container returns the command that argv names if argv is nothing but a name, else nil. Resolve refuses
// commands with subcommands there.
func (vm *interpreter) container(argv [][]byte) *command.Spec {
	if len(argv) > 1 {
		return nil
	}
	return vm.opt.Env.Table.Lookup(argv[0])
}

// fail returns the error for a wrong use of redis.call itself.
func (r *Runtime) fail(msg string) lua.Value {
	r.run.sink.failed = true
	if d := r.stepping(); d != nil {
		d.logError(msg)
	}
	return r.errorTable(msg)
}

// reject counts the refusal of a command and returns its error. spec is nil if there is no such command.
func (r *Runtime) reject(spec *command.Spec, msg string) lua.Value {
	if spec != nil {
		spec.Usage().Rejected++
	}
	if env := r.opt.Env; env.OnError != nil {
		env.OnError(msg)
	}
	r.run.sink.failed = true
	if d := r.stepping(); d != nil {
		d.logError(msg)
	}
	return r.countedError(msg)
}

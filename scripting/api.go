package scripting

// The global table redis: making it, and those of its functions that run no command.

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/luaextra"
	"github.com/evald/evald/scripting/lua"
)

// openRedis makes the global table redis. The global server is the same table.
func (r *Runtime) openRedis() {
	s := r.state
	t := s.Register("redis", []lua.Function{
		{Name: "call", Fn: r.inRun("call", (*Runtime).call)},
		{Name: "pcall", Fn: r.inRun("pcall", (*Runtime).pcall)},
		{Name: "error_reply", Fn: r.errorReply},
		{Name: "status_reply", Fn: r.statusReply},
		{Name: "sha1hex", Fn: r.sha1hex},
		{Name: "log", Fn: r.log},
		{Name: "setresp", Fn: r.inRun("setresp", (*Runtime).setresp)},
		{Name: "set_repl", Fn: r.inRun("set_repl", (*Runtime).setRepl)},
		{Name: "replicate_commands", Fn: func(c *lua.Call) int { return c.Return1(lua.Bool(true)) }},
		{Name: "acl_check_cmd", Fn: r.inRun("acl_check_cmd", (*Runtime).aclCheckCmd)},
		{Name: "caller", Fn: r.inRun("caller", (*Runtime).caller)},
		{Name: "require", Fn: r.loader.require},
		{Name: "rollback", Fn: r.inRun("rollback", (*Runtime).rollback)},
		{Name: "protect", Fn: r.inRun("protect", (*Runtime).protect)},
		{Name: "breakpoint", Fn: r.inRun("breakpoint", func(r *Runtime, c *lua.Call) int { return r.debug.breakpoint(c) })},
		{Name: "debug", Fn: r.inRun("debug", func(r *Runtime, c *lua.Call) int { return r.debug.log(c) })},
	})
	r.debug.callFunction = t.GetStr("call")
	for i, name := range logLevels {
		s.SetField(t, name, lua.Int(i))
	}
	for name, n := range map[string]int{"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3} {
		s.SetField(t, name, lua.Int(n))
	}
	s.SetField(t, "json", lua.TableValue(r.jsonAPI()))
	s.SetField(t, "int64", lua.TableValue(r.int64API()))
	s.SetField(t, "date", lua.TableValue(r.dateAPI()))
	s.SetField(t, "crypto", lua.TableValue(r.cryptoAPI()))
	s.SetField(t, "base64", lua.TableValue(luaarg.Natives(r.state, luaextra.Base64())))
	s.SetField(t, "lua", lua.TableValue(r.loader.standardAPI()))
	r.setVersions(t)
	s.Protect(t)
	s.SetGlobal("server", lua.TableValue(t))
}

// inRun wraps a function of redis that acts for the client whose command is running. The function raises an
// error if no command is running: while a library is loaded, its code has no client, however it got hold of
// the function. This is the only place that checks it.
func (r *Runtime) inRun(name string, fn func(*Runtime, *lua.Call) int) lua.Native {
	return func(c *lua.Call) int {
		if !r.run.active || r.run.frames.Confined() != 0 {
			r.refuseOutsideRun(c, name)
		}
		return fn(r, c)
	}
}

// refuseOutsideRun raises an error, unless a callback that may use only its own value may call redis.name.
func (r *Runtime) refuseOutsideRun(c *lua.Call, name string) {
	if r.loading == nil && r.run.frames.Confined() != 0 {
		r.modules.api.Require(c, "redis."+name)
		return
	}
	if name == "call" || name == "pcall" {
		name = "call/pcall"
	}
	r.throw(c, "ERR redis."+name+" can only be called inside a script invocation")
}

var logLevels = [...]string{"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"}

func (vm *interpreter) setVersions(t *lua.Table) {
	var major, minor, patch int
	fmt.Sscanf(vm.opt.Version, "%d.%d.%d", &major, &minor, &patch)
	vm.state.SetField(t, "REDIS_VERSION", vm.state.Intern(vm.opt.Version))
	vm.state.SetField(t, "REDIS_VERSION_NUM", lua.Int(major<<16|minor<<8|patch))
}

// singleField returns {field = text(argument)}. It returns an error table unless there is exactly one
// argument, a string.
func (vm *interpreter) singleField(c *lua.Call, field lua.Value, text func(lua.Value) lua.Value) int {
	if c.N() != 1 || !c.Arg(1).IsString() {
		if d := vm.stepping(); d != nil {
			d.logError(textWrongArgs)
		}
		return c.Return1(vm.errorTable(textWrongArgs))
	}
	t := c.NewTable(0, 1)
	t.Set(vm.state, field, text(c.Arg(1)))
	return c.Return1(lua.TableValue(t))
}

func (vm *interpreter) statusReply(c *lua.Call) int {
	return vm.singleField(c, vm.values.ok, func(v lua.Value) lua.Value { return v })
}

// errorReply returns {err = message}. The '-' in front of the message is optional.
func (vm *interpreter) errorReply(c *lua.Call) int {
	if d := vm.stepping(); d != nil && c.N() == 1 && c.Arg(1).IsString() {
		d.log("<error> -" + strings.TrimPrefix(c.Arg(1).Str(), "-"))
	}
	return vm.singleField(c, vm.values.err, func(v lua.Value) lua.Value { return c.NewText(luaarg.WithCode(v.Str())) })
}

// hashPiece is how many bytes sha1hex hashes at a time. Other clients may be served between two pieces.
const hashPiece = 64 << 10

func (vm *interpreter) sha1hex(c *lua.Call) int {
	if c.N() != 1 {
		vm.throw(c, "ERR wrong number of arguments")
	}
	b, _ := c.ToBytes(c.Arg(1))
	var text [2 * sha1.Size]byte
	if len(b) <= hashPiece {
		c.Steps(len(b) / 16)
		shaOf(&text, b)
		return c.Return1(c.NewString(text[:]))
	}
	h := sha1.New()
	for len(b) > 0 {
		piece := b[:min(hashPiece, len(b))]
		h.Write(piece)
		c.Steps(len(piece) / 16)
		b = b[len(piece):]
	}
	hex.Encode(text[:], h.Sum(nil))
	return c.Return1(c.NewString(text[:]))
}

func (vm *interpreter) log(c *lua.Call) int {
	if c.N() < 2 {
		vm.throw(c, "ERR redis.log() requires two arguments or more.")
	}
	level, ok := c.ToNumber(c.Arg(1))
	if !ok {
		vm.throw(c, "ERR First argument must be a number (log level).")
	}
	if !(level > -1 && level < 4) { // Redis drops the fraction, as in setresp and set_repl
		vm.throw(c, "ERR Invalid log level.")
	}
	var msg strings.Builder
	size := 0
	for i := 2; i <= c.N(); i++ {
		b, ok := c.ToBytes(c.Arg(i))
		if !ok {
			continue
		}
		size += 3 * len(b) // the message is copied on its way to the log
		c.Charge(3 * len(b))
		if i > 2 {
			msg.WriteByte(' ')
		}
		msg.Write(b)
	}
	if vm.opt.Log != nil {
		vm.opt.Log(int(level), msg.String())
	}
	c.Charge(-size)
	return c.Return0()
}

func (vm *interpreter) setresp(c *lua.Call) int {
	if c.N() != 1 {
		vm.throw(c, "ERR redis.setresp() requires one argument.")
	}
	n, _ := c.ToNumber(c.Arg(1))
	if !(n >= 2 && n < 4) {
		vm.throw(c, "ERR RESP version must be 2 or 3.")
	}
	vm.run.sink.proto = int(n)
	return c.Return0()
}

// setRepl is redis.set_repl. It only checks its argument, because evald makes every write durable.
func (vm *interpreter) setRepl(c *lua.Call) int {
	if c.N() != 1 {
		vm.throw(c, "ERR redis.set_repl() requires one argument.")
	}
	if n, _ := c.ToNumber(c.Arg(1)); n <= -1 || n >= 4 {
		vm.throw(c, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return c.Return0()
}

// protect is redis.protect(key). It needs no permission of its own, because it applies only to a key that was written.
func (vm *interpreter) protect(c *lua.Call) int {
	if c.N() != 1 || !c.Arg(1).IsString() {
		vm.throw(c, "ERR redis.protect() takes one key")
	}
	return c.Return1(vm.tapeValue(c, "redis.protect", func() lua.Value {
		if !vm.run.script.Wrote {
			return lua.Bool(false)
		}
		ok, searched := vm.run.ctx.DB.Protect(c.Arg(1).Bytes())
		c.Steps(searched)
		return lua.Bool(ok)
	}))
}

func (vm *interpreter) aclCheckCmd(c *lua.Call) int {
	if c.N() == 0 {
		vm.throw(c, textNoArgs)
	}
	ctx := vm.run.ctx
	ctx.Args = make([][]byte, 0, c.N())
	for i := 1; i <= c.N(); i++ {
		b, ok := c.ToBytes(c.Arg(i))
		if !ok {
			vm.throw(c, textArgType)
		}
		ctx.Args = append(ctx.Args, b)
	}
	v := vm.tapeValue(c, "redis.acl_check_cmd", func() lua.Value { return vm.permitted(&ctx) })
	if v.IsNil() {
		vm.throw(c, "ERR Invalid command passed to redis.acl_check_cmd()")
	}
	if v.IsString() { // only in a recording of release 0.6.0
		vm.throw(c, v.Str())
	}
	return c.Return1(v)
}

// permitted returns whether the client may run ctx.Args, or nil if there is no such command. Unlike in Redis 8.8, the number
// of arguments does not matter (TestLenientAPIArguments).
func (vm *interpreter) permitted(ctx *command.Ctx) lua.Value {
	spec, err := vm.opt.Env.Table.Resolve(ctx.Args)
	if err != nil {
		spec = vm.container(ctx.Args)
	}
	if spec == nil {
		return lua.Nil
	}
	ctx.Spec = spec
	if client, ok := ctx.Client.(interface{ Permitted(*command.Ctx) bool }); ok { // a question is no ACL LOG entry
		return lua.Bool(client.Permitted(ctx))
	}
	return lua.Bool(ctx.Client.Allowed(ctx) == nil)
}

package scripting

// Commands that function libraries add to the server, an extension.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// customCommand is a command that a library has added with redis.register_command{name=, callback=, arity=,
// keys=, flags=, summary=, args=}. COMMAND lists it, ACL rules name it, and transactions and scripts call it,
// like any other command.
type customCommand struct {
	function
	spec       command.Spec
	signature  *signature.Signature // nil unless it is a module's
	merge      lua.Value            // nil unless it runs on all shards
	fifo       bool                 // see command.Block.Roles
	prepared   *module.Command      // nil before its first call
	declaredAt []int                // the lines of the calls that have led to module.command, outermost first
}

// isSub reports whether it is a subcommand, which is in the command table as a part of its container.
func (cmd *customCommand) isSub() bool { return strings.Contains(cmd.name, "|") }

// registerCommand is redis.register_command. A library calls it while it is loaded.
func (ld *loader) registerCommand(c *lua.Call) int {
	if ld.loading == nil {
		ld.throw(c, "ERR redis.register_command can only be called on FUNCTION LOAD command")
	}
	if c.N() != 1 || !c.Arg(1).IsTable() {
		ld.throw(c, "ERR redis.register_command takes one table of named arguments")
	}
	t := c.Arg(1).Table()
	cmd := &customCommand{function: function{lib: ld.loading}}
	cmd.spec = command.Spec{Arity: -1, Group: command.GroupScripting, Since: "extension",
		Summary:    "A command of the function library " + ld.loading.name + ".",
		Complexity: "Depends on the function that is executed."}
	luaarg.Each(t, func(k, v lua.Value) {
		if !k.IsString() || !ld.commandField(c, cmd, k.Str(), v) {
			ld.throw(c, "ERR unknown argument given to redis.register_command")
		}
	})
	switch {
	case !validCommandName(cmd.name):
		ld.throw(c, "ERR redis.register_command must get a name of letters, digits, '.', '_' and '-' with a '.' in it")
	case cmd.callback.IsNil():
		ld.throw(c, "ERR redis.register_command must get a callback argument")
	}
	if !ld.loading.Claim(cmd.name) {
		ld.throw(c, "ERR Command already exists in the library")
	}
	cmd.finish(ld.host)
	ld.loading.commands = append(ld.loading.commands, cmd)
	return c.Return0()
}

// finish completes the command's Spec once all arguments are read.
func (cmd *customCommand) finish(host loaderHost) {
	s := &cmd.spec
	s.Name = cmd.name
	use := command.RW | command.Access | command.Update
	if cmd.flags&flagNoWrites != 0 {
		s.Flags, use = command.ReadOnly, command.RO|command.Access
	} else {
		s.Flags = command.Write
		if cmd.flags&flagAllowOOM == 0 {
			s.Flags |= command.DenyOOM
		}
	}
	for i := range s.Keys {
		s.Keys[i].Use = use
	}
	if s.Syntax == "" {
		s.Syntax = "[arg [arg ...]]"
	}
	s.Do = func(c *command.Ctx) error { return host.callCustom(c, cmd) }
	s.After = host.account
}

func validCommandName(s string) bool {
	for _, c := range []byte(s) {
		if !('a' <= c && c <= 'z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-') {
			return false
		}
	}
	return len(s) <= 64 && strings.Contains(strings.Trim(s, "."), ".")
}

// commandField reads one named argument. It returns false if no argument has that name.
func (ld *loader) commandField(c *lua.Call, cmd *customCommand, field string, v lua.Value) bool {
	text := func() string {
		b, ok := c.ToBytes(v)
		if !ok {
			ld.throw(c, "ERR "+field+" argument given to redis.register_command must be a string")
		}
		return string(b)
	}
	switch field {
	case "name":
		cmd.name = strings.ToLower(text())
	case "callback":
		if !v.IsFunction() {
			ld.throw(c, "ERR callback argument given to redis.register_command must be a function")
		}
		cmd.callback = v
	case "arity":
		n := 0
		if v.IsNumber() {
			n = int(v.Number())
		}
		if n == 0 {
			ld.throw(c, "ERR arity argument given to redis.register_command must be a number that is not 0")
		}
		cmd.spec.Arity = n
	case "flags":
		ld.readFlags(c, &cmd.function, v)
	case "summary":
		cmd.spec.Summary = text()
	case "args":
		cmd.spec.Syntax = text()
	case "keys":
		ld.commandKeys(c, cmd, v)
	default:
		return false
	}
	return true
}

// commandKeys reads keys={first=, last=, step=} or keys={numkeys=position}. Positions count from 1, as in
// COMMAND INFO.
func (ld *loader) commandKeys(c *lua.Call, cmd *customCommand, v lua.Value) {
	if !v.IsTable() {
		ld.throw(c, "ERR keys argument given to redis.register_command must be a table")
	}
	n := map[string]int{"last": 0, "step": 1}
	luaarg.Each(v.Table(), func(k, e lua.Value) {
		name := ""
		if k.IsString() {
			name = k.Str()
		}
		if !e.IsNumber() || name != "first" && name != "last" && name != "step" && name != "numkeys" {
			ld.throw(c, "ERR keys argument given to redis.register_command has first, last and step, or numkeys")
		}
		n[name] = int(e.Number())
	})
	at, counted := n["numkeys"]
	first, ranged := n["first"]
	switch {
	case counted && !ranged && at >= 1:
		cmd.spec.Keys = []command.KeySpec{command.Counted(at, 0)}
	case ranged && !counted && first >= 1 && n["step"] >= 1:
		last := n["last"]
		switch {
		case last == 0:
			last = first
			fallthrough
		case last >= first:
			last -= first
		case last > 0:
			ld.throw(c, "ERR keys argument given to redis.register_command has a last key before the first")
		}
		cmd.spec.Keys = []command.KeySpec{command.From(first, last, n["step"], 0)}
	default:
		ld.throw(c, "ERR keys argument given to redis.register_command has first, last and step, or numkeys")
	}
}

// callCustom runs a custom command for a client, or inside the script that called it.
func (r *Runtime) callCustom(c *command.Ctx, cmd *customCommand) error {
	refs, ok := cmd.spec.KeyRefs(r.refs[:0], c.Args)
	r.refs = refs[:0]
	if !ok {
		return command.Error("ERR Invalid arguments specified for command")
	}
	if r.run.active {
		keys, args := cmd.splitArgs(c.Args, refs)
		return r.callNested(c, &cmd.function, keys, args)
	}
	if err := r.admit(c, cmd.flags, false); err != nil {
		return err
	}
	owner, err := r.ownerOf(c, &cmd.function)
	if err != nil {
		return err
	}
	r.begin(c, cmd.name, scriptLimits{flags: cmd.flags}, false, cmd.stats, cmd.profile)
	r.runAs(owner, &cmd.function)
	r.run.function = true
	r.hook(cmd.lib.proto)
	keys, args := cmd.splitArgs(c.Args, refs)
	return r.runCallback(&cmd.function, keys, args)
}

// customCommand finds a custom command by its name in any case.
func (ld *loader) customCommand(name []byte) *customCommand {
	low := strings.ToLower(string(name))
	if cmd := cmp.Or(ld.libs.commands[low], ld.modules.bundled[low]); cmd != nil && cmd.spec.Sub == nil {
		return cmd
	}
	return nil
}

// splitArgs divides the arguments behind the command's name into keys and others. The argument that counts
// the keys is in neither list.
func (cmd *customCommand) splitArgs(args [][]byte, refs []command.KeyRef) (keys, others [][]byte) {
	skip := -1
	if k := cmd.spec.Keys; len(k) > 0 && k[0].KeyNum {
		skip = k[0].Index
	}
	next := 0
	slices.SortFunc(refs, func(a, b command.KeyRef) int { return a.Arg - b.Arg })
	for i := 1; i < len(args); i++ {
		switch {
		case next < len(refs) && refs[next].Arg == i:
			keys = append(keys, args[i])
			next++
		case i != skip:
			others = append(others, args[i])
		}
	}
	return keys, others
}

// callNested runs a custom command or a function for the script that called it, in the same run, unit and budget. It saves
// the state of the outer redis.call and restores it, because the callback calls commands too.
func (r *Runtime) callNested(c *command.Ctx, cmd *function, keys, args [][]byte) error {
	u := &r.run
	if u.depth >= maxNested {
		return errNesting
	}
	if err := cmp.Or(r.libs.mayUse(u, cmd.lib), r.checkNested(c, cmd)); err != nil {
		return err
	}
	r.useLibrary(cmd.lib)
	frames := u.frames // a calling module's keys and reply rules do not apply here
	u.frames = module.Frames{Named: frames.Named}
	defer func() {
		u.popFrames()
		u.frames = frames
	}()
	outer := r.enterNested(cmd)
	native := outer.native
	k, a := r.newArgs(keys, args)
	body := native.NewFunction(cmd.name, func(c *lua.Call) int { return c.CallCallback(cmd.callback, k, a) })
	results := native.CallMulti(r.state.Global("xpcall"), body, r.errorHandler)
	ok, v := r.leaveNested(&outer, results)
	if ok {
		r.reply(&u.sink, v, 0) // before Hold: a long reply must be interruptible
	}
	native.Pop(results)
	r.state.Hold()
	if !ok {
		return command.Error(oneLine(v.Str()))
	}
	return nil
}

const errNesting command.Error = "ERR custom commands call each other too deeply"

// outerCall is the state of a redis.call whose command is written in Lua.
type outerCall struct {
	ctx      command.Ctx
	argv     [][]byte
	text     []byte
	native   *lua.Call
	proto    int
	readOnly bool
	form     replyForm
}

// enterNested prepares the run for the callback of cmd, and releases the memory limit that redis.call holds.
func (vm *interpreter) enterNested(cmd *function) outerCall {
	u := &vm.run
	o := outerCall{u.ctx, u.argv, u.text, u.native, u.sink.proto, u.script.ReadOnly, u.sink.form}
	u.argv, u.text = nil, nil
	u.script.ReadOnly = o.readOnly || cmd.flags&flagNoWrites != 0
	u.depth++
	vm.state.Release()
	u.sink.reset(vm, 2)
	return o
}

// leaveNested restores the outer call, and returns the first two results of the protected call of the callback.
func (vm *interpreter) leaveNested(o *outerCall, results int) (ok bool, v lua.Value) {
	u := &vm.run
	u.depth--
	u.ctx, u.argv, u.text, u.native, u.script.ReadOnly = o.ctx, o.argv, o.text, o.native, o.readOnly
	u.sink.reset(vm, o.proto)
	u.sink.form = o.form
	if results > 1 {
		v = o.native.Pushed(1 - results)
	}
	return o.native.Pushed(-results).Truthy(), v
}

// errorText is the error handler of nested commands. It turns the thrown value into the text of an error
// reply.
func (vm *interpreter) errorText(c *lua.Call) int {
	return c.Return1(c.NewText(vm.thrownText(c.Arg(1))))
}

// maxNested is how many custom commands may call each other in a chain.
const maxNested = 32

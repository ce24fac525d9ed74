package scripting

// Functions and commands with the flag run-as-owner. Package trigger stores who owns a library, and decides who may change it.
//
// Only the library's own code, and that of the libraries it requires, may run with the owner's permissions. So:
//
//   - The library keeps no state in Lua, where a script could leave a function for it (checkOwnerCode). A variable that only a
//     required library's own functions assign is allowed, until a caller stores code in it (refuseStoredCode).
//   - It uses no library that can be replaced without the permission to deploy it (mayUse), and compiles no text.
//   - A script of another user cannot call it (checkNested). That script would share its Lua stack, its limits and its undo.
//   - Only the owner can debug it, because the debugger evaluates code.

import (
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/scripting/lua"
)

// ownerFunctions returns the names of the library's functions and commands that run as its owner.
func (lib *library) ownerFunctions() (names []string) {
	for _, f := range lib.functions {
		if f.flags&flagOwner != 0 {
			names = append(names, f.name)
		}
	}
	for _, cmd := range lib.commands {
		if cmd.flags&flagOwner != 0 {
			names = append(names, cmd.name)
		}
	}
	return names
}

// OwnedLibrary returns the library whose owner's permissions the running code has, or "".
func (r *Runtime) OwnedLibrary() string {
	if !r.run.active || r.run.owned == nil {
		return ""
	}
	return r.run.owned.name
}

// RunsAsOwner implements trigger.Code.
func (cs *callbacks) RunsAsOwner(library string) bool {
	lib := cs.libs.byName[library]
	return lib != nil && len(lib.ownerFunctions()) > 0
}

// Wakes implements trigger.Code.
func (cs *callbacks) Wakes(library string) bool {
	lib := cs.libs.byName[library]
	return lib != nil && lib.module.Wakes()
}

// FromFile implements trigger.Code.
func (cs *callbacks) FromFile(library string) bool {
	lib := cs.libs.byName[library]
	return lib != nil && lib.fromFile()
}

// Waiting implements trigger.Code.
func (cs *callbacks) Waiting(libraries []string) (names []string) {
	for queue := slices.Clone(libraries); len(queue) > 0; queue = queue[1:] {
		for lib := range cs.libs.neededBy[queue[0]] {
			if lib.failed != nil && !slices.Contains(names, lib.name) {
				names, queue = append(names, lib.name), append(queue, lib.name)
			}
		}
	}
	return names
}

// required returns the names of the libraries that lib requires, directly or through others.
func (l *libraries) required(lib *library) []string {
	names := slices.Clone(lib.needs)
	for i := 0; i < len(names); i++ {
		if other := l.byName[names[i]]; other != nil {
			names = append(names, slices.DeleteFunc(slices.Clone(other.needs), func(n string) bool { return slices.Contains(names, n) })...)
		}
	}
	return names
}

// checkOwnerCode refuses a library that runs as its owner and keeps state in Lua.
func (lib *library) checkOwnerCode() error {
	const prefix = "ERR Error registering functions: ERR "
	switch names := lib.ownerFunctions(); {
	case len(names) == 0:
	case lib.stateIn != "":
		return command.Error(prefix + names[0] + " has the flag 'run-as-owner', but the required library '" + lib.stateIn +
			"' can keep state in Lua, which other users could change: keep it in keys, and export constant tables")
	case lib.changeable:
		return command.Error(prefix + names[0] + " has the flag 'run-as-owner', but the library keeps state in a top-level variable, " +
			"which other users could change: keep it in keys")
	}
	return nil
}

// ownerOf returns the user whose permissions f has in the call c, or "" for the caller's.
func (vm *interpreter) ownerOf(c *command.Ctx, f *function) (string, error) {
	if f.flags&flagOwner == 0 || vm.opt.Triggers == nil { // nil: a replay, which runs no commands
		return "", nil
	}
	owner, err := vm.opt.Triggers.FunctionOwner(f.lib.name)
	if err == nil && vm.session != nil && vm.userOf(c) != owner {
		err = command.Error("NOPERM '" + f.name + "' runs as the owner of its library, so only that user can debug it")
	}
	return owner, err
}

// runAs follows begin. It gives the run of f the permissions of owner, which is a result of ownerOf.
func (vm *interpreter) runAs(owner string, f *function) {
	if f.flags&flagOwner != 0 {
		vm.becomeOwner(owner, f.lib)
	}
}

func (vm *interpreter) becomeOwner(owner string, lib *library) {
	vm.run.script.Owner, vm.run.owned = owner, lib
	vm.state.RefuseCompiling("a function that runs as its owner cannot compile code")
	if vm.opt.RunsAs != nil {
		vm.opt.RunsAs(owner)
	}
}

// checkNested refuses the redis.call of a command that runs as its owner, unless the calling code has that user's permissions already.
func (vm *interpreter) checkNested(c *command.Ctx, cmd *function) error {
	owner, err := vm.ownerOf(c, cmd)
	if user := vm.run.script.Owner; err == nil && owner != "" && owner != user && (user != "" || owner != vm.userOf(c)) {
		return command.Error("NOPERM '" + cmd.name + "' runs as the owner of its library, so another user's script cannot call it")
	}
	return err
}

// seesOwner reports whether the client of c may see what the owner of a library has read. owner is "" for ordinary code.
func (vm *interpreter) seesOwner(c *command.Ctx, owner string) bool {
	return owner == "" || vm.userOf(c) == owner || disclose.AllData(c)
}

// checkInspection refuses a command that would show how f runs, unless the client may see the data of its owner.
func (vm *interpreter) checkInspection(c *command.Ctx, f *function) error {
	owner, err := vm.ownerOf(c, f)
	if err == nil && !vm.seesOwner(c, owner) {
		return command.Error("NOPERM '" + f.name + "' runs as the owner of its library: this needs that user, or permission to DUMP all keys")
	}
	return err
}

// caller is redis.caller(). It returns the name of the calling ACL user, or nil in a trigger or job.
func (vm *interpreter) caller(c *lua.Call) int {
	return c.Return1(vm.tapeValue(c, "redis.caller", func() lua.Value {
		if vm.run.script.Callback {
			return lua.Nil
		}
		return c.NewText(vm.userOf(vm.run.caller))
	}))
}

// replyOwner adds two fields to FUNCTION LIST ALL, for a library that has such functions or a wake callback.
func (vm *interpreter) replyOwner(out command.Reply, library string, functions []string) {
	out.BulkString("run_as_owner")
	out.Array(len(functions))
	for _, name := range functions {
		out.BulkString(name)
	}
	out.BulkString("owner")
	if vm.opt.Triggers != nil {
		ownerOf := vm.opt.Triggers.FunctionOwner
		if len(functions) == 0 {
			ownerOf = vm.opt.Triggers.WakeOwner
		}
		if owner, err := ownerOf(library); err == nil {
			out.BulkString(owner)
			return
		}
	}
	out.Nil()
}

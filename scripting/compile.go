package scripting

// The setting of the compiler to machine code. The command loop changes it, and RDB callbacks read it on any goroutine.

import (
	"sync/atomic"

	"github.com/evald/evald/scripting/lua"
)

// compileMode passes lua-compile to the Lua states of RDB callbacks.
type compileMode struct{ value atomic.Uint32 }

func (m *compileMode) get() lua.Compile     { return lua.Compile(m.value.Load()) }
func (m *compileMode) set(what lua.Compile) { m.value.Store(uint32(what)) }

// SetCompile chooses whose hot code runs as machine code, including code that is already loaded. A new Runtime compiles nothing.
func (r *Runtime) SetCompile(what lua.Compile) {
	r.state.SetCompile(what)
	r.modules.compiles.set(what)
}

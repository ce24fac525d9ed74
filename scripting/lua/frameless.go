package lua

// Calls without frames. Most natives never look at the call stack, so Lua calls them without putting them there. Machine code does the
// same with the Lua functions that it has inlined.
//
// Whatever reads or extends the call stack, other than the interpreter itself, first calls showCalls. That includes every error.

import (
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// hiddenCalls says what is missing from a thread's call stack.
type hiddenCalls struct {
	exit      *jit.Exit // if not nil, the call instruction that machine code has left to Go; Thread.depth is that of its entered function
	frameless bool      // the running native has no frame yet
	wanted    int32     // the results of that native
}

// showCalls completes the call stack.
func (t *Thread) showCalls() {
	if t.call.frameless || t.call.exit != nil {
		t.addHiddenCalls()
	}
}

//go:noinline
func (t *Thread) addHiddenCalls() {
	c := &t.call
	if e := c.exit; e != nil {
		c.exit = nil
		t.restoreCalls(t.depth, jit.Position{Frame: e.Frame, PC: e.PC + 1})
	}
	if c.frameless {
		c.frameless = false
		t.pushCall(c.base-1, c.base, int(c.wanted), 0)
	}
}

// opNative carries out the call instruction i in the frame ci. The slice has steps left, and the call stack has room.
//
//go:noinline
func (t *Thread) opNative(f *native, ci *callInfo, i uint64) {
	fn := ci.base + int(operandA(i)/uint64(valueSize))
	top := fn + int(operandB(i))
	if operandB(i) == 0 {
		top = t.top
	}
	t.reserveTo(top + nativeSlots)
	t.callFrameless(f, fn, top, int(operandC(i))-1)
}

// callFrameless calls the native at fn with the arguments below top. Both stacks have room for it.
func (t *Thread) callFrameless(f *native, fn, top, wanted int) {
	c := &t.call
	t.top, c.base, c.n, c.wanted, c.frameless = top, fn+1, top-fn-1, int32(wanted), true
	n := t.s.runNative(f, c)
	if !c.frameless {
		t.depth--
	}
	c.frameless = false
	if n != 1 || wanted > 1 {
		t.moveResults(fn, t.top-n, n, wanted)
		return
	}
	stack := unsafe.Pointer(unsafe.SliceData(t.stack))
	*register(stack, fn), t.top = *register(stack, t.top-1), fn+1
}

func (s *State) runNative(f *native, c *Call) int {
	if len(s.views) > 0 && !f.keepsViews {
		s.closeListedViews()
	}
	s.nativeStart = s.bytes
	return f.fn(c)
}

package lua

// Calls: entering functions, protected calls, returning results, and running Lua from Go.

import "unsafe"

// Functions that the interpreter carries out itself, because they must not take a Go frame.
const (
	specialNone = iota
	specialPcall
	specialXpcall
	specialYield
	specialNext
)

// callValue calls the function at stack index fn. Its arguments are above it, up to top. The results replace
// the function, and top is then behind the last one. The call counts as a C level.
func (t *Thread) callValue(fn, results int) { t.callFromGo(fn, results, t.depth == 0) }

// callFromGo is callValue. callback says that the host calls this function again and again.
func (t *Thread) callFromGo(fn, results int, callback bool) {
	s := t.s
	t.showCalls()
	s.nC++
	if s.nC >= maxCLevels {
		t.cStackOverflow()
	}
	held, level := s.nativeStart-s.bytes, t.depth
	s.nativeHeld += held
	switch v := t.stack[fn]; {
	case v.n == tagFunction:
		f := v.closure()
		t.enterLua(f, fn, t.top-fn-1, results, callFresh)
		switch {
		case callback && f.p.class&s.compiles != 0 && t.runCallback(f):
		case f.p.leaf: // it cannot start a pcall, so there is no error to catch
			t.run()
		default:
			t.execute(level, noFunction, results)
		}
	case v.n == tagNative && v.native().special == specialNone:
		t.callNative(v.native(), fn, t.top-fn-1, results, callFresh)
	default:
		t.execute(level, fn, results)
	}
	s.closeViews()
	s.nativeHeld -= held
	s.nativeStart = s.bytes + held
	s.nC--
	if results != multipleResults {
		t.top = fn + results
	}
}

func (t *Thread) cStackOverflow() {
	s := t.s
	if s.nC == maxCLevels {
		t.runtimeError("C stack overflow")
	}
	if s.nC >= maxCLevels+maxCLevels/8 {
		t.raise(s.errorInHandler(), false)
	}
}

const noFunction = -1

// execute calls the function at fn, unless one has been entered, and runs until the call stack is back at that level. Errors that a pcall
// inside catches are handled here. Others pass through.
func (t *Thread) execute(level, fn, results int) {
	done := t.start(level, fn, results)
	for !done {
		done = t.resumeRun(level)
	}
}

func (t *Thread) start(level, fn, results int) (done bool) {
	defer t.catch(level, &done)
	if fn == noFunction || t.precall(fn, t.top-fn-1, results, callFresh) {
		t.run()
	}
	return true
}

func (t *Thread) resumeRun(level int) (done bool) {
	defer t.catch(level, &done)
	if t.failProtected() {
		return true
	}
	t.run()
	return true
}

// catch is deferred around the interpreter. It recovers from an error if there is a pcall above level on the
// call stack. That pcall becomes the running function, so that failProtected can end it.
func (t *Thread) catch(level int, done *bool) {
	if *done {
		return
	}
	s := t.s
	if s.throwing == 0 || s.stopErr != nil || s.cur != t {
		return
	}
	i := t.depth
	for i > level && t.ci[i].flags&callProtected == 0 {
		i--
	}
	if i <= level {
		return
	}
	if _, ok := recover().(thrown); !ok {
		panic("lua: a panic that is not an error went through the interpreter")
	}
	s.throwing = 0
	t.depth = i
}

// failProtected ends the running pcall with the error in s.errValue. If another error is raised meanwhile, an
// outer pcall gets it.
func (t *Thread) failProtected() (fresh bool) {
	s := t.s
	ci := &t.ci[t.depth]
	if ci.flags&callProtected == 0 {
		panic("lua: an error was caught where there is no pcall")
	}
	ci.flags &^= callProtected
	t.closeUpvalues(ci.base)
	s.nC = int(ci.cLevels)
	t.handler = int(ci.oldHandler)
	v := s.errValue
	s.errValue = Nil
	fn := ci.fn
	t.reserveTo(fn + 3)
	t.unwound()
	t.stack[fn] = Value{n: tagFalse}
	t.stack[fn+1] = v
	t.top = fn + 3
	n := 2
	if ci.flags&callHandler == 0 && v.n == tagTable {
		// sic: Redis's pcall gives the err field of an error table, and the table with the field behind it if that
		// field is no string.
		e := t.index(v, s.events[eventErr].value())
		if e.n == tagString || e.n > maxTag {
			t.stack[fn+1] = e
		} else {
			t.stack[fn+2] = e
			n = 3
		}
	}
	return t.postCall(fn, n)
}

// precall calls the function at fn with n arguments. It returns true if a Lua function has been entered,
// which the interpreter must now run. Otherwise the call is over, and its results are in place.
func (t *Thread) precall(fn, n, results int, flags uint8) bool {
	for {
		v := t.stack[fn]
		if v.n == tagFunction {
			t.enterLua(v.closure(), fn, n, results, flags)
			return true
		}
		if v.n != tagNative {
			t.callMeta(v, fn, n)
			n++
			continue
		}
		f := v.native()
		switch f.special {
		case specialPcall:
			t.enterPcall(fn, n, results, flags)
			if n == 0 {
				t.runtimeErrorIn("bad argument #1 to '?' (value expected)")
			}
			fn, n, results, flags = fn+1, n-1, multipleResults, callGuarded
		case specialXpcall:
			t.enterXpcall(fn, n, results, flags)
			fn, n, results, flags = fn+2, 0, multipleResults, callGuarded
		case specialYield:
			t.pushCall(fn, fn+1, results, flags)
			t.runtimeError("attempt to yield across metamethod/C-call boundary")
		default:
			t.callNative(f, fn, n, results, flags)
			return false
		}
	}
}

func (t *Thread) runtimeErrorIn(text string) { t.runtimeError("%s", text) }

// callMeta puts the __call metamethod of the value at fn in front of it.
func (t *Thread) callMeta(v Value, fn, n int) {
	m := t.s.metamethod(v, eventCall)
	if !m.IsFunction() {
		t.typeError(v, fn, "call")
	}
	t.top = fn + 1 + n
	t.reserve(1)
	copy(t.stack[fn+1:fn+2+n], t.stack[fn:fn+1+n])
	t.stack[fn] = m
	t.top++
}

// enterLua makes the frame of a Lua function.
func (t *Thread) enterLua(f *closure, fn, n, results int, flags uint8) {
	p := f.p
	base := fn + 1
	if p.vararg != 0 {
		base = t.adjustVarargs(p, fn, n)
	} else {
		t.reserveTo(base + int(p.maxStack))
		for i := n; i < int(p.numParams); i++ {
			t.stack[base+i] = Nil
		}
	}
	ci := t.pushCall(fn, base, results, flags)
	ci.cl = f
	ci.pc = p.codeStart()
	t.top = base + int(p.maxStack)
}

// adjustVarargs moves the fixed parameters above the arguments and returns the base of the frame, which
// begins there. The varargs stay below the frame.
func (t *Thread) adjustVarargs(p *Proto, fn, n int) int {
	fixed := int(p.numParams)
	t.reserveTo(fn + 1 + n + fixed + int(p.maxStack) + 1)
	for ; n < fixed; n++ {
		t.stack[fn+1+n] = Nil
	}
	base := fn + 1 + n
	for i := range fixed {
		t.stack[base+i] = t.stack[fn+1+i]
		t.stack[fn+1+i] = Nil
	}
	t.stack[base+fixed] = Nil // the local arg, if it is there but not wanted
	if p.vararg&varargNeeds != 0 {
		extra := n - fixed
		t.top = base + fixed
		arg := newTable(t.s, extra, 1)
		for i := range extra {
			arg.setInt(t.s, int64(i)+1, t.stack[fn+1+fixed+i])
		}
		arg.setText(t.s, "n", Number(float64(extra)))
		t.stack[base+fixed] = arg.value()
	}
	return base
}

func (t *Thread) enterPcall(fn, n, results int, flags uint8) {
	s := t.s
	ci := t.pushCall(fn, fn+1, results, flags|callProtected)
	ci.cLevels = int32(s.nC)
	ci.oldHandler = int32(t.handler)
	t.handler = -1
	t.top = fn + 1 + n
	s.nC++
	if s.nC >= maxCLevels {
		t.cStackOverflow()
	}
}

// enterXpcall makes the frame of xpcall(f, handler): the handler becomes its first register, f the second.
func (t *Thread) enterXpcall(fn, n, results int, flags uint8) {
	if n < 2 {
		t.pushCall(fn, fn+1, results, flags)
		t.call.base, t.call.n, t.top = fn+1, n, fn+1+n
		t.call.ArgError(2, "value expected")
	}
	t.stack[fn+1], t.stack[fn+2] = t.stack[fn+2], t.stack[fn+1]
	t.enterPcall(fn, 2, results, flags|callHandler)
	t.handler = fn + 1
	t.top = fn + 3
}

// callNative runs a native with n arguments and delivers its results.
func (t *Thread) callNative(f *native, fn, n, results int, flags uint8) {
	base := fn + 1
	t.reserveTo(base + n + nativeSlots)
	t.pushCall(fn, base, results, flags)
	t.top = base + n
	t.call.base, t.call.n = base, n
	nres := t.s.runNative(f, &t.call)
	t.postCall(t.top-nres, nres)
}

// callFromLua carries out the call instruction i for f, a native that is not special.
func (t *Thread) callFromLua(f *Value, i uint64) {
	if t.isPlainNative(f) {
		t.opNative(f.native(), &t.ci[t.depth], i)
	} else {
		t.opCall(i)
	}
}

// moveResults moves n values from first down to dst, and adjusts them to the number that the caller wants, which may be multipleResults.
func (t *Thread) moveResults(dst, first, n, wanted int) {
	if wanted < 0 {
		wanted = n
	}
	stack := unsafe.Pointer(unsafe.SliceData(t.stack))
	for j := range wanted {
		if to := register(stack, dst+j); j < n {
			*to = *register(stack, first+j)
		} else {
			to.n = tagNil
		}
	}
	t.top = dst + wanted
}

// postCall ends the running function. Its n results start at stack index first, and move to where the caller
// wants them. If the caller is a pcall, it ends too. fresh reports whether Go code waits for the return.
func (t *Thread) postCall(first, n int) (fresh bool) {
	s := t.s
	for {
		ci := &t.ci[t.depth]
		t.depth--
		dst := ci.fn
		t.moveResults(dst, first, n, int(ci.results))
		if ci.flags&callBoundary != 0 {
			s.nC--
		}
		if ci.flags&callFresh != 0 {
			return true
		}
		parent := &t.ci[t.depth]
		if parent.flags&callProtected == 0 {
			return false
		}
		s.nC = int(parent.cLevels)
		t.handler = int(parent.oldHandler)
		if parent.flags&callHandler != 0 {
			copy(t.stack[parent.fn+1:], t.stack[dst:dst+n])
		}
		first = parent.fn
		t.stack[first] = Value{n: tagTrue}
		n++
	}
}

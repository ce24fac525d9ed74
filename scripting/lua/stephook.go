package lua

// Step hooks: a profiler's function is called before each instruction of the hooked functions. They are line hooks (linehook.go) that
// need no slices of one step, which would make library functions many times slower.

// A Step is the instruction that runs next.
type Step struct {
	Row     int
	NewLine bool // see HookLines
	Plain   bool // it neither calls nor allocates, so it usually takes about a nanosecond
}

// HookSteps is HookLines for every instruction, with any Budget. UnhookLines ends it.
//
// row returns the row of p that the run has reached, also after UnhookLines. Code of other chunks counts for the row that has called it,
// and the jump back of a loop for the loop's first row. It returns 0 outside of p.
func (s *State) HookSteps(p *Proto, step func(Step)) (row func() int) {
	s.UnhookLines()
	h := &lineHook{step: step, p: p, code: make(map[*Proto][]uint64), last: make(map[*Thread][]int)}
	s.hook, s.atLoop = h, false
	h.add(p)
	return func() int {
		s.cur.showCalls()
		for t, i := s.cur, s.cur.depth; i > 0; i-- {
			switch ci := &t.ci[i]; {
			case ci.cl == nil || h.code[ci.cl.p] == nil:
			case s.atLoop && i == t.depth:
				return ci.cl.p.loopRow(ci.nextPC())
			default:
				return ci.cl.p.row(t.currentPC(i))
			}
		}
		return 0
	}
}

// tellStep calls the step hook for the instruction at pc.
func (h *lineHook) tellStep(s *State, p *Proto, pc int, newLine bool) {
	if p.jumpsTo(pc) == pc { // only the end of a slice hooks it again
		s.stepsBefore -= s.steps
		s.steps = 0
	}
	plain := true
	switch p.code[pc].op() {
	case opCall, opTailCall, opReturn, opTForLoop, opConcat, opNewTable, opSetTable, opSetList, opClosure, opVararg:
		plain = false
	}
	h.step(Step{Row: p.row(pc), NewLine: newLine, Plain: plain})
}

// jumpsTo returns where the instruction at pc can jump, or -1.
func (p *Proto) jumpsTo(pc int) int {
	if isTest(p.code[pc].op()) {
		pc++
	}
	if op := p.code[pc].op(); op != opJmp && op != opForLoop && op != opForPrep {
		return -1
	}
	return pc + 1 + p.code[pc].sbx()
}

// loopRow returns the first row of the loop that jumps back to header. A for loop begins one instruction earlier.
func (p *Proto) loopRow(header int) int {
	if header > 0 {
		if op := p.code[header-1].op(); op == opForPrep || op == opJmp && p.code[p.jumpsTo(header-1)].op() == opTForLoop {
			header--
		}
	}
	return p.row(header)
}

// loopSliceEnds is sliceEnds after the jump back of a loop.
func (s *State) loopSliceEnds() {
	s.atLoop = true
	s.sliceEnds()
	s.atLoop = false
}

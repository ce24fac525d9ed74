package lua

// The budget of a run: steps and bytes. The host is called whenever a slice of the steps is used up.

import "errors"

// ErrMemory stops a run whose values take more than Budget.Memory.
var ErrMemory = errors.New("not enough memory")

// Budget limits one run. It is set before Run with SetBudget and stays until the next SetBudget.
type Budget struct {
	// Slice is how many steps pass between two calls of OnSlice. 0 means DefaultSlice. A step is about one
	// loop turn, one call, or one byte of work in a library function.
	Slice int
	// OnSlice is called when a slice is used up, and also while something takes long by the clock, such as a
	// big allocation. It runs on the goroutine of the run, and must not run Lua in the same State. If it
	// returns an error, the run stops with that error, and nothing in Lua can catch it. It may be nil.
	OnSlice func() error
	// Memory is how many bytes the values of a run may take; 0 is no limit.
	Memory int64
	// OnLap is called whenever a run has allocated another lap: a sixteenth of Memory, but no less than
	// MinLap. A host can use it to slow down a run that makes much garbage. If wait is not nil, the run
	// pauses until wait returns, and OnSlice is called meanwhile. OnLap may be nil.
	OnLap func() (wait func())
	// Afford is asked, about every MinLap and before a larger allocation, whether the process can take that many more bytes.
	// If not, it may return a function that frees memory. The run waits for that as for OnLap, and asks once more with again
	// set. A last refusal stops the run with ErrMemory. Afford may be nil.
	Afford func(bytes int64, again bool) (ok bool, collect func())
	// Rest leaves the processor to others for some 50 us. It is called while another goroutine works for the run, such
	// as one that allocates a big block. It may be nil.
	Rest func()
}

// MinLap is the shortest lap, in bytes.
const MinLap = 4 << 20

// DefaultSlice is some 50 to 500 microseconds of work.
const DefaultSlice = 20000

const noMemoryLimit = 1 << 60

// allowance is what a run has used of its Budget, and what is left. The start of a run replaces it as a whole.
type allowance struct {
	steps, bytes            int64 // left of the present slice, and of the present lap
	slicesUsed              int64
	stepsBefore             int64 // used in slices of another length
	nativeHeld, nativeStart int64 // for counting what natives allocate, see recount
	unopened                int64 // bytes left for later laps
	lapStart                int64 // bytes that were left at the last call of OnLap
	outside                 int64 // bytes that the host holds for the run
	shortLeft               int   // blocks of short strings that the run may still begin
}

// A PreparedBudget is a Budget with which any number of runs can begin, without computing anything.
type PreparedBudget struct {
	budget Budget
	full   allowance
}

// Prepare returns b in the form that BeginRun takes.
func (b Budget) Prepare() PreparedBudget {
	if b.Slice <= 0 {
		b.Slice = DefaultSlice
	}
	if b.Memory <= 0 {
		b.Memory = noMemoryLimit
	}
	return PreparedBudget{b, b.full()}
}

// full returns the allowance of a run that has a whole slice and has used no bytes.
func (b *Budget) full() allowance {
	bytes := b.nextLap(b.Memory)
	return allowance{steps: int64(b.Slice), bytes: bytes, nativeStart: bytes, unopened: b.Memory - bytes, lapStart: b.Memory,
		shortLeft: min(max(int(b.Memory/(64*shortBlock)), minShortBlocks), maxShortBlocks)}
}

// SetBudget installs b for the runs that follow.
func (s *State) SetBudget(b Budget) {
	p := b.Prepare()
	s.budget, s.allowance = p.budget, p.full
}

// RefuseCompiling makes load and loadstring raise this error, until the end of the run that has begun.
func (s *State) RefuseCompiling(why string) { s.noCompiling = why }

// sliceUsed ends a slice. It stops the run if the host wants that.
func (s *State) sliceUsed() {
	if err := s.askHost(); err != nil {
		s.stop(err)
	}
}

// sliceEnds is sliceUsed between two instructions, where the run may be suspended.
func (s *State) sliceEnds() {
	s.between = true
	s.sliceUsed()
	s.between = false
}

// askHost begins the next slice and calls OnSlice. The error is that of OnSlice.
func (s *State) askHost() error {
	// One library call may have drawn several slices at once.
	n := 1 - s.steps/int64(s.budget.Slice)
	s.slicesUsed += n
	s.steps += n * int64(s.budget.Slice)
	if s.hook != nil {
		s.hook.restore()
	}
	if s.budget.OnSlice == nil {
		return nil
	}
	s.closeViews()
	return s.budget.OnSlice()
}

// Steps returns about how many steps the current or last run has used.
func (s *State) Steps() int64 {
	return s.stepsBefore + s.slicesUsed*int64(s.budget.Slice) + int64(s.budget.Slice) - s.steps
}

// SetSlice changes the length of the running script's slices, and begins a new one. OnSlice may call it.
func (s *State) SetSlice(steps int) {
	s.stepsBefore = s.Steps()
	s.budget.Slice, s.slicesUsed, s.steps = steps, 0, int64(steps)
}

// charge draws n bytes from the byte budget. It is called before the bytes are allocated. Garbage counts
// until the budget looks used up: only then the live objects are counted.
func (s *State) charge(n int64) {
	s.bytes -= n
	if s.bytes < 0 {
		s.recount(n)
	}
}

// chargeString charges for a string of n bytes.
func (s *State) chargeString(n int) { s.charge(stringSize(n)) }

// stringSize returns about what Go's allocator takes for a string of n bytes.
func stringSize(n int) int64 {
	total := int64(n) + int64(stringHeader)
	if total <= 32 {
		return (total + 7) &^ 7
	}
	return (total + 15) &^ 15
}

// Memory returns how many bytes the values of the run take, with garbage that has not been noticed yet.
func (s *State) Memory() int64 { return s.budget.Memory - s.unopened - s.bytes }

// used is Memory without the multiples of hold, which fill the top four bits.
func (s *State) used() int64 { return max(0, s.Memory()<<4>>4) }

// recount counts the live objects, so that garbage no longer counts. It stops the run if less than a 32nd of
// the limit is left, because counting again and again near the limit would take too long. Memory that running
// natives have allocated counts as alive, even if it cannot be reached.
func (s *State) recount(wanted int64) {
	if !s.fits(wanted) {
		s.stop(ErrMemory)
	}
}

// fits is recount for callers that stop the run themselves. It reports whether the run may go on.
func (s *State) fits(wanted int64) bool {
	s.KeepAlive() // so that the pools do not hold much garbage
	if s.bytes+s.unopened >= 0 && !s.afford(wanted) {
		return false
	}
	if s.bytes < 0 && s.nextLap() {
		if s.barrierOpen() {
			s.traceIfDue()
		}
		return true
	}
	held := wanted
	if s.cur.inNative() {
		held = s.nativeStart - s.bytes
	}
	live := s.countLive() + held + s.nativeHeld + s.outside
	limit := s.budget.Memory
	if live > limit-limit/32 || !s.afford(wanted) {
		return false
	}
	s.share(limit - live)
	s.nativeStart, s.lapStart, s.tracedAt = s.bytes+held, limit-live, min(s.tracedAt, live)
	return true
}

// afford reports whether the process has room for wanted bytes and the next lap. Up to two thirds of what the run holds
// outside of Lua are yet to be allocated: they are the rows of its writes.
func (s *State) afford(wanted int64) bool {
	if s.budget.Afford == nil {
		return true
	}
	n := wanted + MinLap + s.outside/3*2
	ok, collect := s.budget.Afford(n, false)
	if !ok && collect != nil {
		aside(s, func() []byte { collect(); return nil })
		ok, _ = s.budget.Afford(n, true)
	}
	return ok
}

// affordCopy precedes the allocation of a block that replaces a smaller one. The budget is charged the difference, but the
// process holds both for a while.
func (s *State) affordCopy(bytes int64) {
	if bytes > MinLap && s.held == 0 && !s.afford(bytes) {
		s.stop(ErrMemory)
	}
}

// lap returns the bytes between two calls of OnLap.
func (b *Budget) lap() int64 { return max(b.Memory/16, MinLap) }

// nextLap returns how many of the bytes that are left a run may allocate before the host hears of it.
func (b *Budget) nextLap(left int64) int64 {
	if b.Afford != nil {
		return min(left, MinLap)
	}
	return min(left, b.lap())
}

// share divides the rest of the byte budget into a new lap and what is left for later laps.
func (s *State) share(left int64) {
	s.bytes = s.budget.nextLap(left)
	s.unopened = left - s.bytes
}

// nextLap begins a new lap. It returns false if the byte budget is used up.
func (s *State) nextLap() bool {
	if s.unopened == 0 {
		return false
	}
	drawn, left := s.bytes, s.bytes+s.unopened
	s.share(left)
	s.nativeStart += s.bytes - drawn
	if s.budget.OnLap != nil && s.lapStart-left >= s.budget.lap() {
		s.lapStart = left
		if wait := s.budget.OnLap(); wait != nil {
			aside(s, func() []byte { wait(); return nil })
		}
	}
	return s.bytes >= 0
}

// Outside sets how many bytes the run holds outside of Lua. They count for the byte budget. A lower number
// than before is noticed, like garbage, only when the live objects are counted.
func (s *State) Outside(n int64) {
	if more := n - s.outside; more > 0 {
		s.bytes -= more
		s.nativeStart -= more
	}
	s.outside = n
}

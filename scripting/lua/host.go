package lua

// More for the host: work that must not be interrupted, arguments, and memory outside of Lua.

import "math/bits"

// hold is more than any budget. While it is added to State.bytes, no charge stops the run.
const hold = 1 << 60

// Hold suspends the memory limit until Release, so that no host function is stopped half way. What is
// allocated meanwhile is charged all the same.
func (s *State) Hold() {
	s.bytes += hold
	s.held++
}

// Release ends Hold. If the budget is overdrawn it stops the run, as any charge does.
func (s *State) Release() {
	s.held--
	if s.bytes -= hold; s.bytes < 0 {
		s.recount(0)
	}
}

// NewArgs returns a list of strings. It has the size that it would have after filling it one by one, because the length of a table with
// holes depends on the size. NewArgs does not stop a run. If the strings do not fit the byte budget, the next charge does.
func (s *State) NewArgs(args [][]byte) *Table {
	s.Hold()
	t := newTable(s, listSize(len(args)), 0)
	for i, a := range args {
		if !s.Room(len(a)) {
			s.Exhaust()
			break
		}
		*t.slot(uint32(i)) = s.NewString(a)
	}
	s.Lift()
	return t
}

// listSize returns the size of the array part after n elements were appended.
func listSize(n int) int {
	if n == 0 {
		return 0
	}
	return 1 << bits.Len(uint(n-1))
}

// FormatNumber returns the text of a number as tostring gives it.
func FormatNumber(f float64) string { return string(formatNumber(nil, f)) }

// Stop ends the run with err, which nothing in Lua can catch. It is called from a native.
func (s *State) Stop(err error) { s.stop(err) }

// CurrentLine returns the line of the innermost Lua function that is running, 0 if there is none.
func (s *State) CurrentLine() int { return s.cur.trace().Line }

// Room reports, inside Hold, whether n more bytes are left.
func (s *State) Room(n int) bool {
	held := int64(s.held) * hold
	return s.bytes-int64(n) >= held || s.findRoom(int64(n), held)
}

func (s *State) findRoom(n, held int64) bool {
	s.bytes -= held + n
	ok := s.fits(n)
	s.bytes += held + n
	return ok
}

// Exhaust makes the next run end with ErrMemory, at its first charge. Hold may still be called before that run.
func (s *State) Exhaust() { s.Outside(hold / 2) }

// Settle stops the run if its budget is overdrawn. It follows calls of Outside, which does not stop the run
// itself.
func (s *State) Settle() {
	if s.bytes < 0 {
		s.recount(0)
	}
}

// Work draws n steps. It may stop the run.
func (s *State) Work(n int) {
	if s.steps -= int64(n); s.steps <= 0 {
		s.work(0)
	}
}

// AppendBytes is append(dst, src...) in pieces. dst must have room for src.
func (s *State) AppendBytes(dst, src []byte) []byte {
	n := len(dst)
	dst = dst[:n+len(src)]
	s.copyBytes(dst[n:], src)
	return dst
}

// GrowBytes returns a copy of b with room for size bytes. It copies in pieces, and charges nothing.
func (s *State) GrowBytes(b []byte, size int) []byte {
	return s.AppendBytes(allotBytes(s, size)[:0], b)
}

// Lift ends Hold between runs. If the budget is overdrawn, the next run ends at its first charge.
func (s *State) Lift() {
	s.bytes -= hold
	s.held--
}

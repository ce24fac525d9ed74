package lua

// What compiling costs. The parser reports its work as it goes, and memory before it allocates it.

import "unsafe"

// A Meter is told of the steps and bytes that compiling has taken since its last call, which is some microseconds ago. An error stops
// the compiler. A Meter may use the State, and may panic.
type Meter func(steps int, bytes int64) error

// meterError is the panic value for the error of a Meter.
type meterError struct{ err error }

// The Meter is called when so much has accumulated.
const (
	meteredSteps = 256
	meteredBytes = 4096
)

// The costs. Bytes include what the parser needs only for a while, and the unused capacity of slices.
const (
	tokenSteps       = 5
	sourcePiece      = 1024 // bytes of a long token, comment or space between two calls of the Meter
	instructionBytes = 2*int(unsafe.Sizeof(instruction(0))) + instructionSize
	lineBytes        = 2 * int(unsafe.Sizeof(lineRun{}))
	constantBytes    = 2 * int(valueSize)
	localBytes       = 2 * int(unsafe.Sizeof(localVar{}))
	internedBytes    = int(stringHeader) + 48 // with its entry of lexer.strings
	functionBytes    = int(unsafe.Sizeof(Proto{})) + 64
)

// metering collects the costs for a Meter.
type metering struct {
	meter        Meter // nil: nothing counts
	steps, bytes int
}

// spend can raise meterError.
func (m *metering) spend(steps, bytes int) {
	m.steps += steps
	m.bytes += bytes
	if m.steps >= meteredSteps || m.bytes >= meteredBytes {
		m.report()
	}
}

func (m *metering) report() {
	steps, bytes := m.steps, int64(m.bytes)
	m.steps, m.bytes = 0, 0
	if m.meter == nil {
		return
	}
	if err := m.meter(steps, bytes); err != nil {
		panic(meterError{err})
	}
}

// chargeRun is the Meter of loadstring: the budget of the running script pays.
func (s *State) chargeRun(steps int, bytes int64) error {
	s.work(steps)
	s.charge(bytes)
	return nil
}

package lua

// Why code does or does not run as machine code, for the profiler.

import (
	"fmt"

	"github.com/evald/evald/scripting/internal/jit"
)

// A Verdict says how a loop of the source runs, or a callback.
type Verdict struct {
	Line     int
	Compiled bool
	// Reason says why it is interpreted or, if it is compiled, what still returns to Go most often. It may be empty.
	Reason string
	// ReasonLine is the line that Reason is about, or 0.
	ReasonLine int
}

// The reasons for code that the compiler has yet to see.
const (
	NotHot     = "it has not run often enough"
	OnlyHooked = "every call so far was measured, which keeps the compiler from seeing it"
)

const noCodeMemory = "there is no memory for more machine code"

// Loops describes the loops of p and of the functions in it.
func (s *State) Loops(p *Proto) (list []Verdict) {
	byHeader := map[int]int{}
	for pc, header := range p.backEdges {
		l := s.describeLoop(p, pc, header)
		if i, ok := byHeader[header]; !ok {
			byHeader[header], list = len(list), append(list, l)
		} else if l.Compiled || list[i].Reason == NotHot {
			list[i] = l
		}
	}
	for _, q := range p.protos {
		list = append(list, s.Loops(q)...)
	}
	return list
}

func (s *State) describeLoop(p *Proto, pc, header int) Verdict {
	d := Verdict{Line: min(p.row(pc), p.row(header)), Reason: s.excluded(p)}
	if d.Reason != "" {
		return d
	}
	l := p.loops.find(header)
	d.Compiled = p.decoded != nil && p.decoded.Compiled(pc) && (l == nil || !l.abandoned)
	var blamed *jit.Exit
	if l != nil && p.loops.program != nil {
		blamed = p.loops.program.Blamed(func(e *jit.Exit) bool { return within(e, header, pc) })
	}
	switch {
	case l != nil && p.loops.program != nil && p.loops.program.Stopped != "":
		d.Reason = p.loops.program.Stopped
	case blamed != nil && (!d.Compiled || blamed.Hits > hotLoop):
		d.blame(p, blamed)
	case d.Compiled:
	case l == nil || !l.entry.Valid() && !l.abandoned:
		d.Reason = NotHot
	case !l.entry.Valid():
		d.Reason = noCodeMemory
	default:
		d.Reason = "it ends after too few iterations"
	}
	return d
}

// blame takes the reason of an exit. Its line and the name of what it calls are left out if it lies in another chunk than p.
func (d *Verdict) blame(p *Proto, e *jit.Exit) {
	d.Reason = e.Reason
	in := (*Proto)(e.Frame.Proto())
	if in.chunk() != p.chunk() {
		return
	}
	d.ReasonLine = in.row(e.PC)
	if i := in.code[e.PC]; i.op() == opCall || i.op() == opTailCall {
		if _, name := in.registerName(e.PC, i.a()); name != "" && name != "?" {
			d.Reason += fmt.Sprintf(" (%.60q)", name)
		}
	}
}

// chunk returns the main function of p's source.
func (p *Proto) chunk() *Proto {
	for p.parent != nil {
		p = p.parent
	}
	return p
}

// within reports whether an exit lies in a range of the entered function, or in a call from there.
func within(e *jit.Exit, first, last int) bool {
	pc := e.PC
	for f := e.Frame; f.Caller != nil; f = f.Caller {
		pc = f.CallPC
	}
	return pc >= first && pc <= last
}

// Callback describes a function that the host calls. If f is nil, that is the main function of code. Its line is 0 if it lies elsewhere.
func (s *State) Callback(code *Proto, f Value) (d Verdict) {
	p, cl := code, code.main
	switch f.n {
	case tagFunction:
		p, cl = f.closure().p, f.closure()
	case tagNative:
		return Verdict{Reason: "it is a function in Go"}
	}
	if p.chunk() == code {
		d.Line = max(p.lineDefined, 1)
	}
	if d.Reason = s.excluded(p); d.Reason != "" {
		return d
	}
	c := p.callbacks.find(s.compiler, cl)
	d.Compiled = c != nil && c.entry.Valid() && !c.abandoned
	switch {
	case c == nil || c.program == nil && c.wait > 0 && !c.abandoned:
		d.Reason = NotHot
	case c.program == nil && c.abandoned:
		d.Reason = noCodeMemory
	case c.program == nil:
		d.Reason = OnlyHooked
	case c.program.Stopped != "":
		d.Reason = c.program.Stopped
	default:
		if e := c.program.Blamed(func(*jit.Exit) bool { return true }); e != nil {
			d.blame(code, e)
		} else if !d.Compiled {
			d.Reason = "it is too short to gain"
		}
	}
	return d
}

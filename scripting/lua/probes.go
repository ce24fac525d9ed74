package lua

// Branch coverage: which parts of a source have run, where lines are too coarse.
//
// A probe is a jump to the next instruction, with the mark of line coverage (cover.go). The compiler puts one before all code that can be
// skipped while the code before it runs. No existing instruction would do: some code has none, and jumps bypass the jump of a break.

import (
	"slices"
	"unsafe"
)

// A probeSite is the probe at pc. It precedes the code that begins at an offset of the source.
type probeSite struct{ pc, offset int32 }

// LoadProbed is LoadMetered with a probe before each statement, each condition of if, elseif and until, and each right operand of `and`
// and `or`. MarkProbes activates them.
func (s *State) LoadProbed(source, chunk string, m Meter) (*Proto, error) {
	return s.parse(source, &parser{source: chunk, probed: true}, m)
}

// probe emits a probe for the code that begins with the current token.
func (ps *parser) probe() {
	if ps.probed {
		ps.spend(0, 2*int(unsafe.Sizeof(probeSite{})))
		ps.fs.p.probes = append(ps.fs.p.probes, probeSite{int32(ps.fs.emitAsBx(opJmp, 0, 0)), int32(ps.start)})
	}
}

// MarkProbes takes the place of Cover for the result of LoadProbed.
func (p *Proto) MarkProbes() {
	if p.probes != nil {
		p.marked = slices.Clone(p.fast)
	}
	for _, probe := range p.probes {
		hookInstruction(&p.fast[probe.pc])
	}
	for _, q := range p.protos {
		q.MarkProbes()
	}
}

// AppendReached appends the offsets of the probes that have run, in any order. It leaves out those of functions that were debugged.
func (p *Proto) AppendReached(offsets []int) []int {
	for _, probe := range p.probes {
		if p.marked != nil && uint8(p.fast[probe.pc]) != fastLine {
			offsets = append(offsets, int(probe.offset))
		}
	}
	for _, q := range p.protos {
		offsets = q.AppendReached(offsets)
	}
	return offsets
}

package lua

// Line coverage: which lines of a function have run.
//
// The first instruction of every line is marked as a hooked instruction is (linehook.go). When it is reached, it loses its
// mark for good. So the lines that still have one have not run, and a line that runs again costs nothing.

import "slices"

// Cover marks the lines of p and of the functions defined in it. It is called before p runs for the first time.
func (p *Proto) Cover() {
	p.endCoverage()
	p.marked = slices.Clone(p.fast)
	seen := map[int]bool{}
	for pc := range p.starts {
		if line := p.row(pc); !seen[line] && !p.isEnd(pc) {
			seen[line] = true
			hookInstruction(&p.fast[pc])
		}
	}
	for _, q := range p.protos {
		q.Cover()
	}
}

// endCoverage removes the marks of p itself.
func (p *Proto) endCoverage() {
	copy(p.fast, p.marked)
	p.marked = nil
}

// isEnd reports whether the instruction is the return that the compiler puts at the end of every function. It has the line of
// the word end, which is no code.
func (p *Proto) isEnd(pc int) bool { return pc == len(p.code)-1 }

// Covered iterates over the lines of p and of the functions defined in it that have code, in any order. A line may come
// several times: once for each function that has code there.
func (p *Proto) Covered(yield func(line int, ran bool) bool) { p.covered(yield) }

func (p *Proto) covered(yield func(line int, ran bool) bool) (more bool) {
	seen := map[int]bool{}
	for pc := range p.starts {
		line := p.row(pc)
		if p.marked == nil || p.probes != nil || seen[line] || p.isEnd(pc) {
			continue
		}
		seen[line] = true
		if !yield(line, uint8(p.fast[pc]) != fastLine) {
			return false
		}
	}
	for _, q := range p.protos {
		if !q.covered(yield) {
			return false
		}
	}
	return true
}

// uncover takes the mark from the instruction before the saved pc, and makes it the next one to run. It returns false if a
// debugger's hook is there instead.
func (t *Thread) uncover() bool {
	ci := &t.ci[t.depth]
	p, pc := ci.cl.p, t.currentPC(t.depth)
	if p.marked == nil {
		return false
	}
	p.fast[pc] = p.marked[pc]
	t.again()
	return true
}

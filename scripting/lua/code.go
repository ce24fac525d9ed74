package lua

// The instructions of a function that is being compiled, and their lines.

import "sort"

const codeChunk = 256 // instructions

// A codeBuffer grows without copying, so a long function leaves no garbage and needs no long pause.
type codeBuffer struct {
	chunks []*[codeChunk]instruction
	n      int
}

func (b *codeBuffer) at(pc int) *instruction { return &b.chunks[pc/codeChunk][pc%codeChunk] }

func (b *codeBuffer) add(i instruction) {
	if b.n == len(b.chunks)*codeChunk {
		b.chunks = append(b.chunks, new([codeChunk]instruction))
	}
	*b.at(b.n) = i
	b.n++
}

// take returns the instructions and empties the buffer, which keeps one chunk for the next function.
func (b *codeBuffer) take(m *metering) []instruction {
	code := make([]instruction, b.n)
	for pc := 0; pc < b.n; pc += codeChunk {
		m.spend(copy(code[pc:], b.chunks[pc/codeChunk][:])/16, 0)
	}
	clear(b.chunks[1:])
	b.chunks, b.n = b.chunks[:1], 0
	return code
}

// A lineRun says that the instructions from pc up to the next run have one line.
type lineRun struct{ pc, line int32 }

// A lineTable has the runs of a function, in order.
type lineTable []lineRun

// line returns the line of an instruction of the function.
func (t lineTable) line(pc int) int {
	return int(t[sort.Search(len(t), func(i int) bool { return int(t[i].pc) > pc })-1].line)
}

// cut forgets the instruction at pc, which is the last one.
func (t lineTable) cut(pc int) lineTable {
	if last := len(t) - 1; last >= 0 && int(t[last].pc) == pc {
		return t[:last]
	}
	return t
}

// setLine sets the line of the last instruction.
func (fs *funcState) setLine(line int) {
	pc := fs.pc() - 1
	t := fs.p.lines.cut(pc)
	if len(t) == 0 || int(t[len(t)-1].line) != line {
		fs.lex.spend(0, lineBytes)
		t = append(t, lineRun{int32(pc), int32(line)})
	}
	fs.p.lines = t
}

// dropLast removes the last instruction.
func (fs *funcState) dropLast() {
	fs.emitted.n--
	fs.p.lines = fs.p.lines.cut(fs.pc())
}

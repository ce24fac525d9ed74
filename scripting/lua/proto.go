package lua

// Proto: a compiled function, as the parser makes it and the interpreter runs it.

import (
	"strings"
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// Proto is a compiled function. Any State can run it, any number of times, but only one goroutine at a time,
// because the compiler keeps its state in it.
type Proto struct {
	source      string // chunk name as given to Load
	lineDefined int
	lastLine    int

	code   []instruction // PUC's instructions, from which error texts get names
	fast   []uint64      // what the interpreter runs, instruction for instruction; see specialise.go
	marked []uint64      // fast as it was before Cover, nil without coverage
	lines  lineTable
	k      []Value
	protos []*Proto
	locals []localVar
	upvals []string

	numUpvalues    uint8
	numParams      uint8
	maxStack       uint8
	vararg         uint8 // of vararg...
	leaf           bool  // it has no call instruction
	constantsKnown bool
	parent         *Proto
	loaded         *loadedCode // nil unless a script has compiled it
	main           *closure    // of a main function, see mainClosure

	// These have a bit for each upvalue.
	assigns   uint64 // the function, or one inside it, assigns to it
	variables uint64 // any function does, see AdoptVariables
	constants uint64 // no function does, see unassigned

	class     Compile       // the mode that compiles it
	loops     *loops        // nil before a watched loop runs
	callbacks *callbacks    // nil before the host calls one of its closures
	decoded   *jit.Function // nil before the compiler needs it

	rows   lineTable   // nil before SetListing
	probes []probeSite // see LoadProbed
}

// How a function takes variable arguments.
const (
	varargHas   = 1 // main chunk
	varargIs    = 2 // declared with ...
	varargNeeds = 4 // wants the table arg
)

// localVar is a local variable. It is in scope from instruction startPC up to endPC.
type localVar struct {
	name           string
	startPC, endPC int32
}

const instructionSize = 8

func (p *Proto) codeStart() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(p.fast)) }

func (p *Proto) line(pc int) int {
	if pc < 0 || pc >= len(p.code) {
		return -1
	}
	return p.lines.line(pc)
}

// Source returns the chunk name that the function was loaded with.
func (p *Proto) Source() string { return p.source }

// Size returns about how many bytes the compiled function takes.
func (p *Proto) Size() int {
	n := int(unsafe.Sizeof(*p)) + len(p.code)*(4+instructionSize) + len(p.k)*int(valueSize) +
		len(p.lines)*int(unsafe.Sizeof(lineRun{})) + len(p.locals)*int(unsafe.Sizeof(localVar{}))
	for _, v := range p.k {
		if v.n == tagString {
			n += v.string().size + int(stringHeader)
		}
	}
	for _, q := range p.protos {
		n += q.Size()
	}
	return n
}

func (p *Proto) shortSource() string { return shortSource(p.source) }

// maxShortSource is LUA_IDSIZE.
const maxShortSource = 60

// shortSource returns a chunk name as messages show it. =name and @name show as name, anything else as source
// text.
func shortSource(source string) string {
	if i := strings.IndexByte(source, 0); i >= 0 {
		source = source[:i] // PUC prints a C string
	}
	switch {
	case strings.HasPrefix(source, "="):
		return source[1:min(len(source), maxShortSource)]
	case strings.HasPrefix(source, "@"):
		source = source[1:]
		if room := maxShortSource - len(" '...' ") - 1; len(source) > room {
			return "..." + source[len(source)-room:]
		}
		return source
	}
	end := strings.IndexAny(source, "\n\r")
	if end < 0 {
		end = len(source)
	}
	room := maxShortSource - len(` [string "..."] `) - 1
	if end > room {
		end = room
	}
	if end < len(source) {
		return `[string "` + source[:end] + `..."]`
	}
	return `[string "` + source + `"]`
}

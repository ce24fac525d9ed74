package lua

// Whose code a function in a library's state is. A library may store any code in its own state, and a CodeWatch must not take that for a
// caller's, whatever other runs have written before or afterwards.
//
// The barrier does not see every store, so the watch looks at the state when the writer changes. The author is the library whose own runs
// have made all writes since then:
//
//   - A library becomes the author only if it reaches no caller's code, not even in its private state, from where it could copy that.
//   - When another run is about to write, all code in the author's state is recorded as its own.
//
// Neither step visits anything while the library's region is valid. Until a library is exposed, only its own runs can write to its state,
// so it needs neither.

import (
	"slices"
	"strings"
	"unsafe"
)

// A slot is a reference, with the name of the field that holds it. A caller that copies a function to another field has stored it.
// It may still move a whole table, whose functions keep the names that the library has given them.
type slot struct {
	edge
	field string // "" unless it is the value of a string key
}

// authorship is the CodeWatch's part.
type authorship struct {
	exposed  bool
	released bool          // while it was the author. A rollback may bring the library back, so its code is still recorded
	roots    []Value       // all entry points of the library; nil once a caller's code has been found there
	own      map[slot]bool // the code that it has stored since it was loaded
	// unasked counts the large inspections for it since the last call of Found. Beyond maxUnasked it does not become the author, so that
	// state which no owner's code uses is not visited again and again.
	unasked int
}

const maxUnasked = 16

// Exposed reports whether Expose or Found has been called. w may be nil.
func (w *CodeWatch) Exposed() bool { return w != nil && w.exposed }

// Expose must precede the first write of any run that has both the library's state and other code. It can suspend or stop the run.
// w may be nil.
func (w *CodeWatch) Expose() {
	if w == nil || w.exposed {
		return
	}
	for _, required := range w.trusted[1:] {
		required.Expose()
	}
	if len(w.trusted) == 1 { // SetAuthor exposes any other before its first write
		w.recordOwnCode()
	}
	w.exposed = true
}

// SetAuthor must precede the writes of every run. w is the watch of the library whose own code alone makes them, and otherwise nil. It can
// suspend or stop the run.
func (s *State) SetAuthor(w *CodeWatch) {
	former := s.regions.author
	if w == former {
		return
	}
	if former != nil {
		former.recordOwnCode()
		if former.released {
			former.retireRegion()
		}
		s.regions.author, former.released = nil, false
	}
	if w != nil && len(w.trusted) > 1 {
		w.Expose()
	}
	if w.Exposed() && w.roots != nil && w.unasked < maxUnasked && w.reachesOnlyOwnCode() {
		s.regions.author = w
	}
}

// reachesOnlyOwnCode reports whether the library's runs cannot get hold of a caller's code.
func (w *CodeWatch) reachesOnlyOwnCode() bool {
	if slices.ContainsFunc(w.trusted[1:], (*CodeWatch).found) {
		return false
	}
	if !w.inspectPrivate(nil) {
		w.roots = nil
	}
	return w.roots != nil
}

// recordOwnCode accepts all code that the library reaches now.
func (w *CodeWatch) recordOwnCode() {
	if w.privateValid() {
		return
	}
	if own := map[slot]bool{}; w.inspectPrivate(own) {
		w.own = own
	}
}

func (w *CodeWatch) privateValid() bool { return w.region.valid(w.state) && w.region.private }

// inspectPrivate is inspect for all entry points of the library.
func (w *CodeWatch) inspectPrivate(own map[slot]bool) bool {
	if w.privateValid() {
		return true
	}
	before := w.state.visits
	ok := w.inspect(w.roots, own)
	if ok {
		w.region.private = true
	}
	if w.state.visits-before > minRegionCost {
		w.unasked++
	}
	return ok
}

// pureFunctions lists the functions of Lua's library that compute a result from their arguments and change nothing. They are nobody's code:
// a caller that stores one gains no more than a choice of that result. The others can call commands or compile code for the caller (pcall,
// getfenv, loadstring), pass an owner's data on (rawset, table.insert, error), or change how the rest of the run works (math.randomseed,
// the settings of cjson).
const pureFunctions = `ipairs next pairs rawequal rawget select tonumber tostring type unpack
	table.concat table.getn table.maxn cjson.decode cjson.encode string.* math.* bit.* struct.* cmsgpack.*`

// findPureFunctions returns the natives that pureFunctions names.
func (s *State) findPureFunctions() map[unsafe.Pointer]bool {
	pure := map[unsafe.Pointer]bool{}
	for name := range strings.FieldsSeq(pureFunctions) {
		switch library, function, _ := strings.Cut(name, "."); function {
		case "":
			pure[s.Global(name).p] = true
		case "*":
			nodes := s.Global(library).Table().nodes()
			for i := range nodes {
				if f := nodes[i].val; f.n == tagNative {
					pure[f.p] = true
				}
			}
		default:
			pure[s.Global(library).Table().GetStr(function).p] = true
		}
	}
	math := s.Global("math").Table()
	delete(pure, math.GetStr("random").p)
	delete(pure, math.GetStr("randomseed").p)
	return pure
}

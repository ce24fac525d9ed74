package lua

// The standard library: its registration, and the state that its functions share.

// library is the state that the library functions of one State share. No run can see in it what another one
// did.
type library struct {
	jsonArray *Table // the metatable of cjson.decode_array_with_array_mt

	patterns patternCache
	random   randomState
	json     jsonConfig
	keys     keyCache
	shapes   shapeCache
	shaped   bool        // keys or shapes are in use
	numbers  []float64   // scratch of table.sort
	values   []Value     // scratch of the decoders
	deepest  int         // most elements of values in use during the run
	chars    [256]Value  // the strings of one byte
	unseeded randomState // random as it was before the run seeded it
	seeded   bool        // the run has seeded random
	changed  bool        // the run has changed the settings of json
}

// openLibraries registers every library of a new State. protectGlobals comes after it.
func openLibraries(s *State) {
	openBase(s)
	openCoroutine(s)
	s.library = openStandard(s)
}

// openStandard registers string, table, math, os, bit, struct, cjson and cmsgpack.
func openStandard(s *State) *library {
	l := &library{random: newRandomState(), json: defaultJSONConfig()}
	for c := range l.chars {
		l.chars[c] = newString(string([]byte{byte(c)})).value()
	}
	s.SetStringMeta(l.openString(s))
	l.openTable(s)
	l.openMath(s)
	openOS(s)
	openBit(s)
	openStruct(s)
	l.openCjson(s)
	l.openCmsgpack(s)
	return l
}

// forget undoes a run's changes to the library, so that the next run does not see them.
func (l *library) forget() {
	if l.seeded {
		l.random, l.seeded = l.unseeded, false
	}
	if l.changed {
		l.json, l.changed = defaultJSONConfig(), false
	}
	if used := max(len(l.values), l.deepest); used > 0 {
		clear(l.values[:used])
		l.deepest = 0
	}
	if cap(l.values) > maxKeptValues {
		l.values = nil
	}
	l.forgetShapes()
}

// forgetShapes empties the caches that hold strings of the run.
func (l *library) forgetShapes() {
	if l.shaped {
		l.keys, l.shapes, l.shaped = keyCache{}, shapeCache{}, false
	}
}

// maxKeptValues is how many decoded elements the library keeps room for between runs.
const maxKeptValues = 4096

// substring returns b as a string value. It does not allocate for up to one byte.
func (l *library) substring(c *Call, b []byte) Value {
	switch len(b) {
	case 0:
		return emptyString.value()
	case 1:
		return l.chars[b[0]]
	}
	return c.NewString(b)
}

// stackError raises the error of luaL_checkstack if the native may not push n more values.
func stackError(c *Call, n int, text string) {
	if !c.CheckStack(n) {
		c.Errorf("stack overflow (%s)", text)
	}
}

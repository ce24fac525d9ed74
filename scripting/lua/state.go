package lua

// State: the globals, the limits, and the functions with which the host sets up both.

import (
	"fmt"
	"unsafe"

	"github.com/evald/evald/scripting/internal/jit"
)

// State is a Lua state: globals, library and limits. It is created once and serves every run. A run sees
// nothing of what the runs before it did. Two goroutines must not use a State at once, and no run may begin
// inside another.
type State struct {
	runState

	compiles Compile // what runs as machine code
	compiler *compiler
	viewState

	globals    *Table
	argGlobals argGlobals
	stringMeta *Table
	// stringIndex is the table of the methods of strings, __index of stringMeta.
	stringIndex *Table
	names       map[string]*String // strings of the library and of the core, which constants share
	events      [eventCount]*String

	library *library

	ids       uint32 // the last object id
	visits    int64  // see Visits
	suspended int    // how many runs are
	maxSource int    // longest source accepted, in bytes

	int64Meta, int64Methods *Table // nil before OpenInt64

	typeNames [16]Value // what type returns, by Kind; nil for the rare ones

	filter func(c *Call, name string, n float64) float64 // see FilterInputs

	barrier   barrier
	guards    guards
	regions   regions
	keepers   Keepers
	unmetered func(work func())
	reuseMode ReuseMode

	onThrow func(v Value, deliberate bool) // see OnThrow; may be nil
}

// runState is the part of a State that belongs to one run. Suspend saves it and Resume restores it. A field that other runs or the host
// may change for good during a suspension belongs in State.
type runState struct {
	allowance
	stamp, stampMask stamp // see barrier.go
	budget           Budget

	main, cur *Thread
	transient

	hook *lineHook // nil: no lines are hooked

	reuse      *reuse
	loading    *Table       // the environment of RunIn; nil in any other run
	envs       *environment // of functions whose environment this run has changed
	short      []byte       // the rest of the block that short strings are cut from
	buffer     []byte
	gcSettings [2]int // of collectgarbage, without effect

	epoch      uint8 // the mark of the last count
	usesKept   bool  // see UseKept
	keptBefore int64 // the most that libraries kept before the run, or -1 before its first trace
	tracedAt   int64 // the run's bytes at its last trace
}

// transient is the part of runState that is zero between runs. Reset and Suspend clear it as a whole.
type transient struct {
	errValue Value // what is being thrown
	errTrace Trace
	stopErr  error // why the run is being stopped

	first       func() // see InRun; may be nil
	noCompiling string // see RefuseCompiling
	keys, argv  *Table // see SetArgGlobals; both may be nil

	nC            int   // C levels in use, as PUC counts them
	held          int   // calls of Hold without their Release
	throwing      uint8 // 1 while an error unwinds the stack
	errDeliberate bool  // see Error.Deliberate
	begun         bool  // BeginRun was called
	running       bool  // a run is in progress
	waits         bool  // see Waits
	between       bool  // OnSlice is called where the run may be suspended
	atLoop        bool  // OnSlice is called after the jump back of a loop
}

// DefaultMaxSource is the longest source that Load accepts unless SetMaxSource says otherwise.
const DefaultMaxSource = 1 << 20

// New returns a state with the whole library, protected as Redis protects it.
func New() *State {
	s := &State{runState: runState{reuse: new(reuse)}, names: make(map[string]*String), maxSource: DefaultMaxSource}
	s.guards.byID, s.regions.byID = map[stamp]int{}, map[stamp]*region{}
	s.keepers = Keepers{all: map[*Keeper]bool{}, epoch: keptMarks}
	s.unmetered, s.keptBefore = func(work func()) { work() }, -1
	s.nextStamp()
	s.SetReuse(defaultReuse)
	s.SetBudget(Budget{})
	for i, name := range eventNames {
		s.events[i] = s.Intern(name).string()
	}
	s.main = newThread(s)
	s.cur = s.main
	s.globals = newTable(s, 0, 64)
	s.main.reset()
	openLibraries(s)
	s.markIntrinsics()
	s.protectGlobals()
	s.compiler = newCompiler(s)
	s.SetCompile(CompileNothing)
	return s
}

// SetMaxSource sets the longest source in bytes that Load and the script's own loadstring accept.
func (s *State) SetMaxSource(n int) { s.maxSource = n }

// Intern returns the string value for a name of the library or the host. It is always the same object, and is
// never freed.
func (s *State) Intern(name string) Value {
	str, ok := s.names[name]
	if !ok {
		str = newString(name)
		str.hashOf()
		s.names[name] = str
	}
	return str.value()
}

// internOrNew returns the interned string with that text if there is one, else a new string.
func (s *State) internOrNew(text string) Value {
	if str, ok := s.names[text]; ok {
		return str.value()
	}
	return s.NewText(text)
}

// NewString returns a copy of b as a string value, charged to the byte budget.
func (s *State) NewString(b []byte) Value {
	return s.NewText(unsafe.String(unsafe.SliceData(b), len(b)))
}

// NewText is NewString for a Go string.
func (s *State) NewText(b string) Value {
	if len(b) == 0 {
		s.chargeString(0)
		return emptyString.value()
	}
	if size := stringSize(len(b)); len(b) <= pieceSize && size <= s.bytes { // arguments and replies, without further calls
		if str := s.reuse.string(len(b)); str != nil {
			s.bytes -= size
			copy(str.bytes(), b)
			return str.value()
		}
	}
	str := s.makeString(len(b))
	s.copyBytes(str.bytes(), unsafe.Slice(unsafe.StringData(b), len(b)))
	return str.value()
}

// numberText returns the text of a number as a string value.
func (s *State) numberText(f float64) Value {
	var scratch [32]byte
	return s.NewString(formatNumber(scratch[:0], f))
}

// NewTable returns an empty table with room for narr elements and nhash keys, charged to the byte budget.
func (s *State) NewTable(narr, nhash int) *Table { return newTable(s, narr, nhash) }

// NewNative returns a function value for fn. name only helps to debug the server: error texts take the name
// from the call, as in PUC Lua.
func (s *State) NewNative(name string, fn Native) Value { return s.newNative(name, fn, nil).value() }

func (s *State) newNative(name string, fn Native, up []Value) *native {
	s.ids++
	return &native{header: header{kind: tagNative}, id: s.ids, stamp: s.stamp, name: name, fn: fn, env: s.globals, up: up}
}

// Function is a named native, for Register.
type Function struct {
	Name string
	Fn   Native
}

// Register adds functions to the global table of that name, and creates the table if there is none. An empty
// name stands for the globals themselves. Register is for setting up a state, before the first run.
func (s *State) Register(name string, functions []Function) *Table {
	t := s.globals
	if name != "" {
		if v := t.GetStr(name); v.IsTable() {
			t = v.table()
		} else {
			t = newTable(s, 0, len(functions))
			s.SetGlobal(name, t.value())
		}
	}
	for _, f := range functions {
		t.set(s, s.Intern(f.Name), s.NewNative(f.Name, f.Fn))
	}
	return t
}

// SetGlobal sets a global variable, even a protected one. Scripts can write to a table that is set here
// unless Protect has made it read-only. The host must set such a writable table anew for every run.
func (s *State) SetGlobal(name string, v Value) {
	s.beforeOverride(s.globals, name)
	s.globals.set(s, s.Intern(name), v)
}

// argGlobals says where the globals KEYS and ARGV were last found, because every call of a script sets and removes them.
type argGlobals struct {
	nodes      unsafe.Pointer // the hash part of the globals at that time
	keys, argv *node
	names      [2]unsafe.Pointer // the keys of those nodes
}

// SetArgGlobals follows BeginRun. It sets the globals KEYS and ARGV, which only that run sees.
func (s *State) SetArgGlobals(keys, argv *Table) {
	s.keys, s.argv = keys, argv
	s.storeArgGlobals(keys, argv)
}

// storeArgGlobals sets both globals, or removes them if keys is nil.
func (s *State) storeArgGlobals(keys, argv *Table) {
	g := &s.argGlobals
	if g.nodes != s.globals.node || g.keys.key.p != g.names[0] || g.argv.key.p != g.names[1] {
		s.findArgGlobals()
	}
	tag := uint64(tagTable)
	if keys == nil {
		tag = tagNil
	}
	g.keys.val, g.argv.val = Value{unsafe.Pointer(keys), tag}, Value{unsafe.Pointer(argv), tag}
}

func (s *State) findArgGlobals() {
	t, keys, argv := s.globals, s.Intern("KEYS"), s.Intern("ARGV")
	t.set(s, keys, Bool(true)) // inserting one must not take the node of the other
	t.set(s, argv, Bool(true))
	find := func(name Value) *node {
		n := t.hashPosition(name.string().hash)
		for !RawEqual(n.key, name) {
			n = n.nextNode()
		}
		return n
	}
	k, a := find(keys), find(argv)
	s.argGlobals = argGlobals{t.node, k, a, [2]unsafe.Pointer{k.key.p, a.key.p}}
}

// Global returns the value of a global variable.
func (s *State) Global(name string) Value { return s.globals.GetStr(name) }

// Globals returns the table of the globals.
func (s *State) Globals() *Table { return s.globals }

// SetField sets t[name] = v, even if t is protected, and interns the name. It is for setting up a state.
func (s *State) SetField(t *Table, name string, v Value) {
	if t.stamp != s.stamp {
		s.KeepAlive()
	}
	s.beforeOverride(t, name)
	t.set(s, s.Intern(name), v)
}

// SetStringMeta sets the metatable of all strings, whose __index is a table. Neither may change after that.
func (s *State) SetStringMeta(t *Table) {
	s.stringMeta = t
	s.stringIndex = t.GetStr("__index").Table()
	if s.compiler != nil {
		s.compiler.Strings = (*jit.Table)(unsafe.Pointer(s.stringIndex))
	}
}

// Protect makes t, its metatable and every table in it read-only. It does not recurse, because a library may
// export tables nested a million deep.
func (s *State) Protect(t *Table) {
	s.KeepAlive() // the host protects what it shares between runs
	todo := []*Table{t}
	for len(todo) > 0 {
		t := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if t == nil || t.Readonly() {
			continue
		}
		t.stamp |= frozen
		todo = append(todo, t.meta)
		for key := Nil; ; {
			k, v, more, _ := t.Next(key)
			if !more {
				break
			}
			if v.IsTable() {
				todo = append(todo, v.Table())
			}
			key = k
		}
	}
}

// ErrorOnMissing makes reading an absent field of t an error. Redis does so for the globals and for the table
// redis.
func (s *State) ErrorOnMissing(t *Table) {
	m := newTable(s, 0, 1)
	s.SetField(m, "__index", s.NewNative("__index", missingGlobal))
	t.meta = m
}

func missingGlobal(c *Call) int {
	if c.N() != 2 {
		c.Errorf("Wrong number of arguments to luaProtectedTableError")
	}
	name, ok := c.ToBytes(c.Arg(2))
	if !ok {
		c.Errorf("Second argument to luaProtectedTableError must be a string or number")
	}
	c.Errorf("Script attempted to access nonexistent global variable '%s'", string(name))
	return 0
}

// protectGlobals makes the globals and everything in them read-only.
func (s *State) protectGlobals() {
	s.ErrorOnMissing(s.globals)
	s.Protect(s.globals)
	s.Protect(s.stringMeta)
}

// Error tells why a run did not return.
type Error struct {
	// Value is the thrown value. It is a string for the errors of Lua itself, and nil if Stop is set.
	Value Value
	// Trace is where it was thrown.
	Trace Trace
	// Stop is the error of Budget.OnSlice, or ErrMemory, if the run was stopped from outside.
	Stop error
	// Deliberate says that the code has raised the error itself, with error or assert.
	Deliberate bool

	stack *[]StackEntry // a pointer keeps Error comparable
}

// Trace is the place of an error: the innermost Lua code that was running. Line is 0 if there was none.
type Trace struct {
	Source string // the chunk name as given to Load, with its @
	Line   int
}

func (e *Error) Error() string {
	if e.Stop != nil {
		return e.Stop.Error()
	}
	if e.Value.IsString() {
		return e.Value.Str()
	}
	return fmt.Sprintf("(error object is a %s value)", e.Value.TypeName())
}

func (e *Error) Unwrap() error { return e.Stop }

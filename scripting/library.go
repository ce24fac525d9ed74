package scripting

// Function libraries: parsing, loading and replacing them.

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/cputime"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/luasource"
)

// library is a loaded FUNCTION library.
type library struct {
	luaState
	exposure
	origins   *luasource.Map // nil until it is needed
	name      string
	source    string
	proto     *lua.Proto
	codeBytes int64           // of proto
	seq       int             // its place in load order; 0 until it is added
	names     map[string]bool // of its functions and commands, while its code runs
	functions []*function     // in the order of registration
	commands  []*customCommand
	callbacks []*callback
	stateIn   string          // a required library that keeps it from running as its owner
	module    *module.Module  // nil: it is none
	counters  []counterName   // of the module
	exports   lua.Value       // what redis.require returns; nil: nothing
	zones     map[string]bool // the time zones that its top level has looked up
	locals    []local         // of its top level, only in a replay
	needs     []string        // names of the libraries that it required, missing ones too
	failed    error           // why a server start set it aside; it has only a name, source and needs

	parts map[string]*library // if it belongs to a bundled module: all libraries of that module, by name
}

// Claim reserves the name of a function or command in a library that is loading. It returns false if the name is taken.
func (lib *library) Claim(name string) bool {
	if lib.names == nil {
		lib.names = map[string]bool{}
	}
	taken := lib.names[name]
	lib.names[name] = true
	return !taken
}

// function is a registered function. Its name is unique among all libraries, in any case.
type function struct {
	name, description string
	flags             scriptFlags
	flagNames         []string
	callback          lua.Value
	lib               *library
	checkKeys         func(user string, keys, args [][]byte) error // for the flags check-keys and run-as-owner

	stats   *stats   // those of the library's version
	profile *profile // nil: off
}

// errLibraryExists is the error for a library that may not be replaced. Its value is the library's name.
type errLibraryExists string

func (e errLibraryExists) Error() string { return "ERR Library '" + string(e) + "' already exists" }

// parseLibrary reads the shebang of a library: "#!lua name=...".
func parseLibrary(src string) (name, body string, err error) {
	h, body, ok := splitShebang(src)
	if !ok {
		return "", "", command.Error("ERR Missing library metadata")
	}
	if h.unended || h.unbalanced {
		return "", "", command.Error("ERR Invalid library metadata")
	}
	given := false
	for _, o := range h.options {
		if !strings.EqualFold(o.name, "name") {
			return "", "", command.Error("ERR Invalid metadata value given: " + o.text)
		}
		if given {
			return "", "", command.Error("ERR Invalid metadata value, name argument was given multiple times")
		}
		name, given = o.value, true
	}
	switch {
	case !given:
		return "", "", command.Error("ERR Library name was not given")
	case !validName(name):
		return "", "", errBadName
	case !strings.EqualFold(h.engine, "lua"):
		return "", "", command.Error("ERR Engine '" + h.engine + "' not found")
	}
	return name, body, nil
}

const errBadName command.Error = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"

func validName(s string) bool {
	for _, c := range []byte(s) {
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '_') {
			return false
		}
	}
	return s != ""
}

// How much CPU time the code of a library may take while it is loaded. One that was accepted before gets more, because
// this machine may be slower.
const (
	loadTimeout  = 500 * time.Millisecond
	reloadFactor = 4
)

var errLoadTimeout = errors.New("ERR FUNCTION LOAD timeout")

// loadLimits bound the loading of a library.
type loadLimits struct {
	cpu    time.Duration // that its code may take; 0: any
	steps  int64         // the same in steps of the VM
	memory int64         // bytes that its code may take; 0: any
	source int           // longest source, bytes
}

// limits returns the limits for a new library.
func (ld *loader) limits() loadLimits {
	cpu := cmp.Or(time.Duration(ld.settings.MaxLoad), loadTimeout)
	limits := loadLimits{cpu: cpu, memory: ld.settings.MaxMemory, source: ld.settings.MaxSource}
	if ld.opt.KS.Replaying || ld.opt.Env.Loading { // it comes from a primary or an RDB file
		limits.source = anySource
	}
	return limits
}

// limitsOf returns the limits for a source that is to become the named library.
func (ld *loader) limitsOf(name, src string) loadLimits {
	if isFromFile(src) || ld.libs.known(name, src) != nil {
		return ld.limits().accepted()
	}
	return ld.limits()
}

// accepted returns the limits for a library that was accepted earlier. It loads again even if the settings
// are lower now.
func (l loadLimits) accepted() loadLimits {
	l.cpu, l.source = reloadFactor*l.cpu, anySource
	if l.memory != 0 {
		l.memory = max(l.memory, DefaultLimits().MaxMemory)
	}
	return l
}

// loadLibrary compiles a library and runs its code, which registers its functions. redis.require finds other
// libraries in libs. After an error only the field needs of the result is valid.
func (ld *loader) loadLibrary(libs *libraries, src string, limits loadLimits) (*library, error) {
	lib, compiled := ld.compileLibrary(src, limits.source)
	if compiled.err != nil {
		return lib, compiled.err
	}
	ld.loading, ld.resolving = lib, libs
	defer func() { ld.loading, ld.resolving, lib.names = nil, nil, nil }()
	afford := ld.afford
	ld.run.starved = false
	if limits.source == anySource { // a library that was accepted earlier must load
		afford = nil
	}
	var meter cputime.Meter
	meter.Start(ld.opt.Env.Nanotime())
	defer meter.Stop()
	ld.state.SetBudget(lua.Budget{Memory: limits.memory, Afford: afford, OnSlice: func() error {
		if limits.cpu > 0 && meter.Exceeds(ld.opt.Env.Nanotime(), int64(limits.cpu)) || limits.steps > 0 && ld.state.Steps() > limits.steps {
			return errLoadTimeout
		}
		return nil
	}})
	loaded := func(c *lua.Call) {
		if ld.playback != nil {
			ld.keepLocals(c, lib)
		}
		limits.cpu *= 2 // for the walks over what the code has built
		ld.adopt(libs, lib)
	}
	if e := ld.state.RunIn(ld.loadEnv, lib.proto, loaded); e != nil {
		return lib, command.Error(oneLine("ERR Error registering functions: " + ld.errorMessage(e)))
	}
	if err := cmp.Or(lib.checkCallbacks(), lib.checkOwnerCode(), ld.compileKeyChecks(lib, compiled)); err != nil {
		return lib, err
	}
	if limits.source != anySource {
		if err := ld.libs.admitState(lib); err != nil {
			return lib, err
		}
	}
	lib.codeBytes = int64(lib.proto.Size())
	if len(lib.functions)+len(lib.commands)+len(lib.callbacks) == 0 && lib.exports.IsNil() && lib.module == nil {
		return lib, command.Error("ERR No functions registered")
	}
	for _, c := range lib.commands {
		if libs == ld.libs && ld.registered[c.name] == nil && !ld.opt.Env.Table.CanRegister(c.name) {
			return lib, command.Error("ERR Command " + c.name + " already exists")
		}
	}
	return lib, nil
}

// compileLibrary returns a library whose code has not run yet.
func (ld *loader) compileLibrary(src string, longest int) (*library, compiledLibrary) {
	c, ok := ld.compiled[src]
	if !ok {
		c = ld.compileSource(src, longest, false)
	}
	return &library{name: c.name, source: src, proto: c.proto}, c
}

// adopt gives the functions of a library, whose code has just run, the full globals. It also finds out
// whether these functions can keep their arguments after a run.
func (ld *loader) adopt(libs *libraries, lib *library) {
	roots := []lua.Value{lib.exports}
	for _, f := range lib.functions {
		roots = append(roots, f.callback)
	}
	for _, c := range lib.commands {
		roots = append(roots, c.callback, c.merge)
	}
	if lib.module != nil {
		roots = append(roots, lib.module.Callbacks()...)
	}
	for _, cb := range lib.callbacks {
		roots = append(roots, cb.callback)
	}
	ld.findState(libs, lib, roots)
}

// freeze makes the tables of a library that runs as its owner read-only, because no rollback could undo a change of them. The
// tables of the required libraries are not its own to freeze, except for bundled ones, which hold only constants.
func (ld *loader) freeze(libs *libraries, lib *library, roots []lua.Value, required []string) {
	for _, bundled := range ld.bundled.libraries { // first: a required library may refer to them
		ld.state.Freeze(bundled.exports)
	}
	var others []lua.Value
	for _, name := range required {
		other := libs.byName[name]
		if other == nil {
			continue
		}
		if ld.state.Changeable(other.exports) {
			lib.stateIn = name
			return
		}
		others = append(others, other.exports)
	}
	ld.state.FreezeExcept(others, roots...)
}

package scripting

// Compiling libraries. Other units must not see an edit of the libraries half done, so it cannot be preempted. Its sources are
// therefore compiled ahead of it. It runs on the command loop.

import (
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// A compiledLibrary is the result of compiling a library's source.
type compiledLibrary struct {
	name  string
	proto *lua.Proto
	err   error // a reply; the other fields are empty then

	keyChecks  KeyChecks // nil unless the headers have been read
	headersErr error     // why they may not be read
}

func (ld *loader) compileSource(src string, longest int, preemptible bool) compiledLibrary {
	name, body, err := parseLibrary(src)
	if err != nil {
		return compiledLibrary{err: err}
	}
	if len(body) <= longest && strings.Contains(body, "register_module") {
		ld.modules.api.Open()
	}
	if len(body) <= longest && strings.Contains(body, "register_trigger") { // the compiler then shares the names of the methods
		ld.callbacks.openEvents()
	}
	proto, steps, err := ld.host.parse(body, libraryChunk, longest, preemptible)
	if err != nil {
		return compiledLibrary{err: errCompilingLibrary(err)}
	}
	c := compiledLibrary{name: name, proto: proto}
	if limit := max(ld.settings.compileMemory(), minTreeMemory); longest != anySource && steps*treeBytesPerStep > limit {
		c.headersErr = errCompilingLibrary(errCompileMemory(limit))
	} else if preemptible {
		c.keyChecks = ld.readHeadersAhead(src)
	}
	return c
}

func errCompilingLibrary(err error) error {
	return command.Error("ERR Error compiling function: " + err.Error())
}

// compileAhead compiles what an edit needs to add the sources: these, and the libraries that require them. It stops at the first source
// that the edit will refuse. Other units may run meanwhile, and it can raise engine.Conflict. The edit compiles what they have changed.
func (ld *loader) compileAhead(sources []string, replace bool) map[string]compiledLibrary {
	compiled := map[string]compiledLibrary{}
	var names []string
	for _, src := range sources {
		name, _, err := parseLibrary(src)
		if old := ld.libs.byName[name]; err != nil || old != nil && !replace && !(ld.host.distributed() && old.source == src) {
			return compiled
		}
		c := ld.compileSource(src, ld.limitsOf(name, src).source, true)
		if compiled[src] = c; c.err != nil {
			return compiled
		}
		names = append(names, name)
	}
	ld.compileDependents(compiled, names...)
	return compiled
}

func (ld *loader) compileDependents(compiled map[string]compiledLibrary, names ...string) {
	replaced := map[string]bool{}
	for _, name := range names {
		replaced[name] = true
	}
	for _, lib := range ld.libs.dependents(names...) {
		if _, ok := compiled[lib.source]; !ok && !replaced[lib.name] {
			compiled[lib.source] = ld.compileSource(lib.source, anySource, true)
		}
	}
}

// editWith is editDurably for a change that uses the result of compileAhead.
func (ld *loader) editWith(compiled map[string]compiledLibrary, change func() (changed []string, err error)) error {
	ld.compiled = compiled
	return ld.editDurably(change)
}

// PrepareRow implements engine.RowPreparer: a follower serves reads while it compiles.
func (s *librarySource) PrepareRow(name, value []byte) {
	ld, src := &s.loader, string(value)
	if ld.compiled == nil {
		ld.compiled = map[string]compiledLibrary{}
	}
	ld.compiled[src] = ld.compileSource(src, anySource, true)
	ld.compileDependents(ld.compiled, string(name[1:]))
}

package scripting

import (
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting/lua"
)

// A loader turns sources into libraries, and keeps the set of them: it runs their top-level code, resolves redis.require, and implements
// FUNCTION's subcommands that change or list them. It never runs a function. Every change goes through edit, which makes it atomic.
type loader struct {
	*interpreter
	host      loaderHost
	settings  *Limits
	modules   *modules
	callbacks *callbacks
	afford    func(bytes int64, again bool) (ok bool, collect func()) // see lua.Budget; may be nil

	libs       *libraries                // never replaced: other parts of the Runtime keep the pointer
	registered map[string]*customCommand // in the command table; differs from libs.commands during an edit
	loadEnv    *lua.Table                // the globals of top-level code

	files        []ModuleFile // of this node's loadmodule lines
	refusedAt    byte         // the usable store format when their last deployment failed, or 0
	deploysFiles bool         // the running edit does

	// The state of a load.
	stored    map[string]string          // sources by name that are yet to be loaded
	compiled  map[string]compiledLibrary // by source: what was compiled ahead of the edit
	halted    []string                   // libraries that wait for one that they require
	resolving *libraries                 // in which redis.require finds others
	inCommand bool                       // it is part of a unit that can wait for a suspended one

	// The pattern library.
	bundled      bundled
	unread       func() Bundle // gives bundled when something first needs it; nil afterwards
	bundleSource func() Bundle // unread, for other runtimes
}

// loaderHost is what a loader needs from the Runtime.
type loaderHost interface {
	parse(body, chunk string, longest int, preemptible bool) (p *lua.Proto, steps int64, err error)
	inBackground(work func())
	distributed() bool
	// callCustom and account become the handlers of a library's commands.
	callCustom(c *command.Ctx, cmd *customCommand) error
	account(c *command.Ctx, nanos int64)
}

// A loadBatch loads the libraries whose sources are in loader.stored, each after those that it requires.
type loadBatch struct {
	*loader
	limits func(name string) loadLimits
	aside  bool  // what does not load is set aside
	err    error // otherwise the first error, and the library that has it
	failed string
}

// load loads a library after those that it requires. It does nothing if the library is loaded already or being loaded.
func (l *loadBatch) load(name string) {
	src := l.stored[name]
	if src == "" {
		return
	}
	delete(l.stored, name)
	l.halted = append(l.halted, name)
	defer func() { l.halted = l.halted[:len(l.halted)-1] }()
	for {
		lib, err := l.loadLibrary(l.libs, src, l.limits(name))
		if n := len(lib.needs); n > 0 && l.stored[lib.needs[n-1]] != "" { // stopped by errLater
			if l.load(lib.needs[n-1]); l.err != nil {
				return
			}
			continue
		}
		if err == nil {
			err = l.libs.clash(lib)
		}
		switch {
		case err != nil && l.aside:
			lib = &library{name: name, source: src, needs: lib.needs, failed: err}
		case err != nil:
			if l.err = err; len(l.halted) == 1 { // else it is the fault of the library that waits
				l.failed = name
			}
			return
		}
		l.libs.put(lib)
		return
	}
}

// LoadLibraries adds all libraries or none, with the attributes in rows. A unit must be open.
func (r *Runtime) LoadLibraries(sources []string, rows ...rdb.Row) error {
	return r.loader.editDurably(func() ([]string, error) {
		names, err := r.loader.addLibraries(sources, false)
		if err != nil {
			return nil, err
		}
		return names, r.loader.takeRows(rows, names)
	})
}

// addLibraries adds libraries within an edit, and returns their names. With replace, they may take the place of others of the
// same name, whose dependents are then reloaded. The error names the library that does not load.
func (ld *loader) addLibraries(sources []string, replace bool) (names []string, err error) {
	sources, leftOut := ld.withoutFiles(sources)
	names, err = ld.addSources(sources, replace)
	return append(names, leftOut...), err
}

// addSources is addLibraries for sources as they are stored.
func (ld *loader) addSources(sources []string, replace bool) (names []string, err error) {
	ld.stored = map[string]string{}
	for _, src := range sources {
		name, _, err := parseLibrary(src)
		switch {
		case err != nil:
			return nil, err
		case ld.libs.byName[name] != nil && !replace && !(ld.host.distributed() && ld.libs.byName[name].source == src), ld.stored[name] != "":
			return nil, errLibraryExists(name) // reported even if src does not compile
		}
		ld.stored[name] = src
		names = append(names, name)
	}
	given, all := maps.Clone(ld.stored), slices.Clone(names)
	for _, d := range ld.libs.dependents(names...) {
		if given[d.name] == "" {
			ld.stored[d.name] = d.source
			all = append(all, d.name)
		}
	}
	for _, name := range all {
		ld.libs.remove(name)
	}
	l := loadBatch{loader: ld, limits: func(name string) loadLimits {
		if given[name] == "" {
			return ld.limits().accepted()
		}
		return ld.limitsOf(name, given[name])
	}}
	for _, name := range all {
		l.load(name)
		if l.err == nil {
			continue
		}
		switch why := strings.TrimPrefix(l.err.Error(), "ERR "); {
		case l.failed != "" && given[l.failed] == "":
			return nil, command.Error("ERR Library '" + l.failed + "' depends on a changed library and no longer loads: " + why)
		case l.failed != "" && len(names) > 1: // Redis does not say which
			return nil, command.Error("ERR Library '" + l.failed + "': " + why)
		}
		return nil, l.err
	}
	for _, name := range names {
		ld.retry(name)
	}
	return names, nil
}

// retry loads the libraries that were quarantined because the named one was missing, and then those that wait for these.
func (ld *loader) retry(name string) {
	for _, old := range slices.SortedFunc(maps.Keys(ld.libs.neededBy[name]), byLoadOrder) {
		if !ld.libs.failed[old] {
			continue
		}
		if lib, err := ld.loadLibrary(ld.libs, old.source, ld.limits().accepted()); err == nil && ld.libs.clash(lib) == nil {
			ld.libs.remove(old.name)
			ld.libs.put(lib)
			ld.retry(lib.name)
		}
	}
}

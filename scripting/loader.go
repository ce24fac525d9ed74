package scripting

import (
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/command"
)

// loader loads the libraries whose sources are in Runtime.stored, each after those that it requires.
type loader struct {
	*Runtime
	limits func(name string) loadLimits
	aside  bool  // what does not load is set aside
	err    error // otherwise the first error, and the library that has it
	failed string
}

// load loads a library after those that it requires. It does nothing if the library is loaded already or being loaded.
func (l *loader) load(name string) {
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

// LoadLibraries adds all libraries or none. A unit must be open.
func (r *Runtime) LoadLibraries(sources []string) error {
	return r.editDurably(func() ([]string, error) { return r.addLibraries(sources, false) })
}

// addLibraries adds libraries within an edit, and returns their names. With replace, they may take the place of others of the
// same name, whose dependents are then reloaded. The error names the library that does not load.
func (r *Runtime) addLibraries(sources []string, replace bool) (names []string, err error) {
	r.stored = map[string]string{}
	for _, src := range sources {
		name, _, err := parseLibrary(src)
		switch {
		case err != nil:
			return nil, err
		case r.libs.byName[name] != nil && !replace && !(r.distributed() && r.libs.byName[name].source == src), r.stored[name] != "":
			return nil, errLibraryExists(name) // reported even if src does not compile
		}
		r.stored[name] = src
		names = append(names, name)
	}
	given, all := maps.Clone(r.stored), slices.Clone(names)
	for _, d := range r.libs.dependents(names...) {
		if given[d.name] == "" {
			r.stored[d.name] = d.source
			all = append(all, d.name)
		}
	}
	for _, name := range all {
		r.libs.remove(name)
	}
	l := loader{Runtime: r, limits: func(name string) loadLimits {
		if given[name] == "" || r.libs.known(name, given[name]) != nil {
			return r.limits().accepted()
		}
		return r.limits()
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
		r.retry(name)
	}
	return names, nil
}

// retry loads the libraries that were quarantined because the named one was missing, and then those that wait for these.
func (r *Runtime) retry(name string) {
	for _, old := range slices.SortedFunc(maps.Keys(r.libs.neededBy[name]), byLoadOrder) {
		if !r.libs.failed[old] {
			continue
		}
		if lib, err := r.loadLibrary(r.libs, old.source, r.limits().accepted()); err == nil && r.libs.clash(lib) == nil {
			r.libs.remove(old.name)
			r.libs.put(lib)
			r.retry(lib.name)
		}
	}
}

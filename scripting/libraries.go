package scripting

// The set of loaded libraries. It is edited in place, so an edit costs in proportion to what it changes. A journal of the
// previous values makes each edit atomic, and lets its unit roll it back.

import (
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting/lua"
)

// libraries are all loaded libraries, their indexes and their versions.
type libraries struct {
	byName    map[string]*library
	functions map[string]*function // by lower-case name
	callbacks map[string]*function // likewise
	commands  map[string]*customCommand
	neededBy  map[string]map[*library]bool // who requires a name, whether or not it is loaded
	failed    map[*library]bool            // quarantined
	modules   map[*library]bool
	fromFiles map[*library]bool // of loadmodule lines
	seq       int               // of the newest library
	keepers   *lua.Keepers      // counts their Lua state
	codeBytes int64

	versions  map[string][]*version // by library, the current one last. A list is replaced, never modified
	trimmable map[string]bool       // libraries that may have earlier versions
	since     int64                 // the newest version.since

	journal journal // its maps are nil outside an edit
}

// journal has the previous value of everything that an edit has changed, by library name.
type journal struct {
	libraries map[string]*library
	versions  map[string][]*version
	loaded    []string  // the libraries that FUNCTION LOAD, loadmodule or a deployment has brought, if that is the edit
	owners    []rdb.Row // what another server knows of the libraries' owners and pauses
}

func newLibraries() *libraries {
	return &libraries{byName: map[string]*library{}, functions: map[string]*function{}, commands: map[string]*customCommand{},
		neededBy: map[string]map[*library]bool{}, failed: map[*library]bool{}, modules: map[*library]bool{},
		versions: map[string][]*version{}, trimmable: map[string]bool{}, callbacks: map[string]*function{}, fromFiles: map[*library]bool{}}
}

// remember records the first previous value of name in a map of the journal.
func remember[V any](journal map[string]V, name string, old V) {
	if _, ok := journal[name]; !ok && journal != nil {
		journal[name] = old
	}
}

func byLoadOrder(a, b *library) int { return a.seq - b.seq }

// all returns the libraries, oldest first.
func (l *libraries) all() []*library { return slices.SortedFunc(maps.Values(l.byName), byLoadOrder) }

// put adds a library whose name and function names are free.
func (l *libraries) put(lib *library) {
	remember(l.journal.libraries, lib.name, nil)
	if lib.seq == 0 { // a rollback returns it to its old place
		l.seq++
		lib.seq = l.seq
	}
	l.byName[lib.name] = lib
	l.keepers.Add(lib.keeper)
	l.codeBytes += lib.codeBytes
	if lib.module != nil {
		l.modules[lib] = true
	}
	if lib.failed != nil {
		l.failed[lib] = true
	} else if lib.fromFile() {
		l.fromFiles[lib] = true
	}
	for _, f := range lib.functions {
		l.functions[strings.ToLower(f.name)] = f
	}
	for _, c := range lib.commands {
		l.commands[c.name] = c
	}
	for _, cb := range lib.callbacks {
		l.callbacks[strings.ToLower(cb.name)] = &cb.function
	}
	for _, name := range lib.needs {
		if l.neededBy[name] == nil {
			l.neededBy[name] = map[*library]bool{}
		}
		l.neededBy[name][lib] = true
	}
}

// remove removes the named library, if it exists.
func (l *libraries) remove(name string) {
	lib := l.byName[name]
	if lib == nil {
		return
	}
	remember(l.journal.libraries, name, lib)
	delete(l.byName, name)
	l.keepers.Remove(lib.keeper)
	l.codeBytes -= lib.codeBytes
	lib.watch.Release()
	delete(l.failed, lib)
	delete(l.modules, lib)
	delete(l.fromFiles, lib)
	l.trimmable[name] = true
	for _, f := range lib.functions {
		delete(l.functions, strings.ToLower(f.name))
	}
	for _, c := range lib.commands {
		delete(l.commands, c.name)
	}
	for _, cb := range lib.callbacks {
		delete(l.callbacks, strings.ToLower(cb.name))
	}
	for _, needed := range lib.needs {
		delete(l.neededBy[needed], lib)
		if len(l.neededBy[needed]) == 0 {
			delete(l.neededBy, needed)
		}
	}
}

// removeAll removes every library but those in keep, and returns the names.
func (l *libraries) removeAll(keep map[string]bool) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(l.byName)), func(name string) bool { return keep[name] })
	for _, name := range names {
		l.remove(name)
	}
	return names
}

// clash returns an error if the name of one of lib's functions or commands is taken.
func (l *libraries) clash(lib *library) error {
	if lib.module != nil {
		for other := range l.modules {
			if err := lib.module.Clash(other.module); err != nil {
				return err
			}
		}
	}
	for _, f := range lib.functions {
		if name := strings.ToLower(f.name); l.functions[name] != nil || l.callbacks[name] != nil {
			return command.Error("ERR Function " + f.name + " already exists")
		}
	}
	for _, c := range lib.commands {
		if l.commands[c.name] != nil {
			return command.Error("ERR Command " + c.name + " already exists")
		}
	}
	return l.callbackClash(lib)
}

// dependents returns the working libraries that require a named one, directly or through others, oldest first.
func (l *libraries) dependents(names ...string) []*library {
	found := map[*library]bool{}
	for queue := slices.Clone(names); len(queue) > 0; queue = queue[1:] {
		for lib := range l.neededBy[queue[0]] {
			if lib.failed == nil && !found[lib] {
				found[lib] = true
				queue = append(queue, lib.name)
			}
		}
	}
	return slices.SortedFunc(maps.Keys(found), byLoadOrder)
}

// revert restores what a journal has. A second call changes nothing.
func (l *libraries) revert(j journal) {
	for name := range j.libraries { // all first: a function may have moved between two of them
		l.remove(name)
	}
	for _, old := range j.libraries {
		if old != nil {
			l.put(old)
		}
	}
	for name, old := range j.versions {
		l.setVersions(name, old)
	}
}

// edit runs change, which edits r.libs, and then updates the command table. If change fails or panics, nothing has changed.
func (ld *loader) edit(change func() error) error {
	j, done := journal{libraries: map[string]*library{}, versions: map[string][]*version{}}, false
	ld.libs.journal = j
	defer func() {
		ld.libs.journal, ld.stored, ld.compiled = journal{}, nil, nil
		if !done {
			ld.libs.revert(j)
		}
	}()
	if err := change(); err != nil {
		return err
	}
	done = true
	ld.publish(j)
	if ld.opt.Triggers != nil {
		for name := range j.libraries {
			ld.opt.Triggers.LibraryChanged(name)
		}
	}
	ld.modules.publish(ld.bundleSource)
	return nil
}

// publish makes the command table and the counters follow an edit.
func (ld *loader) publish(j journal) {
	table := ld.opt.Env.Table
	var added []*command.Spec
	for _, old := range j.libraries {
		if old == nil {
			continue
		}
		for _, c := range old.commands {
			if ld.libs.commands[c.name] != c && !c.isSub() {
				table.Unregister(c.name)
				delete(ld.registered, c.name)
				if bundled := table.Lookup([]byte(c.name)); bundled != nil && ld.libs.commands[c.name] == nil {
					added = append(added, bundled)
				}
			}
		}
	}
	for name := range j.libraries {
		lib := ld.libs.byName[name]
		if lib == nil {
			continue
		}
		ld.libs.bindCounters(lib)
		for _, c := range lib.commands {
			if ld.registered[c.name] != c && !c.isSub() {
				table.Register(&c.spec)
				ld.registered[c.name] = c
				added = append(added, &c.spec)
			}
		}
	}
	if len(added) > 0 && ld.opt.CommandsAdded != nil {
		ld.opt.CommandsAdded(added)
	}
}

// admitEdit checks the running edit against the triggers and the stored values, and stores what it changes about them, or nothing.
func (ld *loader) admitEdit() error {
	ks := ld.opt.KS
	before := ks.Savepoint()
	if j := ld.libs.journal; ld.opt.Triggers != nil {
		if err := ld.opt.Triggers.Deploy(slices.Sorted(maps.Keys(j.libraries)), j.loaded); err != nil {
			ks.Release(before)
			return err
		}
	}
	err := ld.adoptOwners()
	if err == nil {
		err = ld.modules.checkLayouts()
	}
	if err != nil {
		ks.RollbackTo(before)
	} else {
		ks.Release(before)
	}
	return err
}

// editDurably is edit for a command. change returns the names of the libraries whose source has changed. They get versions,
// and their rows become part of the open unit. It can raise engine.Conflict.
func (ld *loader) editDurably(change func() (changed []string, err error)) error {
	ld.inCommand = true
	defer func() { ld.inCommand = false }()
	return ld.edit(func() error {
		changed, err := change()
		if err == nil {
			err = ld.checkFiles()
		}
		if err == nil {
			err = ld.admitEdit()
		}
		if err != nil {
			return err
		}
		var rows [][]byte
		for _, name := range changed {
			rows = append(rows, append([]byte{libraryRows}, name...))
			if lib := ld.libs.byName[name]; lib != nil {
				ld.libs.serve(lib, ld.opt.KS.Now())
			}
		}
		ld.libs.trim(ld.settings.Versions)
		j := ld.libs.journal
		undo := func() { _ = ld.edit(func() error { ld.libs.revert(j); return nil }) }
		for _, row := range append(rows, ld.libs.changedVersions()...) {
			ld.opt.KS.TouchRow(row, undo)
			undo = func() {}
		}
		ld.opt.KS.Stats().Dirty++
		return nil
	})
}

package scripting

// The rows in which the store keeps scripts and libraries. What was accepted once loads again at every start,
// even if the limits are lower now. What does not load is set aside: its row stays, SetAside lists it, and
// the next start tries again.

import (
	"crypto/sha1"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/internal/cputime"
)

// scriptRows begins the row of a script that SCRIPT LOAD brought. The SHA1 follows, and the value is the
// source. So EVALSHA finds the script after a restart.
const scriptRows = namedrow.Script

// scriptSource is the engine.RowSource of scripts.
type scriptSource Runtime

func (s *scriptSource) Row(name []byte) ([]byte, bool) {
	sc := s.scripts.bySHA[string(name[1:])]
	if sc == nil || sc.lru != nil {
		return nil, false
	}
	return []byte(sc.source), true
}

func (s *scriptSource) LoadRow(name, value []byte) error {
	s.SetRow(name, value)
	return nil
}

// SetRow does what SCRIPT LOAD has done, on another node or before a restart.
func (s *scriptSource) SetRow(name, value []byte) {
	sha := string(name[1:])
	if _, deployed := s.names.bySHA[sha]; deployed { // its name has come first
		s.names.changed()
	}
	if known := s.scripts.bySHA[sha]; known != nil {
		s.scripts.pin(known)
		return
	}
	sc, err := (*Runtime)(s).storedScript(sha, value)
	if err != nil {
		s.scripts.aside[sha] = err
		return
	}
	s.scripts.add(sc)
}

// DropRow forgets a script after SCRIPT FLUSH on another node.
func (s *scriptSource) DropRow(name []byte) {
	sha := string(name[1:])
	delete(s.scripts.aside, sha)
	if known := s.scripts.bySHA[sha]; known != nil {
		s.scripts.remove(known)
	}
}

// libraryRows begins the row of a library. Its name follows, and the value is the source.
const libraryRows = namedrow.Library

// librarySource is the engine.RowSource of libraries.
type librarySource Runtime

func (s *librarySource) Row(name []byte) ([]byte, bool) {
	lib := s.libs.byName[string(name[1:])]
	if lib == nil {
		return nil, false
	}
	return []byte(lib.source), true
}

// LoadRow keeps the source until Loaded. The library may require another one whose row comes later, and the
// limits may be in later rows too.
func (s *librarySource) LoadRow(name, value []byte) error {
	if s.loader.stored == nil {
		s.loader.stored = map[string]string{}
	}
	s.loader.stored[string(name[1:])] = string(value)
	return nil
}

// SetRow keeps the source until Changed, as LoadRow does until Loaded.
func (s *librarySource) SetRow(name, value []byte) { _ = s.LoadRow(name, value) }

// DropRow keeps an empty source, which no library has.
func (s *librarySource) DropRow(name []byte) { _ = s.LoadRow(name, nil) }

// startTimeout is the CPU time of all libraries together at a start. After it, each gets only minTimeout.
const (
	startTimeout = 30 * time.Second
	minTimeout   = time.Millisecond
)

// Loaded loads the stored libraries, once every row has been read.
func (r *Runtime) Loaded() {
	r.closeModuleFiles()
	r.Changed()
}

// Changed applies the library rows that have been read since its last call. It also reloads their dependents, and retries
// the quarantined libraries.
func (r *Runtime) Changed() {
	if r.loader.stored == nil {
		return
	}
	again := r.libs.dependents(slices.Collect(maps.Keys(r.loader.stored))...)
	for _, lib := range slices.AppendSeq(again, maps.Keys(r.libs.failed)) {
		if _, ok := r.loader.stored[lib.name]; !ok {
			r.loader.stored[lib.name] = lib.source
		}
	}
	var meter cputime.Meter
	meter.Start(r.opt.Env.Nanotime())
	defer meter.Stop()
	l := loadBatch{loader: &r.loader, aside: true, limits: func(string) loadLimits {
		limits := r.loader.limits().accepted()
		if meter.Exceeds(r.opt.Env.Nanotime(), int64(startTimeout)) {
			limits.cpu = minTimeout
		}
		return limits
	}}
	names := slices.Sorted(maps.Keys(r.loader.stored))
	_ = r.loader.edit(func() error {
		for _, name := range names {
			r.libs.remove(name)
		}
		for _, name := range names {
			l.load(name)
		}
		return nil
	})
}

// ForgetState loads the libraries again that can keep state in Lua. No rollback reaches that state, so it may stem from writes that were
// discarded. No script may be running or suspended.
func (r *Runtime) ForgetState() {
	for _, lib := range r.libs.byName {
		if lib.keeps {
			(*librarySource)(r).SetRow([]byte(string(libraryRows)+lib.name), []byte(lib.source))
		}
	}
	r.Changed()
}

// SetAside is a stored script or library that the server's start could not load.
type SetAside struct {
	Kind, Name string // "script" and its SHA1, "library" and its name, or "loadmodule" and a file or library
	Reason     string
}

// SetAside lists the scripts and libraries that are set aside. FUNCTION LOAD REPLACE, FUNCTION DELETE, SCRIPT
// LOAD and the flushes take them off the list.
func (r *Runtime) SetAside() (list []SetAside) {
	add := func(kind, name string, err error) {
		list = append(list, SetAside{kind, name, strings.TrimPrefix(err.Error(), "ERR ")})
	}
	for _, lib := range slices.SortedFunc(maps.Keys(r.libs.failed), byLoadOrder) {
		add("library", lib.name, lib.failed)
	}
	for _, sha := range slices.Sorted(maps.Keys(r.scripts.aside)) {
		add("script", sha, r.scripts.aside[sha])
	}
	return append(list, r.loader.filesAside()...)
}

// touchScript records that the row of a script is to be written or removed.
func (r *Runtime) touchScript(sha string) {
	r.opt.KS.TouchRow(append([]byte{scriptRows}, sha...), nil)
}

// useScript makes the reply wait until it is durable that a script was loaded or flushed.
func (r *Runtime) useScript(sha []byte) {
	if ks := r.opt.KS; ks.KindTurn(scriptRows) != 0 {
		var lower [2 * sha1.Size]byte
		for i := range copy(lower[:], sha) {
			lower[i] |= 'a' - 'A' // digits have that bit already
		}
		ks.DependOn(ks.RowTurn(scriptRows, lower[:]))
	}
}

// useScripts is useScript for all scripts and their names.
func (r *Runtime) useScripts() { r.opt.KS.DependOn(r.opt.KS.SawNamed()) }

// FlushScripts forgets every script.
func (r *Runtime) FlushScripts() {
	old := r.scripts
	for _, s := range old.bySHA {
		if s.lru == nil {
			r.touchScript(s.sha)
		}
	}
	for sha := range old.aside {
		r.touchScript(sha)
	}
	r.flushNames()
	r.scripts = newCache()
	r.scripts.evicted = old.evicted
}

// RowNames returns the names of the rows of libraries and versions, and optionally those that scripts may have.
func (r *Runtime) RowNames(scripts bool) []string {
	names := append((*librarySource)(r).RowNames(), (*versionSource)(r).RowNames()...)
	if scripts {
		names = append(names, (*scriptSource)(r).RowNames()...)
		names = append(names, r.names.RowNames()...)
	}
	return names
}

func (s *librarySource) RowNames() (names []string) {
	for name := range s.libs.byName {
		names = append(names, string(libraryRows)+name)
	}
	return names
}

func (s *versionSource) RowNames() (names []string) {
	for _, list := range s.libs.versions {
		for _, v := range list {
			names = append(names, string(v.row()))
		}
	}
	return names
}

func (s *scriptSource) RowNames() (names []string) {
	for sha := range s.scripts.bySHA {
		names = append(names, string(scriptRows)+sha)
	}
	return names
}

func (r *Runtime) distributed() bool { return r.Distributed != nil && r.Distributed() }

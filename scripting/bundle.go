package scripting

// The scripts and function libraries that come with the server.

import (
	"cmp"
	"crypto/sha1"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// Bundle holds the scripts and function libraries that come with the server. EVALSHA finds the scripts
// without SCRIPT LOAD, and FCALL and redis.require find the libraries without FUNCTION LOAD. A function or library that a
// user loads hides a bundled one of the same name. Flushes and dumps leave the bundle out, and so does FUNCTION LIST
// without ALL.
type Bundle struct {
	Scripts   []string
	Libraries []BundledLibrary
	// Former maps the SHA1s that scripts had in earlier releases to their present ones.
	Former map[string]string
}

// BundledLibrary is a library with its functions.
type BundledLibrary struct {
	Source    string
	Functions []BundledFunction
}

// BundledFunction is the name of a function and the flags that it registers with.
type BundledFunction struct {
	Name  string
	Flags []string
}

// bundled is the Bundle in use. Its code is compiled when it runs for the first time. The flags are known
// from the start: they decide whether a call may run at all, perhaps while another script is running.
type bundled struct {
	scripts   map[string]*script   // by SHA1
	functions map[string]*function // by lower-case name
	libraries []*library
	former    map[string]string
}

// SetBundle installs the bundle. Call it once, before the first command. read is called when something first needs the bundle.
func (r *Runtime) SetBundle(read func() Bundle) { r.loader.unread, r.loader.bundleSource = read, read }

func (ld *loader) bundle() *bundled {
	if ld.unread != nil {
		ld.unmetered(ld.readBundle)
	}
	return &ld.bundled
}

func (ld *loader) readBundle() {
	b := ld.unread()
	ld.unread = nil
	ld.bundled = bundled{scripts: map[string]*script{}, functions: map[string]*function{}, former: b.Former}
	for _, src := range b.Scripts {
		var sha [2 * sha1.Size]byte
		shaOf(&sha, []byte(src))
		limits, _, _ := parseScript(src) // compile reports the error
		ld.bundled.scripts[string(sha[:])] = &script{sha: string(sha[:]), source: src, limits: limits}
	}
	for _, l := range b.Libraries {
		lib := &library{source: l.Source}
		lib.name, _, _ = parseLibrary(l.Source) // openLibrary reports the error
		ld.bundled.libraries = append(ld.bundled.libraries, lib)
		for _, d := range l.Functions {
			f := &function{name: d.Name, lib: lib, flagNames: d.Flags, stats: &stats{}}
			for _, flag := range d.Flags {
				f.flags |= flagNames[flag]
			}
			ld.bundled.functions[strings.ToLower(d.Name)] = f
			lib.functions = append(lib.functions, f)
		}
	}
}

// script finds a cached script, or a bundled one, by its SHA1 in any case.
func (r *Runtime) script(sha []byte) *script {
	if s := r.scripts.get(sha); s != nil || len(sha) != 2*sha1.Size {
		return s
	}
	b := r.loader.bundle()
	if s := b.scripts[string(sha)]; s != nil {
		return s
	}
	var low [2 * sha1.Size]byte
	for i, c := range sha {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		low[i] = c
	}
	return cmp.Or(r.scripts.get(low[:]), b.scripts[string(low[:])], b.scripts[b.former[string(low[:])]])
}

// openScript compiles a bundled or large stored script that runs for the first time. It can raise engine.Conflict.
func (r *Runtime) openScript(s *script) error { return r.compileScript(s, anySource, true) }

// openFunction loads the library of a bundled function that is called for the first time.
func (ld *loader) openFunction(f *function) error {
	if err := ld.openLibrary(f.lib, nil); err != nil {
		return err
	}
	if f.callback.IsNil() {
		return command.ErrNoFunction
	}
	return nil
}

// openLibrary loads a bundled library that is used for the first time. c is the call of redis.require that needs it, or
// nil if no code is running.
func (ld *loader) openLibrary(b *library, c *lua.Call) (err error) {
	if b.proto == nil {
		ld.unmetered(func() { err = ld.loadBundled(b, c) }) // the first user must not pay for all later ones
	}
	return err
}

func (ld *loader) loadBundled(b *library, c *lua.Call) error {
	ld.state.KeepAlive()    // the library's closures and tables outlive a script that loads it
	parts := newLibraries() // all that redis.require finds, apart from the Bundle
	for _, name := range b.needs {
		if part := b.parts[name]; part != nil {
			if err := ld.openLibrary(part, c); err != nil {
				return err
			}
			parts.byName[name] = part
		}
	}
	var lib *library
	var err error
	if c == nil {
		lib, err = ld.loadLibrary(parts, b.source, loadLimits{source: anySource})
	} else if fresh, compiled := ld.compileLibrary(b.source, anySource); compiled.err != nil {
		err = compiled.err
	} else {
		lib = fresh
		loading, resolving := ld.loading, ld.resolving
		ld.loading, ld.resolving = lib, parts
		defer func() { ld.loading, ld.resolving = loading, resolving }()
		c.RunIn(ld.loadEnv, lib.proto)
		ld.adopt(ld.resolving, lib)
	}
	if err != nil {
		return err
	}
	if b.parts != nil && !slices.EqualFunc(b.commands, lib.commands, func(x, y *customCommand) bool { return x.name == y.name }) {
		return command.Error("ERR the bundled library '" + b.name + "' differs from its declarations")
	}
	for _, loaded := range lib.functions {
		if own := ld.bundle().functions[strings.ToLower(loaded.name)]; own != nil && own.lib == b {
			own.callback, own.description = loaded.callback, loaded.description
		}
	}
	for i, own := range b.commands {
		own.callback, own.merge, own.signature = lib.commands[i].callback, lib.commands[i].merge, lib.commands[i].signature
		own.prepared = nil
	}
	b.proto, b.keeps, b.constants, b.exports = lib.proto, lib.keeps, lib.constants, lib.exports
	lib.keeper.Exempt = true
	ld.libs.keepers.Add(lib.keeper)
	if b.parts == nil && lib.exports.IsTable() {
		b.exports = ld.allOrNothing(lib.exports.Table())
	}
	return nil
}

// bundledLibrary returns the bundled library of that name, or nil.
func (ld *loader) bundledLibrary(name string) *library {
	i := slices.IndexFunc(ld.bundle().libraries, func(l *library) bool { return l.name == name })
	if i < 0 {
		return nil
	}
	return ld.bundle().libraries[i]
}

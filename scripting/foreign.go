package scripting

// The FUNCTION commands of a Redis or Valkey, from its replication stream or its append-only file. They speak only of the libraries that
// such a server can hold. The others are this server's own and stay: a module is what reads the values that follow.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/rdb"
)

// ownLibraries returns the names of the libraries that the sender of the running command cannot hold. For a client or an evald, those are
// only the modules of loadmodule lines.
func (ld *loader) ownLibraries() map[string]bool {
	from, own := ld.opt.KS.ReplayedFrom, map[string]bool{}
	for name, lib := range ld.libs.byName {
		own[name] = lib.fromFile()
	}
	if from == nil {
		return own
	}
	plain := plainRuntime(*from)
	for name, lib := range ld.libs.byName {
		if lib.module != nil || plain.loader.loadPlain(lib.source) != nil {
			own[name] = true
		}
	}
	return own
}

// addReceived is addLibraries for a command. Redis does not know which names are taken here, so its libraries replace others,
// except modules.
func (ld *loader) addReceived(sources []string, replace bool) ([]string, error) {
	from := ld.opt.KS.ReplayedFrom
	if from == nil {
		return ld.addLibraries(sources, replace)
	}
	for _, source := range sources {
		name, _, _ := parseLibrary(source) // addLibraries reports an error
		if lib := ld.libs.byName[name]; lib != nil && lib.module != nil && Portable(source, *from) {
			return nil, command.Error("ERR Library '" + name + "' of " + from.String() + " would replace a module: rename one of them")
		}
	}
	return ld.addLibraries(sources, true)
}

// Portable reports whether servers of the dialect can load a library. Any goroutine may call it.
func Portable(source string, to rdb.Dialect) bool {
	return plainRuntime(to).loader.loadPlain(source) == nil
}

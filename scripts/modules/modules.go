// Package modules holds the Lua modules that come with the server. They use only the API of docs/build/modules.md. Their buffer
// layouts are stored formats: a change needs a new version of the type and an upgrade callback.
//
// NAME.lua is the library NAME. The libraries that register the same name form a module. `make modules` loads them, and writes what each
// module declares to declared/MODULE.json, so that a start need not compile them.
package modules

import (
	"embed"
	"strings"
)

//go:embed *.lua declared/*.json
var files embed.FS

// Names returns the names of the modules, in order.
func Names() []string { return list("declared", ".json") }

// Declarations returns what a module declares, for scripting.Runtime.BundleDeclared.
func Declarations(module string) []byte { return read("declared/" + module + ".json") }

// Libraries returns the names of the libraries of all modules, in order.
func Libraries() []string { return list(".", ".lua") }

// Source returns the code of a library.
func Source(library string) string { return string(read(library + ".lua")) }

func read(path string) []byte {
	data, err := files.ReadFile(path)
	if err != nil {
		panic("modules: run `make modules`: " + err.Error())
	}
	return data
}

func list(dir, suffix string) (names []string) {
	entries, _ := files.ReadDir(dir) // it is embedded
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), suffix); ok {
			names = append(names, name)
		}
	}
	return names
}

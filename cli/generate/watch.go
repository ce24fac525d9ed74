package generate

// This file names the methods that watch read-only functions, and the one that sends a command.

import (
	"slices"
	"text/template"

	"github.com/evald/evald/scripts"
)

func readonly(f scripts.Pattern) bool { return slices.Contains(f.Flags, "no-writes") }

// watchFuncs returns the template functions for watches. Their names give way to the methods of functions, so that a library
// with both top and watch_top keeps its client.
func (n naming) watchFuncs(libs []Library) template.FuncMap {
	names, commands := map[[2]string]string{}, map[string]string{}
	for _, lib := range libs {
		taken := map[string]bool{}
		for _, f := range lib.Functions {
			taken[n.method(f.Name)] = true
		}
		commands[lib.Name] = n.method("command")
		for taken[commands[lib.Name]] {
			commands[lib.Name] += "_"
		}
		for _, f := range lib.Functions {
			if !readonly(f) {
				continue
			}
			name := n.method("watch_" + f.Name)
			for taken[name] {
				name += "_"
			}
			taken[name], names[[2]string{lib.Name, f.Name}] = true, name
		}
	}
	return template.FuncMap{
		"readonly":    readonly,
		"commandName": func(library string) string { return commands[library] },
		"watches":     func() bool { return len(names) > 0 },
		"watchName":   func(library, function string) string { return names[[2]string{library, function}] },
	}
}

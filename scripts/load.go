package scripts

// This file loads a bundled library without replacing a user's library of the same name.

import (
	"fmt"
	"strings"
)

// Names returns the names that the library can have on a server. It takes the second if a user's library has the first. Its
// functions have the same names under both.
func (l Library) Names() []string { return []string{l.Name, "evald_" + l.Name} }

// SourceAs returns the source under one of its [Library.Names].
func (l Library) SourceAs(name string) string {
	const start = "#!lua name=%[1]s\n-- @library %[1]s\n"
	return fmt.Sprintf(start, name) + strings.TrimPrefix(l.Source, fmt.Sprintf(start, l.Name))
}

// isRelease reports whether a source is this library, of any release. A copy to which a user has added functions is not.
func (l Library) isRelease(source string) bool {
	if !strings.Contains(source, "'"+l.Name+"_version',\n  description = 'Tell which version of the library is loaded.'") {
		return false
	}
	known := 1
	for _, f := range l.Functions {
		known += strings.Count(source, "function_name = '"+f.Name+"'")
	}
	return known == strings.Count(source, "register_function") || CompareVersion(SourceVersion(source)) > 0
}

// Node is a server, as [Library.Load] uses it.
type Node interface {
	// Source returns the code of a library from FUNCTION LIST, or "" if none of that name is loaded.
	Source(name string) (string, error)
	// Load sends FUNCTION LOAD, with or without REPLACE.
	Load(source string, replace bool) error
}

// Load loads the library on a node. It replaces only another release of itself, and a newer one only with downgrade.
func (l Library) Load(node Node, downgrade bool) error {
	if found, err := l.replace(node, downgrade); found || err != nil {
		return err
	}
	var conflict error
	for _, name := range l.Names() {
		if conflict = node.Load(l.SourceAs(name), false); conflict == nil || !strings.Contains(conflict.Error(), "already exists") {
			return conflict
		}
	}
	if found, err := l.replace(node, downgrade); found || err != nil { // another client may have loaded it meanwhile
		return err
	}
	return fmt.Errorf("%w, and is not evald's: rename or delete it, so that the bundled library %s can be loaded", conflict, l.Name)
}

// replace replaces the release of the library that a node has, and reports whether it has one.
func (l Library) replace(node Node, downgrade bool) (found bool, _ error) {
	for _, name := range l.Names() {
		source, err := node.Source(name)
		if err != nil {
			return false, err
		}
		if !l.isRelease(source) {
			continue
		}
		if source == l.SourceAs(name) || !downgrade && CompareVersion(SourceVersion(source)) > 0 {
			return true, nil
		}
		return true, node.Load(l.SourceAs(name), true)
	}
	return false, nil
}

// LoadedVersion returns the version of the library in a node's list of functions, or "". It is for a user who may not call them.
func (l Library) LoadedVersion(node Node) (string, error) {
	for _, name := range l.Names() {
		if source, err := node.Source(name); err != nil || l.isRelease(source) {
			return SourceVersion(source), err
		}
	}
	return "", nil
}

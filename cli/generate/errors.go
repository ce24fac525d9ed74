package generate

// This file names the types of the error codes that headers declare.

import (
	"maps"
	"slices"
	"strings"
	"text/template"

	"github.com/evald/evald/scripts"
)

// errorType is the type of one code, which all functions of a client share.
type errorType struct {
	Code, Name string
	Functions  string // that declare it
}

// codes returns the codes of a function that get types. ERR does not: any error may have it.
func codes(f scripts.Pattern) (list []string) {
	for _, e := range f.Errors {
		if e.Code != "ERR" && !slices.Contains(list, e.Code) {
			list = append(list, e.Code)
		}
	}
	return list
}

// errorFuncs returns the template functions for declared errors. Their names give way to all others, so that a new @error
// never renames a class or refuses a header.
func (n naming) errorFuncs(libs []Library) template.FuncMap {
	taken, users := map[string]bool{}, map[string][]string{}
	take := func(names ...string) {
		for _, name := range names {
			taken[name] = true
		}
	}
	take(strings.Fields(n.reserved)...)
	for _, lib := range libs {
		take(n.library(lib.Name)...)
		for _, c := range lib.Commands {
			take(n.command(c)...)
		}
		for _, f := range lib.calls() {
			take(n.function(f)...)
			for _, code := range codes(f) {
				users[code] = append(users[code], f.Name)
			}
		}
	}
	free := func(name string) string {
		for taken[name] {
			name += "_"
		}
		take(name)
		return name
	}
	base, names := free("FunctionError"), map[string]string{}
	var types []errorType
	for _, code := range slices.Sorted(maps.Keys(users)) {
		names[code] = free(n.failure(pascal(strings.ToLower(code))))
		types = append(types, errorType{code, names[code], strings.Join(users[code], ", ")})
	}
	return template.FuncMap{
		"codes":      codes,
		"errorBase":  func() string { return base },
		"errorTypes": func() []errorType { return types },
		"errorName":  func(code string) string { return names[code] },
	}
}

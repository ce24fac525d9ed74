// Package keycheck enforces the declared keys of functions with the flag check-keys or run-as-owner.
//
// No value can add or remove a separator, and no placeholder can spell the fixed text of another template of the library. So a key
// determines both its template's shape and the values in it.
//
// A server compiles stored libraries again at every start. Whatever Compile has once accepted, it must keep accepting.
package keycheck

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// A Check returns the error reply for a call that the function's header does not allow, or nil.
type Check = func(user string, keys, args [][]byte) error

// maxTemplates bounds the search for overlaps, which compares every pair.
const maxTemplates = 2000

// Read parses the headers of a library, which is most of the work, and returns Compile for them. Any goroutine may call it.
func Read(source string) func(flagged, owned []string) ([]Check, error) {
	headers, bare, unreadable := check.Headers(source)
	return library{headers, bare, unreadable}.Compile
}

// library has the results of check.Headers.
type library struct {
	headers    []scripts.Header
	bare       []string
	unreadable error
}

// Compile returns a check for each of the named functions of a library: first for those with the flag check-keys, and then for the
// others that run as their owner. It fails if a header does not fix every key of a flagged function. An owner's function is held to
// whatever its header declares, and never keeps the library from loading.
func (l library) Compile(flagged, owned []string) ([]Check, error) {
	headers, bare, unreadable := l.headers, l.bare, l.unreadable
	if unreadable != nil && len(flagged) > 0 {
		return nil, fmt.Errorf("the flag 'check-keys' needs the library's headers: line %w", unreadable)
	}
	var all []template
	byName := map[string][]*function{}
	for _, h := range headers {
		f, id := newFunction(h), strings.ToLower(h.Name)
		byName[id] = append(byName[id], f)
		all = append(all, slices.DeleteFunc(slices.Clone(f.templates), func(t template) bool { return t.text == "" })...)
	}
	if len(flagged) > 0 && len(all) > maxTemplates {
		return nil, fmt.Errorf("a library with the flag 'check-keys' can have at most %d key templates", maxTemplates)
	}
	var checks []Check
	for _, name := range flagged {
		f, err := only(byName[strings.ToLower(name)])
		// Of two registrations with this name, the one without a header may have run.
		if err == nil && f == nil || slices.ContainsFunc(bare, func(other string) bool { return strings.EqualFold(other, name) }) {
			err = errors.New("it has no header: add one with key templates, and with @name if the code computes the name")
		} else if err == nil {
			err = f.validate(all)
		}
		if err != nil {
			return nil, fmt.Errorf("%s has the flag 'check-keys', but %w", name, err)
		}
		checks = append(checks, f.check)
	}
	for _, name := range owned {
		f, err := only(byName[strings.ToLower(name)])
		checks = append(checks, ownerCheck(name, f, cmp.Or(unreadable, err)))
	}
	return checks, nil
}

// only returns the one valid header of a function, or nil if there is none at all.
func only(found []*function) (*function, error) {
	switch {
	case len(found) == 0:
		return nil, nil
	case len(found) > 1:
		return nil, errors.New("it has several headers")
	case len(found[0].Problems) > 0:
		return nil, fmt.Errorf("its header is invalid: %s", found[0].Problems[0].Text)
	}
	return found[0], nil
}

// ownerCheck returns the check of a function that runs as its owner. With a header that cannot be read, it takes no keys.
func ownerCheck(name string, f *function, unreadable error) Check {
	return func(user string, keys, args [][]byte) error {
		switch {
		case unreadable != nil && len(keys) > 0:
			return refusal(name, "%v", unreadable)
		case f == nil:
			return nil
		case len(f.Keys) == 0: // evald check reports a function that uses keys nevertheless
			keys = nil
		}
		return f.check(user, keys, args)
	}
}

// function is a header with its compiled templates.
type function struct {
	scripts.Header
	templates []template // of the keys that every call has; the zero value for a key without one
}

func newFunction(h scripts.Header) *function {
	f := &function{Header: h}
	for _, key := range h.Keys {
		switch {
		case len(h.Problems) > 0 || key.Optional || key.Repeated || key.Group != "":
			return f
		case key.Template == "":
			f.templates = append(f.templates, template{})
		default:
			f.templates = append(f.templates, newTemplate(h.Pattern, key))
		}
	}
	return f
}

// validate returns an error unless the header fixes the role of every key. all are the templates of the library.
func (f *function) validate(all []template) error {
	switch given := f.GivenKeys(); {
	case len(given) > 0:
		return fmt.Errorf("its key %s has no template", given[0])
	case len(f.Keys) == 0 && !f.NamesCaller():
		return errors.New("its header has no key template")
	}
	for _, t := range f.templates {
		if i := slices.IndexFunc(all, t.reaches); i >= 0 {
			return fmt.Errorf("an argument can turn its key %s into %s: add fixed text to one of the templates", t.text, all[i].text)
		}
	}
	return nil
}

func (f *function) check(user string, keys, args [][]byte) error {
	for i := range f.Args {
		if f.Args[i].Caller && (i >= len(args) || string(args[i]) != user) {
			return refusal(f.Name, "argument %d (%s) must be the caller's user name", i+1, f.Args[i].Name)
		}
	}
	switch fixed := len(f.templates); {
	case len(keys) != fixed && fixed == len(f.Keys):
		return refusal(f.Name, "the number of keys must be %d", fixed)
	case len(keys) < fixed:
		return refusal(f.Name, "the number of keys must be at least %d", fixed)
	}
	for i, key := range keys {
		var t template
		if i < len(f.templates) {
			t = f.templates[i]
		}
		if err := f.checkKey(i, t, key, args); err != nil {
			return err
		}
		for j, other := range f.templates[:min(i, len(f.templates))] {
			if string(keys[j]) == string(key) && (other.text != t.text || t.text == "") {
				return refusal(f.Name, "keys %d and %d must differ", j+1, i+1)
			}
		}
	}
	return nil
}

// checkKey compares the key at index i with its template, if it has one.
func (f *function) checkKey(i int, t template, key []byte, args [][]byte) error {
	if t.text == "" {
		return nil
	}
	var buf [256]byte
	want, bad := t.appendKey(buf[:0], args)
	if bad != nil {
		return refusal(f.Name, "argument %d (%s) is part of a key, and must be %s", bad.Arg+1, f.Args[bad.Arg].Name, bad.describe())
	}
	if string(key) != string(want) {
		return refusal(f.Name, "key %d must be %s", i+1, t.text)
	}
	return nil
}

func refusal(function, format string, args ...any) error {
	return command.Error("NOPERM '" + function + "' checks its keys: " + fmt.Sprintf(format, args...))
}

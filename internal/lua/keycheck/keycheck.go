// Package keycheck enforces the key templates of functions with the flag check-keys.
//
// No value can add or remove a separator, and no placeholder can spell the fixed text of another template of the library. So a key
// determines both its template's shape and the values in it.
//
// A server compiles stored libraries again at every start. Whatever Compile has once accepted, it must keep accepting.
package keycheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// A Check returns the error reply for a call that the function's header does not allow, or nil.
type Check = func(user string, keys, args [][]byte) error

// maxTemplates bounds the search for overlaps, which compares every pair.
const maxTemplates = 2000

// Compile returns a check for each of the named functions of a library, or why one cannot be checked.
func Compile(source string, names []string) ([]Check, error) {
	headers, bare, err := check.Headers(source)
	if err != nil {
		return nil, fmt.Errorf("the flag 'check-keys' needs the library's headers: line %w", err)
	}
	var all []template
	byName := map[string][]*function{}
	for _, h := range headers {
		f, id := newFunction(h), strings.ToLower(h.Name)
		byName[id] = append(byName[id], f)
		if all = append(all, f.templates...); len(all) > maxTemplates {
			return nil, fmt.Errorf("a library with the flag 'check-keys' can have at most %d key templates", maxTemplates)
		}
	}
	for _, name := range bare { // of two registrations with this name, the one without a header may have run
		delete(byName, strings.ToLower(name))
	}
	var checks []Check
	for _, name := range names {
		found := byName[strings.ToLower(name)]
		switch len(found) {
		case 0:
			err = errors.New("it has no header: add one with key templates, and with @name if the code computes the name")
		case 1:
			err = found[0].validate(all)
		default:
			err = errors.New("it has several headers")
		}
		if err != nil {
			return nil, fmt.Errorf("%s has the flag 'check-keys', but %w", name, err)
		}
		checks = append(checks, found[0].check)
	}
	return checks, nil
}

// function is a header with its compiled templates.
type function struct {
	scripts.Header
	templates []template
}

func newFunction(h scripts.Header) *function {
	f := &function{Header: h}
	for _, key := range h.Keys {
		if key.Template != "" && len(h.Problems) == 0 {
			f.templates = append(f.templates, newTemplate(h.Pattern, key))
		}
	}
	return f
}

// validate returns an error unless the header fixes the role of every key. all are the templates of the library.
func (f *function) validate(all []template) error {
	switch given := f.GivenKeys(); {
	case len(f.Problems) > 0:
		return fmt.Errorf("its header is invalid: %s", f.Problems[0].Text)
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
			return f.refusal("argument %d (%s) must be the caller's user name", i+1, f.Args[i].Name)
		}
	}
	if len(keys) != len(f.templates) {
		return f.refusal("the number of keys must be %d", len(f.templates))
	}
	var buf [256]byte
	for i, t := range f.templates {
		want, bad := t.appendKey(buf[:0], args)
		if bad != nil {
			return f.refusal("argument %d (%s) is part of a key, and must be %s", bad.Arg+1, f.Args[bad.Arg].Name, bad.describe())
		}
		if string(keys[i]) != string(want) {
			return f.refusal("key %d must be %s", i+1, t.text)
		}
		for j, earlier := range keys[:i] {
			if string(earlier) == string(want) && f.templates[j].text != t.text {
				return f.refusal("keys %d and %d must differ", j+1, i+1)
			}
		}
	}
	return nil
}

func (f *function) refusal(format string, args ...any) error {
	return command.Error("NOPERM '" + f.Name + "' checks its keys: " + fmt.Sprintf(format, args...))
}

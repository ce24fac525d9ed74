package generate

// This file keeps the names and texts of headers from breaking the generated code. Reserved names are changed, names
// that collide are refused, and texts are escaped before any template sees them.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/evald/evald/scripts"
)

// The lists of reserved names are part of the clients' API, so a template that needs another global name qualifies it.
// TestEveryWordCompiles tries each word of the templates.

// among reports whether name is one of the space-separated words.
func among(name, words string) bool { return slices.Contains(strings.Fields(words), name) }

// className makes an identifier of a library's name, which may begin with a digit: 2fa becomes Lib2fa.
func className(name, reserved string) string {
	if name == "" || !unicode.IsLetter(rune(name[0])) || among(name, reserved) {
		return "Lib" + name
	}
	return name
}

// identifier makes a function's name begin with a letter: 2fa becomes fn_2fa.
func identifier(name string) string {
	if name == "" || !unicode.IsLetter(rune(name[0])) {
		return "fn_" + name
	}
	return name
}

// texts returns the prose of a header that clients show.
func texts(f *scripts.Pattern) []*string {
	list := []*string{&f.Purpose, &f.Reply.Nil, &f.Deprecated}
	for i := range f.Errors {
		list = append(list, &f.Errors[i].Text)
	}
	for _, params := range [][]scripts.Param{f.Keys, f.Args, f.Reply.Values} {
		for i := range params {
			list = append(list, &params[i].Text)
		}
	}
	return list
}

// NotUTF8 returns a word of a header that a client would show, but cannot, because its source must be UTF-8. It is "" if there is none.
func NotUTF8(f scripts.Pattern) string {
	for _, text := range texts(&f) {
		for word := range strings.FieldsSeq(*text) {
			if !utf8.ValidString(word) {
				return word
			}
		}
	}
	return ""
}

// escaped returns a copy of libs whose texts are single printable lines that cannot end a comment or docstring.
func escaped(libs []Library, escape *strings.Replacer) []Library {
	text := func(s string) string {
		return escape.Replace(strings.Map(func(r rune) rune {
			if r == '\ufeff' || unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
				return ' '
			}
			return r
		}, s))
	}
	escapeHeader := func(f *scripts.Pattern) {
		f.Keys, f.Args = slices.Clone(f.Keys), slices.Clone(f.Args)
		f.Reply.Values, f.Errors = slices.Clone(f.Reply.Values), slices.Clone(f.Errors)
		for _, s := range texts(f) {
			*s = text(*s)
		}
	}
	libs = slices.Clone(libs)
	for i := range libs {
		libs[i].Functions, libs[i].Commands = slices.Clone(libs[i].Functions), slices.Clone(libs[i].Commands)
		for j := range libs[i].Functions {
			escapeHeader(&libs[i].Functions[j])
		}
		for j := range libs[i].Commands {
			c := &libs[i].Commands[j]
			escapeHeader(&c.Pattern)
			c.syntax = text(c.syntax)
		}
	}
	return libs
}

// naming tells which identifiers a language declares.
type naming struct {
	library               func(name string) []string       // at the top level
	function              func(f scripts.Pattern) []string // at the top level
	command               func(c Command) []string         // at the top level, besides those of its reply
	method, input, output func(name string) string
	failure               func(code string) string // the type of an error, from its code in Pascal case
	reserved              string                   // names that such a type must not have
	joinsGroups           bool                     // keys and arguments of one group share a row
}

// scopes records what each identifier stands for, and the first collision.
type scopes struct {
	owners      map[[2]string]string
	err         error
	joinsGroups bool
}

func (s *scopes) declare(scope, owner string, identifiers ...string) {
	for _, id := range identifiers {
		if other, ok := s.owners[[2]string{scope, id}]; ok && s.err == nil {
			s.err = fmt.Errorf("%s and %s would both be named %s: rename one of them", other, owner, id)
		}
		s.owners[[2]string{scope, id}] = owner
	}
}

// params declares the parameters of one header field, such as @arg.
func (s *scopes) params(scope, field, function string, params []scripts.Param, name func(string) string) {
	for i, p := range params {
		owner := fmt.Sprintf("%s %s of %s", field, p, function)
		if p.Group == "" {
			s.declare(function+scope, owner, name(p.Name))
		} else {
			row := function + scope + " " + p.Group
			_, known := s.owners[[2]string{row}]
			if !known || !s.joinsGroups && (i == 0 || params[i-1].Group == "") {
				s.owners[[2]string{row}] = owner
				s.declare(function+scope, owner, name(p.Group))
			}
			s.declare(row, owner, name(p.Name))
		}
		for choice := range strings.SplitSeq(p.Unit, "|") {
			if number, word, ok := strings.Cut(choice, "="); ok {
				s.declare(owner, "outcome "+word+" in "+owner, number)
			}
		}
	}
}

var libraryName = regexp.MustCompile(`^\w+$`)

// check returns an error if two things would get the same identifier.
func (n naming) check(libs []Library) error {
	s := scopes{owners: map[[2]string]string{}, joinsGroups: n.joinsGroups}
	for _, lib := range libs {
		if !libraryName.MatchString(lib.Name) {
			return fmt.Errorf("library name %q: use only ASCII letters, digits and _", lib.Name)
		}
		s.declare("", "library "+lib.Name, n.library(lib.Name)...)
		for _, f := range lib.calls() {
			if !libraryName.MatchString(f.Name) {
				return fmt.Errorf("function name %q: use only ASCII letters, digits and _", f.Name)
			}
			function := lib.Name + "." + f.Name
			s.declare("", "function "+function, n.function(f)...)
			s.declare(lib.Name, "function "+function, n.method(f.Name))
			s.params(" input", "@key", function, f.GivenKeys(), n.input)
			s.params(" input", "@arg", function, f.Args, n.input)
			s.params(" output", "@reply", function, f.Reply.Values, n.output)
		}
	}
	return s.err
}

// hasGroup reports whether the parameters end in a group.
func hasGroup(params []scripts.Param) bool {
	return len(params) > 0 && params[len(params)-1].Group != ""
}

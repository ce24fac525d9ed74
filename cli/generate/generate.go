// Package generate writes typed clients from the headers of functions and the syntax of modules' commands: every key, argument and value
// of a reply gets its name and type.
package generate

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"go/format"
	"strings"
	"text/template"

	"github.com/evald/evald/internal/wire"
	"github.com/evald/evald/scripts"
)

// Library is a FUNCTION library with the functions that its headers describe, and the commands of its module.
type Library struct {
	Name      string
	Functions []scripts.Pattern
	Commands  []Command
	Source    string // for a client that loads the library if the server lacks it; "" if clients do not
}

//go:embed *.tmpl
var templates embed.FS

// language is how one language writes names and types.
type language struct {
	template string
	funcs    template.FuncMap
	tidy     func([]byte) ([]byte, error)
	names    naming
	dialect  dialect
	escape   *strings.Replacer // for the text of comments
}

func languages(libs []Library) map[string]language {
	return map[string]language{
		"ts": {template: "typescript.tmpl", funcs: typescript(), names: tsNaming(), dialect: tsDialect(),
			escape: strings.NewReplacer("*/", "* /", "@ts-", `\@ts-`)},
		"python": {template: "python.tmpl", funcs: python(libs), names: newPyModule(libs).naming(), dialect: pyDialect(),
			escape: strings.NewReplacer(`\`, `\\`, `"`, `\"`)},
		"go": {template: "go.tmpl", funcs: golang(), tidy: format.Source, names: goNaming(), dialect: goDialect(),
			escape: strings.NewReplacer("+build", "+ build")},
	}
}

// Languages returns the names of the languages.
func Languages() []string { return []string{"ts", "python", "go"} }

// Client returns the source of a client for the libraries.
func Client(name string, libs []Library) ([]byte, error) {
	l, ok := languages(libs)[name]
	if !ok {
		return nil, fmt.Errorf("no clients in %q: want one of %s", name, strings.Join(Languages(), ", "))
	}
	libs = l.names.nameCommands(libs)
	l = languages(libs)[name] // its functions must know those names
	if err := l.names.check(libs); err != nil {
		return nil, err
	}
	funcs := template.FuncMap{
		"camel": camel, "pascal": pascal, "comment": comment, "safecall": wire.SafecallSource,
		"version":  func() string { return scripts.Version },
		"plain":    func(list []scripts.Param) []scripts.Param { return split(list).plain },
		"optional": func(list []scripts.Param) []scripts.Param { return split(list).optional },
		"rest":     func(list []scripts.Param) []scripts.Param { return split(list).rest },
		"fixed":    func(list []scripts.Param) []scripts.Param { return list[:len(list)-len(split(list).rest)] },
	}
	for name, f := range l.funcs {
		funcs[name] = f
	}
	t, err := template.New(l.template).Funcs(funcs).Funcs(l.names.errorFuncs(libs)).Funcs(l.names.watchFuncs(libs)).
		Funcs(keyFuncs(libs)).Funcs(commandFuncs(libs, l.dialect)).ParseFS(templates, strings.Replace(l.template, ".", "*.", 1))
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	if err := t.Execute(&out, escaped(libs, l.escape)); err != nil {
		return nil, err
	}
	if l.tidy == nil {
		return out.Bytes(), nil
	}
	return l.tidy(out.Bytes())
}

// parts are parameters by the way in which they are passed: those that are always there, those that may be left out, and
// those that take the rest, which are one that repeats or a group.
type parts struct{ plain, optional, rest []scripts.Param }

func split(list []scripts.Param) (p parts) {
	for _, q := range list {
		switch {
		case q.Repeated || q.Group != "":
			p.rest = append(p.rest, q)
		case q.Optional:
			p.optional = append(p.optional, q)
		default:
			p.plain = append(p.plain, q)
		}
	}
	return p
}

// pascal writes lock_acquire as LockAcquire.
func pascal(name string) string {
	var b strings.Builder
	for word := range strings.SplitSeq(name, "_") {
		if word != "" {
			b.WriteString(strings.ToUpper(word[:1]) + word[1:])
		}
	}
	return b.String()
}

// camel writes lock_acquire as lockAcquire.
func camel(name string) string {
	p := pascal(name)
	return strings.ToLower(p[:1]) + p[1:]
}

// comment explains a parameter: its unit, if the type does not tell, and its text.
func comment(p scripts.Param) string {
	text := cmp.Or(p.Text, p.Name)
	if p.Unit == "ms" || p.Unit == "us" || p.Unit == "s" {
		text = p.Unit + ": " + text
	}
	if p.Default != "" {
		text += "; default " + p.Default
	}
	return text
}

// words returns the alternatives of a unit: of a|b, and of 1=a|0=b.
func words(unit string) (list []string) {
	if !strings.Contains(unit, "|") {
		return nil
	}
	for word := range strings.SplitSeq(unit, "|") {
		if _, name, ok := strings.Cut(word, "="); ok {
			word = name
		}
		list = append(list, word)
	}
	return list
}

// outcomes reports whether the alternatives of a unit are numbers on the wire: 1=a|0=b.
func outcomes(unit string) bool { return strings.Contains(unit, "=") }

// Bundled returns the pattern library, with its sources.
func Bundled() []Library {
	var libs []Library
	for _, lib := range scripts.Libraries() {
		l := Library{Name: lib.Name, Source: lib.Source}
		for _, f := range lib.Functions {
			l.Functions = append(l.Functions, f.Pattern)
		}
		libs = append(libs, l)
	}
	return libs
}

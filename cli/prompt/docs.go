package prompt

// This file reads what the server tells of its commands and functions.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// doc describes a command.
type doc struct {
	name                              string // in capitals, with its container: CONFIG GET
	summary, since, group, complexity string
	args                              []argument
	subs                              []string // the names of subcommands, without the container's
}

// fields returns the fields of a map, which is a flat array in RESP2.
func fields(v reply.Value) map[string]reply.Value {
	m := make(map[string]reply.Value, len(v.Elems)/2)
	for i := 0; i+1 < len(v.Elems); i += 2 {
		m[v.Elems[i].Text] = v.Elems[i+1]
	}
	return m
}

// readDocs reads the reply of COMMAND DOCS, by the names of commands in lower case.
func readDocs(v reply.Value) map[string]*doc {
	docs := map[string]*doc{}
	readCommands(docs, v)
	return docs
}

func readCommands(docs map[string]*doc, v reply.Value) (names []string) {
	for i := 0; i+1 < len(v.Elems); i += 2 {
		name := strings.ReplaceAll(strings.ToLower(v.Elems[i].Text), "|", " ")
		f := fields(v.Elems[i+1])
		d := &doc{name: strings.ToUpper(name), summary: f["summary"].Text, since: f["since"].Text, group: f["group"].Text,
			complexity: f["complexity"].Text, args: readArguments(f["arguments"])}
		for _, sub := range readCommands(docs, f["subcommands"]) {
			d.subs = append(d.subs, sub[strings.IndexByte(sub, ' ')+1:])
		}
		slices.Sort(d.subs)
		docs[name] = d
		names = append(names, name)
	}
	return names
}

func readArguments(v reply.Value) (list []argument) {
	for _, e := range v.Elems {
		f := fields(e)
		a := argument{name: f["name"].Text, kind: f["type"].Text, token: f["token"].Text, parts: readArguments(f["arguments"])}
		if shown := f["display_text"].Text; shown != "" {
			a.name = shown
		}
		for _, flag := range f["flags"].Elems {
			a.optional = a.optional || flag.Text == "optional"
			a.multiple = a.multiple || flag.Text == "multiple"
			a.each = a.each || flag.Text == "multiple_token"
		}
		a.multiple = a.multiple || a.each
		if (a.kind == "block" || a.kind == "oneof") && len(a.parts) == 0 {
			a.kind = "string"
		}
		list = append(list, a)
	}
	return list
}

// readFunctions reads the reply of FUNCTION LIST WITHCODE. A function without a header has a name and, perhaps, a purpose.
func readFunctions(v reply.Value) map[string]scripts.Pattern {
	functions := map[string]scripts.Pattern{}
	for _, library := range v.Elems {
		f := fields(library)
		for _, e := range f["functions"].Elems {
			about := fields(e)
			name := about["name"].Text
			functions[name] = scripts.Pattern{Name: name, Purpose: about["description"].Text, Library: f["library_name"].Text}
		}
		headers, _, _ := check.Headers(f["library_code"].Text) // evald check reports the errors
		for _, h := range headers {
			if listed, ok := functions[h.Name]; ok && len(h.Problems) == 0 {
				h.Library, h.Purpose = listed.Library, cmp.Or(h.Purpose, listed.Purpose)
				functions[h.Name] = h.Pattern
			}
		}
	}
	return functions
}

// bundled returns the functions of the pattern library, which every evald has.
func bundled() map[string]scripts.Pattern {
	functions := map[string]scripts.Pattern{}
	for _, l := range scripts.Libraries() {
		for _, f := range l.Functions {
			functions[f.Name] = f.Pattern
		}
	}
	return functions
}

// described reports whether a function has a header, which names its keys and arguments.
func described(p scripts.Pattern) bool {
	return len(p.Keys)+len(p.Args)+len(p.Reply.Values) > 0 || p.Reply.Nil != ""
}

// callArguments returns the keys and arguments of a function.
func callArguments(p scripts.Pattern) (keys, args []argument) {
	if !described(p) {
		return []argument{{name: "key", kind: "key", optional: true, multiple: true}},
			[]argument{{name: "arg", kind: "string", optional: true, multiple: true}}
	}
	return parameters(p.Keys, "key"), parameters(p.Args, "string")
}

func parameters(params []scripts.Param, kind string) (list []argument) {
	for i, p := range params {
		if p.Group != "" { // it takes the rest, see scripts.Param
			group := argument{kind: "block", multiple: true, optional: p.Optional}
			for _, p := range params[i:] {
				group.parts = append(group.parts, parameter(p, kind))
			}
			return append(list, group)
		}
		list = append(list, parameter(p, kind))
	}
	return list
}

func parameter(p scripts.Param, kind string) argument {
	a := argument{name: p.Name, kind: kind, optional: p.Optional && p.Group == "", multiple: p.Repeated}
	switch p.Unit {
	case "ms", "us", "s":
		a.name += "(" + p.Unit + ")" // a mistake here is costly
	}
	if strings.Contains(p.Unit, "|") { // one of several words
		a = argument{kind: "oneof", name: p.Name, optional: a.optional, multiple: a.multiple}
		for word := range strings.SplitSeq(p.Unit, "|") {
			a.parts = append(a.parts, argument{kind: "pure-token", token: word})
		}
	}
	return a
}

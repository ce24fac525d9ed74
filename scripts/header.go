package scripts

// This file parses the headers of the .lua files. The comment in scripts.go describes them. It is strict,
// because other code relies on what a header says.

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// field is one field of a header, "-- @name value", with its continuation lines.
type field struct {
	line  int
	name  string
	value string
}

var (
	nameRE     = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)
	functionRE = regexp.MustCompile(`^\w+$`)
	versionRE  = regexp.MustCompile(`^[0-9]+\.[0-9]+\.[0-9]+$`)
	registerRE = regexp.MustCompile(`(?m)^\s*redis\.register_function\s*(?:\(\s*['"]|['"]|\{\s*function_name\s*=\s*['"]|\(\s*\{\s*function_name\s*=\s*['"])([A-Za-z0-9_]+)['"]`)
)

func scriptFlags() []string {
	return []string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys", "rollback", "run-as-owner", "check-keys"}
}

// order returns the names of a header's fields, in their order.
func order() []string {
	return []string{"name", "purpose", "key", "arg", "reply", "error", "change", "complexity", "flags", "idempotent", "auxiliary", "stamped",
		"since", "deprecated", "example"}
}

// repeating returns the fields whose second line is a second key, argument and so on. A second line of the others
// continues the first.
func repeating() []string { return []string{"key", "arg", "reply", "error", "example"} }

// parseFile reads one .lua file.
func parseFile(name, src string) (file, error) {
	library, shebangFlags, err := parseShebang(src)
	if err != nil {
		return file{}, fmt.Errorf("%s:1: %w", name, err)
	}
	f := file{name: name, library: library, source: src}
	headers := splitHeaders(src)
	if library != "" {
		if len(headers) == 0 {
			return file{}, fmt.Errorf("%s: a library opens with a header of @library, @purpose and @since", name)
		}
		if f.purpose, err = parseLibraryHeader(library, headers[0]); err != nil {
			return file{}, fmt.Errorf("%s:%w", name, err)
		}
		headers = headers[1:]
	}
	for _, h := range headers {
		p, err := parseHeader(h)
		if err != nil {
			return file{}, fmt.Errorf("%s:%w", name, err)
		}
		p.File, p.Library = name, library
		f.patterns = append(f.patterns, p)
	}
	if library == "" {
		return f, checkScript(&f, headers, shebangFlags)
	}
	return f, checkLibrary(f)
}

// checkScript checks that the header of a script agrees with its file.
func checkScript(f *file, headers [][]field, shebangFlags []string) error {
	if len(f.patterns) != 1 {
		return fmt.Errorf("%s: a script has exactly one header, found %d", f.name, len(f.patterns))
	}
	p := f.patterns[0]
	f.purpose = p.Purpose
	if headers[0][0].line != 2 {
		return fmt.Errorf("%s:%d: the header must directly follow the first line", f.name, headers[0][0].line)
	}
	if p.Name+".lua" != f.name {
		return fmt.Errorf("%s: @name %s differs from the file's name", f.name, p.Name)
	}
	if !slices.Equal(p.Flags, shebangFlags) {
		return fmt.Errorf("%s: @flags %v differ from the first line's %v", f.name, p.Flags, shebangFlags)
	}
	return nil
}

// checkLibrary checks that the library has one header for each function that it registers.
func checkLibrary(f file) error {
	var registered, described []string
	for _, m := range registerRE.FindAllStringSubmatch(f.source, -1) {
		registered = append(registered, m[1])
	}
	for _, p := range f.patterns {
		described = append(described, p.Name)
	}
	slices.Sort(registered)
	slices.Sort(described)
	if !slices.Equal(registered, described) {
		return fmt.Errorf("%s: headers describe %v, register_function names %v", f.name, described, registered)
	}
	return nil
}

// parseShebang reads the first line of a file. It has the name of a library, or the flags of a script.
func parseShebang(src string) (library string, flags []string, err error) {
	line, _, _ := strings.Cut(src, "\n")
	rest, ok := strings.CutPrefix(line, "#!lua")
	if !ok || rest != "" && rest[0] != ' ' {
		return "", nil, fmt.Errorf("starts with %q, want #!lua", line)
	}
	option, value, found := strings.Cut(strings.TrimSpace(rest), "=")
	switch {
	case option == "" && !found:
		return "", nil, nil
	case option == "name" && nameRE.MatchString(value):
		return value, nil, nil
	case option == "flags" && value != "":
		return "", strings.Split(value, ","), nil
	}
	return "", nil, fmt.Errorf("%q: want #!lua, #!lua flags=a,b or #!lua name=library", line)
}

// splitHeaders returns the headers of a file: runs of lines "-- @field value".
func splitHeaders(src string) [][]field {
	var headers [][]field
	var current []field
	for i, line := range strings.Split(src, "\n") {
		text, ok := strings.CutPrefix(line, "-- @")
		if !ok {
			if current != nil {
				headers, current = append(headers, current), nil
			}
			continue
		}
		name, value, _ := strings.Cut(text, " ")
		f := field{line: i + 1, name: name, value: strings.TrimSpace(value)}
		if n := len(current); n > 0 && current[n-1].name == name && !slices.Contains(repeating(), name) {
			current[n-1].value += " " + f.value
			continue
		}
		current = append(current, f)
	}
	if current != nil {
		headers = append(headers, current)
	}
	return headers
}

// parseLibraryHeader reads "@library, @purpose, @since". Errors start with the line: "12: ...".
func parseLibraryHeader(library string, h []field) (purpose string, err error) {
	want := []string{"library", "purpose", "since"}
	for i, f := range h {
		if i >= len(want) || f.name != want[i] || f.value == "" {
			return "", fmt.Errorf("%d: a library's header is @library, @purpose, @since, found @%s", f.line, f.name)
		}
	}
	switch {
	case len(h) != len(want):
		return "", fmt.Errorf("%d: a library's header is @library, @purpose, @since", h[0].line)
	case h[0].value != library:
		return "", fmt.Errorf("%d: @library %s differs from the first line's name=%s", h[0].line, h[0].value, library)
	case !versionRE.MatchString(h[2].value):
		return "", fmt.Errorf("%d: @since %q is not a version such as 0.1.0", h[2].line, h[2].value)
	}
	return h[1].value, nil
}

// parseHeader reads the header of a function of the pattern library, which has every field, in order.
func parseHeader(h []field) (Pattern, error) {
	p, seen, err := readHeader(h)
	for i := 1; i < len(h) && err == nil; i++ {
		if slices.Index(order(), h[i].name) < slices.Index(order(), h[i-1].name) {
			err = fmt.Errorf("%d: @%s must come before @%s", h[i].line, h[i].name, h[i-1].name)
		}
	}
	if err == nil && seen["name"] && !nameRE.MatchString(p.Name) {
		err = fmt.Errorf("%d: @name %s: want lower-case letters, digits and _", h[0].line, p.Name)
	}
	for _, name := range order() {
		if err == nil && !seen[name] && !slices.Contains([]string{"key", "arg", "error", "change", "deprecated"}, name) && p.mark(name) == nil {
			return p, fmt.Errorf("%d: header without @%s", h[0].line, name)
		}
	}
	return p, err
}

// Describe reads the headers in a library of anybody's: those with a @name. Only @name and @reply are required. bare
// are functions that the library registers without one. Errors start with the line: "12: ...".
//
// Describe does not parse Lua. The tools use check.Headers, which does, and so needs no @name.
func Describe(source string) (list []Pattern, bare []string, err error) {
	for _, h := range splitHeaders(source) {
		if !slices.ContainsFunc(h, func(f field) bool { return f.name == "name" }) {
			continue
		}
		p, seen, err := readHeader(h)
		if err == nil && !seen["reply"] {
			err = fmt.Errorf("%d: the header of %s has no @reply", h[0].line, p.Name)
		}
		if err != nil {
			return nil, nil, err
		}
		list = append(list, p)
	}
	for _, m := range registerRE.FindAllStringSubmatch(source, -1) {
		if !slices.ContainsFunc(list, func(p Pattern) bool { return p.Name == m[1] }) {
			bare = append(bare, m[1])
		}
	}
	return list, bare, nil
}

// readHeader reads a header, and returns which fields it has. Errors start with the line: "12: ...".
func readHeader(h []field) (Pattern, map[string]bool, error) {
	header, seen := readFields(h), map[string]bool{}
	if len(header.Problems) > 0 {
		return Pattern{}, seen, header.Problems[0]
	}
	for _, f := range h {
		seen[f.name] = true
	}
	return header.Pattern, seen, nil
}

// set stores one field.
func (p *Pattern) set(f field) (err error) {
	switch f.name {
	case "name":
		p.Name = f.value
		if !functionRE.MatchString(p.Name) {
			return fmt.Errorf("want letters, digits and _")
		}
	case "purpose":
		p.Purpose = f.value
	case "key":
		p.Keys, err = addKeys(p.Keys, f.value)
	case "arg":
		p.Args, err = addArg(p.Args, f.value)
	case "reply":
		err = p.Reply.add(f.value)
	case "error":
		var e Failure
		e, err = parseFailure(f.value)
		p.Errors = append(p.Errors, e)
	case "change":
		p.Change = f.value
	case "complexity":
		p.Complexity = f.value
		if !strings.HasPrefix(f.value, "O(") {
			return fmt.Errorf("want O(...)")
		}
	case "flags":
		p.Flags, err = parseFlags(f.value)
	case "since":
		p.Since = f.value
		if !versionRE.MatchString(f.value) {
			return fmt.Errorf("want a version such as 0.1.0")
		}
	case "deprecated":
		p.Deprecated = cmp.Or(strings.TrimSpace(f.value), "Do not use it in new code.") // LDoc's tag needs no text
	case "example":
		if p.Example != "" {
			p.Before = append(p.Before, p.Example)
		}
		p.Example = f.value
	}
	if mark := p.mark(f.name); mark != nil {
		*mark = true
		if f.value != "" {
			return errors.New("want no text")
		}
	}
	return err
}

// mark returns where a field without text is stored, or nil for any other field.
func (p *Pattern) mark(field string) *bool {
	switch field {
	case "idempotent":
		return &p.Idempotent
	case "auxiliary":
		return &p.Auxiliary
	case "stamped":
		return &p.Stamped
	}
	return nil
}

func parseFlags(value string) ([]string, error) {
	if value == "none" {
		return nil, nil
	}
	flags := strings.Fields(value)
	for _, flag := range flags {
		if !slices.Contains(scriptFlags(), flag) {
			return nil, fmt.Errorf("want none or any of %v", scriptFlags())
		}
	}
	return flags, nil
}

// addInput adds a key or argument. Only optional ones follow an optional one.
func addInput(params []Param, line string, units []string, choice func(unit string) bool) ([]Param, error) {
	params, err := appendParam(params, line, units, choice)
	if n := len(params); err == nil && n > 1 && params[n-2].Optional && !params[n-1].Optional {
		return nil, fmt.Errorf("must be optional as %s before it is", params[n-2])
	}
	return params, err
}

package luasource

// This file flattens a source: it replaces each include directive by the file that it names.

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The two spellings of the directive. The second needs the extension, which tells it from a comment that begins with that word.
var (
	quotedInclude = regexp.MustCompile(`^\s*-{2,3}[ \t]*@include[ \t]+(?:"([^"]+)"|'([^']+)')[; \t]*(?:--.*)?$`)
	listedInclude = regexp.MustCompile(`^\s*--[ \t]*include:((?:[ \t]+\S+\.(?i:lua))+)[ \t]*$`)
)

// includes returns the files that a line names, if it is a directive.
func (l *line) includes() []string {
	if l.inside || len(l.code) > 0 || !strings.Contains(l.text, "include") {
		return nil
	}
	if m := quotedInclude.FindStringSubmatch(l.text); m != nil {
		return []string{m[1] + m[2]}
	}
	if m := listedInclude.FindStringSubmatch(l.text); m != nil {
		return strings.Fields(m[1])
	}
	return nil
}

// HasIncludes reports whether a source with LF line ends has a directive.
func HasIncludes(source string) bool {
	for l := range lines(source) {
		if l.includes() != nil {
			return true
		}
	}
	return false
}

// IncludeError is a directive that cannot be followed.
type IncludeError struct {
	File string // from the project's root
	Line int    // 0 for the prelude
	Err  error
}

func (e *IncludeError) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: prelude: %v", e.File, e.Err)
	}
	return fmt.Sprintf("%s:%d: %v", e.File, e.Line, e.Err)
}

// flattening is the work on one source.
type flattening struct {
	read     func(path string) (string, error)
	main     string
	open     []string // the files being read, outermost first
	included []string
	out      strings.Builder
	next     Place // the origin that the next line of out has without a marker
}

// Flatten returns a source with the prelude, unless that is "", and its includes inserted. Each file is inserted once, where it is
// first named. The error is an *IncludeError.
//
// All paths have slashes and start at the project's root, and read gets no others. All texts have LF line ends.
func Flatten(file, source, prelude string, read func(path string) (string, error)) (string, error) {
	w := &flattening{read: read, main: file, open: []string{file}, next: Place{Line: 1}}
	for l := range lines(source) {
		if prelude != "" && (l.number > 1 || !strings.HasPrefix(l.text, "#!")) {
			if err := w.include(Place{file, 0}, prelude, "."); err != nil {
				return "", err
			}
			prelude = ""
		}
		if err := w.add(file, l); err != nil {
			return "", err
		}
	}
	return w.out.String(), nil
}

// add writes a line of a file, or the files that it includes.
func (w *flattening) add(file string, l *line) error {
	names := l.includes()
	for _, name := range names {
		if err := w.include(Place{file, l.number}, name, path.Dir(file), "."); err != nil {
			return err
		}
	}
	if _, stale := l.marker(); stale || names != nil {
		return nil
	}
	at := Place{Line: l.number}
	if file != w.main {
		relative, _ := filepath.Rel(path.Dir(w.main), file) // both start at the root
		at.File = filepath.ToSlash(relative)
	}
	if at != w.next {
		w.out.WriteString(marker(at) + "\n")
	}
	w.out.WriteString(l.text + "\n")
	w.next = Place{at.File, at.Line + 1}
	return nil
}

// include inserts a file, unless that has happened. by is the directive, with a path from the root.
func (w *flattening) include(by Place, name string, dirs ...string) error {
	file, source, err := w.find(name, dirs)
	switch {
	case err != nil:
	case slices.Contains(w.open, file):
		err = fmt.Errorf("circular include: %s", strings.Join(append(w.open[slices.Index(w.open, file):], file), " -> "))
	case slices.Contains(w.included, file):
		return nil
	case strings.HasPrefix(source, "#!"):
		err = fmt.Errorf("cannot include %q: a file that begins with #! is a whole script or library", name)
	}
	if err != nil {
		return &IncludeError{by.File, by.Line, err}
	}
	w.open, w.included = append(w.open, file), append(w.included, file)
	defer func() { w.open = w.open[:len(w.open)-1] }()
	for l := range lines(source) {
		if err := w.add(file, l); err != nil {
			return err
		}
	}
	return nil
}

// find reads the file of that name in the first directory that has it.
func (w *flattening) find(name string, dirs []string) (file, source string, err error) {
	relative := strings.ReplaceAll(name, `\`, "/")
	if !strings.EqualFold(path.Ext(relative), ".lua") {
		relative += ".lua"
	}
	var tried []string
	for _, dir := range slices.Compact(dirs) {
		if file = path.Join(dir, relative); path.IsAbs(relative) || !fs.ValidPath(file) {
			continue
		}
		if source, err = w.read(file); err == nil {
			return file, source, nil
		} else if !errors.Is(err, fs.ErrNotExist) {
			return "", "", fmt.Errorf("cannot include %q: %w", name, err)
		}
		tried = append(tried, file)
	}
	if tried == nil {
		return "", "", fmt.Errorf("cannot include %q: it is outside the project", name)
	}
	return "", "", fmt.Errorf("cannot include %q: there is no %s", name, strings.Join(tried, " or "))
}

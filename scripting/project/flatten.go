package project

// This file inserts included files and the prelude, names the scripts, and leads from flattened source back to the files.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project/projectfile"
)

// loader flattens the files of one project.
type loader struct {
	dir      string // for messages
	fsys     fs.FS  // it must not lead outside the project
	prelude  string
	included map[string]string // the text of each file that was inserted, by path
	dirs     map[string]bool   // of those files
}

// readSettings returns the settings and their text, or nothing if there is no such file. After an error it still returns the text.
func readSettings(dir string, fsys fs.FS) (projectfile.Settings, string, error) {
	if _, onDisk := fsys.(confined); onDisk {
		fsys = os.DirFS(dir) // unlike an included file, the settings may be a link that leads out of the project
	}
	var settings projectfile.Settings
	data, err := fs.ReadFile(fsys, SettingsFile)
	if errors.Is(err, fs.ErrNotExist) {
		return settings, "", nil
	}
	text, undecoded := textfile.Decode(data)
	if err := cmp.Or(err, undecoded, settings.Decode([]byte(text))); err != nil {
		file := filepath.Join(dir, SettingsFile)
		return projectfile.Settings{}, text, textfile.ErrorAt(file, 0, fmt.Errorf("%s: %w", file, err))
	}
	return settings, text, nil
}

// readPrelude returns the prelude's path from the settings, or "". It also sets p.Warnings.
func (p *Project) readPrelude(fsys fs.FS) (string, error) {
	settings, text, err := readSettings(p.Dir, fsys)
	for _, warning := range projectfile.Warnings([]byte(text)) {
		p.Warnings = append(p.Warnings, filepath.Join(p.Dir, SettingsFile)+": "+warning)
	}
	return settings.Prelude, err
}

func (l *loader) read(name string) (string, error) {
	if text, ok := l.included[name]; ok {
		return text, nil
	}
	data, err := fs.ReadFile(l.fsys, name)
	if err != nil {
		return "", err
	}
	if IsTest(name) {
		return "", errors.New("it has tests: move the shared code to a file of its own")
	}
	text, err := textfile.Decode(data)
	if err == nil {
		text = textfile.ToLF(text)
		l.included[name], l.dirs[path.Dir(name)] = text, true
	}
	return text, err
}

// isScript reports whether a file is neither a test nor a library.
func (f File) isScript() bool { return !IsTest(f.Path) && LibraryName(textfile.ToLF(f.Source)) == "" }

var sha1Suffix = regexp.MustCompile(`_([0-9a-f]{8,40})\.lua$`)

// isVerbatim reports whether a file's name ends in the beginning of its own SHA1. evald scripts dump has written it, so it is a
// complete script, even if the application has left include directives in it.
func (f File) isVerbatim() bool {
	m := sha1Suffix.FindStringSubmatch(f.Path)
	return m != nil && m[1] == f.SHA1()[:len(m[1])]
}

// flatten returns a file with its includes inserted. A file without any stays as it is, and keeps its SHA1.
func (l *loader) flatten(f File, withPrelude bool) (File, error) {
	text, prelude := textfile.ToLF(f.Source), ""
	if withPrelude && f.isScript() {
		prelude = l.prelude
	}
	if prelude == "" && !luasource.HasIncludes(text) || f.isVerbatim() {
		return f, nil
	}
	flat, err := luasource.Flatten(f.Path, text, prelude, l.read)
	if bad := new(luasource.IncludeError); errors.As(err, &bad) {
		if bad.Line == 0 {
			bad.File = SettingsFile
		}
		bad.File = filepath.Join(l.dir, bad.File)
		return f, textfile.ErrorAt(bad.File, bad.Line, err)
	}
	f.Source, f.original = flat, text
	return f, nil
}

// addAll flattens the files and adds those that are not part of another. After an error it still adds the others.
func (p *Project) addAll(files []File, fsys fs.FS) error {
	prelude, err := p.readPrelude(fsys)
	if !slices.ContainsFunc(files, File.isScript) {
		err = nil // nothing here gets the prelude
	}
	l := &loader{dir: p.Dir, fsys: fsys, prelude: prelude, included: map[string]string{}, dirs: map[string]bool{}}
	if l.prelude != "" { // so that it is known as included, and fails only once
		_, err = l.flatten(File{Path: SettingsFile, Source: "\n"}, true)
	}
	failures, failed := []error{err}, map[string]bool{fmt.Sprint(err): true}
	if err != nil {
		l.prelude = ""
	}
	errs := make([]error, len(files))
	for i, f := range files {
		files[i], errs[i] = l.flatten(f, !l.isIncluded(f.Path))
	}
	for i, f := range files {
		if l.isIncluded(f.Path) {
			continue
		}
		if errs[i] == nil && !f.isVerbatim() {
			errs[i] = f.checkKind(filepath.Join(p.Dir, f.Path))
		}
		if errs[i] != nil && !failed[errs[i].Error()] {
			failures, failed[errs[i].Error()] = append(failures, errs[i]), true
		}
		p.add(f)
	}
	for _, name := range slices.Sorted(maps.Keys(l.included)) {
		p.Included = append(p.Included, File{Path: name, Source: l.included[name]})
	}
	p.nameScripts()
	return cmp.Or(errors.Join(failures...), cmp.Or(errs...)) // the latter has a circle that no script reaches
}

// isIncluded reports whether a file is only a part of others. In a directory called includes, that holds for unused files too.
func (l *loader) isIncluded(name string) bool {
	if _, ok := l.included[name]; ok || path.Base(path.Dir(name)) != "includes" || IsTest(name) {
		return ok
	}
	return l.dirs[path.Dir(name)]
}

// keyCount ends file names such as extendLock-2.lua. It changes when the script gets another key.
var keyCount = regexp.MustCompile(`-\d+$`)

// nameScripts gives each script the first of its possible names that no other script wants.
func (p *Project) nameScripts() {
	choices, wanted := make([][]string, len(p.Scripts)), map[string]int{}
	for i, f := range p.Scripts {
		names := []string{luasource.HeadingOf(f.Source).Name, luasource.ToName(keyCount.ReplaceAllString(f.Name, "")), luasource.ToName(f.Name)}
		choices[i] = slices.DeleteFunc(names, func(name string) bool { return name == "" })
		wanted[choices[i][0]]++
	}
	for i, names := range choices {
		p.Scripts[i].label = names[len(names)-1]
		if wanted[names[0]] == 1 {
			p.Scripts[i].label = names[0]
		}
	}
}

// ScriptName returns the name under which a project's script is deployed.
func (f File) ScriptName() string { return f.label }

// Origin returns the original file of a line of Source, with a path like that of f, and the line there.
func (f File) Origin(line int) (file string, fileLine int) { return f.Origins()(line) }

// Origins returns Origin as a function that reads the source only once.
func (f File) Origins() func(line int) (file string, fileLine int) {
	var origins luasource.Map
	if f.original != "" {
		origins = luasource.MapOf(f.Source)
	}
	return func(line int) (string, int) {
		at := origins.At(line)
		if at.File == "" {
			return f.Path, at.Line
		}
		return path.Join(path.Dir(f.Path), at.File), at.Line
	}
}

// Original returns the text of the file itself, without what it includes.
func (f File) Original() string {
	if f.original == "" {
		return f.Source
	}
	return f.original
}

// Relocate moves a finding from a line of Source to its original file.
func (f File) Relocate(finding Finding) Finding {
	finding.File, finding.Line = f.Origin(finding.Line)
	return finding
}

// Root returns the directory of the project that a file or directory belongs to: the nearest one with settings, within the git repository.
// Without settings it returns "".
func Root(name string) string {
	for dir := filepath.Clean(name); ; dir = filepath.Join(dir, "..") {
		if _, err := os.Stat(filepath.Join(dir, SettingsFile)); err == nil {
			return dir
		}
		abs, err := filepath.Abs(dir)
		if _, git := os.Stat(filepath.Join(dir, ".git")); err != nil || git == nil || abs == filepath.Dir(abs) {
			return ""
		}
	}
}

// Within returns the path of a file from a directory, with slashes. ok is false if the file is elsewhere.
func Within(dir, name string) (relative string, ok bool) {
	dir, _ = filepath.Abs(dir) // without a working directory, Rel fails or compares relative paths
	name, _ = filepath.Abs(name)
	relative, err := filepath.Rel(dir, name)
	return filepath.ToSlash(relative), err == nil && filepath.IsLocal(relative)
}

// ReadFile reads one Lua file and flattens it. Its project is its Root, or else the working directory if the file is below that, or
// else its own directory. The result has only this file, and those that it includes.
func ReadFile(name string) (*Project, File, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, File{}, err
	}
	p := &Project{Dir: Root(filepath.Dir(name))}
	if _, below := Within(".", name); p.Dir == "" && below {
		p.Dir = "."
	} else if p.Dir == "" {
		p.Dir = filepath.Dir(name)
	}
	var f File
	f.Path, _ = Within(p.Dir, name)
	if f.Source, err = decode(name, data); err != nil {
		return nil, f, err
	}
	if err := p.addAll([]File{f}, confined(p.Dir)); err != nil {
		return nil, f, err
	}
	if files := slices.Concat(p.Libraries, p.Scripts, p.Tests); len(files) > 0 {
		return p, files[0], nil
	}
	p.Included = nil // it is the prelude, or a part of that
	p.add(f)
	return p, f, nil
}

// confined is a directory that neither ".." nor a symbolic link leads out of.
type confined string

func (dir confined) Open(name string) (fs.File, error) { return os.OpenInRoot(string(dir), name) }

// Package project knows what a folder of functions is. All commands that work on one (new, dev, test, check, deploy) read
// it here, and show errors in it alike.
//
// A folder holds Lua files, also in folders below it:
//
//	coupons.lua         "#!lua name=coupons" in the first line: a library, for FUNCTION LOAD
//	report.lua          any other file: a script, for EVAL and EVALSHA
//	coupons_test.lua    tests, which evald test runs; no server gets them
//	includes/keys.lua   a file that others include; it is no script itself
//	evald-project.json  settings
package project

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/internal/textfile"
)

// TestSuffix ends the names of files with tests.
const TestSuffix = "_test.lua"

// SettingsFile is the name of the optional file with a project's settings.
const SettingsFile = "evald-project.json"

// Project is what was in a folder when it was read.
type Project struct {
	Dir       string
	Libraries []File // in the order in which to load them: first those that others require
	Scripts   []File
	Tests     []File
	Included  []File // the files that others include, as they were read

	Warnings []string // about unknown fields in the settings; each names the file
}

// File is one Lua file.
type File struct {
	Path   string // from the project's folder, with slashes
	Name   string // of the library; of others the path without .lua
	Source string // with its includes inserted

	original string // Source before that; "" if it has none
	label    string // see ScriptName
}

// Read reads a folder and those below it. Hidden folders, node_modules and excluded files are left out. An error names the file.
// If only an include or the kind of a file is wrong, the project is returned too.
func Read(dir string) (*Project, error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("there is no directory %s", dir)
	}
	p := &Project{Dir: dir}
	files, err := readAll(dir, os.DirFS(dir), Skips)
	if err != nil {
		return nil, err
	}
	err = p.addAll(files, confined(dir))
	if err := p.unique(); err != nil {
		return nil, err
	}
	p.Libraries = inOrder(p.Libraries)
	return p, err
}

// ReadFS reads every Lua file of a file system as a project, except those that its settings exclude.
func ReadFS(fsys fs.FS) (*Project, error) {
	files, err := readAll("", fsys, func(string) bool { return false })
	if err != nil {
		return nil, err
	}
	p := new(Project)
	err = p.addAll(files, fsys)
	p.Libraries = inOrder(p.Libraries)
	return p, err
}

// readAll returns the Lua files, except the excluded ones and those whose own or whose folder's name skip reports.
func readAll(dir string, fsys fs.FS, skip func(name string) bool) (files []File, err error) {
	excluded, err := readExclusions(dir, fsys)
	if err != nil {
		return nil, err
	}
	err = fs.WalkDir(fsys, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (skip(d.Name()) || excluded.has(name)):
			return fs.SkipDir
		case d.IsDir() || !IsLua(name) || skip(d.Name()) || excluded.has(name):
			return nil
		}
		data, err := fs.ReadFile(fsys, name)
		if err != nil {
			return textfile.ErrorAt(filepath.Join(dir, name), 0, err)
		}
		source, err := decode(filepath.Join(dir, name), data)
		files = append(files, File{Path: name, Source: source})
		return err
	})
	return files, err
}

// Skips reports whether Read leaves out folders of that name.
func Skips(folder string) bool {
	return folder == "node_modules" || strings.HasPrefix(folder, ".") && folder != "."
}

func (p *Project) add(f File) {
	f.Name = strings.TrimSuffix(f.Path, path.Ext(f.Path))
	library := LibraryName(f.Source)
	switch {
	case IsTest(f.Path):
		p.Tests = append(p.Tests, f)
	case library != "":
		f.Name = library
		p.Libraries = append(p.Libraries, f)
	default:
		p.Scripts = append(p.Scripts, f)
	}
}

// LibraryName returns the name in the first line of a library, "" if the source is none.
func LibraryName(source string) string {
	first, _, _ := strings.Cut(source, "\n")
	words := strings.Fields(first)
	if !strings.HasPrefix(first, "#!") {
		return ""
	}
	for _, word := range words[1:] {
		if option, name, _ := strings.Cut(strings.TrimLeft(word, `"'`), "="); strings.EqualFold(option, "name") {
			return strings.Trim(name, `"'`)
		}
	}
	return ""
}

// unique returns an error if two files have the same library: the server would keep the one that came last.
func (p *Project) unique() error {
	files := map[string]string{}
	for _, lib := range p.Libraries {
		if other, ok := files[lib.Name]; ok {
			file := filepath.Join(p.Dir, lib.Path)
			return textfile.ErrorAt(file, 1, fmt.Errorf("%s and %s both define the library %s", filepath.Join(p.Dir, other), file, lib.Name))
		}
		files[lib.Name] = lib.Path
	}
	return nil
}

// SHA1 returns the name by which EVALSHA knows the source.
func (f File) SHA1() string {
	sum := sha1.Sum([]byte(f.Source))
	return hex.EncodeToString(sum[:])
}

var requireCall = regexp.MustCompile(`\b(?:redis|server)\.require\s*\(?\s*(?:"([\w]+)"|'([\w]+)')`)

// Requires returns the names of the libraries that the file asks for with redis.require.
func (f File) Requires() (names []string) {
	for _, m := range requireCall.FindAllStringSubmatch(f.Source, -1) {
		names = append(names, m[1]+m[2])
	}
	return names
}

// inOrder puts the libraries that others require before these. In a circle, which the server refuses, any order will do.
func inOrder(libs []File) []File {
	sorted := make([]File, 0, len(libs))
	seen, byName := map[string]bool{}, map[string]File{}
	for _, lib := range slices.Backward(libs) {
		byName[lib.Name] = lib
	}
	var visit func(f File)
	visit = func(f File) {
		if seen[f.Name] {
			return
		}
		seen[f.Name] = true
		for _, name := range f.Requires() {
			if lib, ok := byName[name]; ok {
				visit(lib)
			}
		}
		sorted = append(sorted, f)
	}
	for _, f := range libs {
		visit(f)
	}
	return sorted
}

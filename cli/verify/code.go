package verify

// This file has the rule for which text runs, and the replay of a log under it.

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/scripting/project"
)

// Code decides what each side runs: the file of a script's or library's name in its directory, and otherwise what was recorded.
type Code struct {
	Notes []string // for the user

	files     [2]map[string]string // the scripts of each directory, by name
	expected  []Versions
	libraries []Versions        // in the order in which they load
	positions map[string]int    // in libraries, by name
	recorded  []string          // the libraries of the log, and then the others of the snapshot
	stored    []string          // the latter
	first     map[string]string // of those, by name
	assumed   []string          // the libraries that the first side runs from --dir, because it has no version of them
	gaps      []string
}

// NewCode names the scripts of a log. stored has the libraries of its snapshot. A directory may be nil. names has the names that a
// recording gave the scripts, by SHA1.
func NewCode(log *monitorlog.Contents, stored []string, dirs [2]*project.Project, names map[string]string) *Code {
	code := &Code{files: [2]map[string]string{{}, {}}, recorded: log.Libraries, positions: map[string]int{}, first: map[string]string{}}
	var files []monitorlog.Script
	for side, dir := range dirs {
		for _, f := range cmp.Or(dir, &project.Project{}).Scripts {
			files, code.files[side][f.ScriptName()] = append(files, monitorlog.Script{Name: f.ScriptName(), Source: f.Source}), f.Source
		}
	}
	used := log.Identify(files, names)
	for _, sha := range log.FindEdited(files, used) {
		code.Notes = append(code.Notes, fmt.Sprintf("the recorded script %.8s is taken for an earlier version of %s. "+
			"If it is another script, add it to the directory with evald scripts dump", sha, used[sha].Name))
	}
	var homeless []string
	for _, s := range used {
		if code.expected = append(code.expected, Versions{s.Name, code.Sources(s)}); code.files[1][s.Name] == "" {
			homeless = append(homeless, s.Name)
		}
	}
	slices.Sort(homeless)
	for _, name := range homeless {
		if code.files[0][name] != "" {
			code.gaps = append(code.gaps, dirs[1].Dir+" has no script "+name)
		}
	}
	if len(code.files[1]) > 0 && len(homeless) > 0 {
		text := fmt.Sprintf("%s lacks %d of the %d recorded scripts, such as %s", dirs[1].Dir, len(homeless), len(used), homeless[0])
		if len(homeless) == len(used) && dirs[0] == nil {
			code.gaps = append(code.gaps, text)
		} else {
			code.Notes = append(code.Notes, text+". They run as recorded")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(code.files[0])) {
		code.expected = append(code.expected, Versions{name, [2]string{code.files[0][name], code.files[1][name]}})
	}
	code.findLibraries(stored, dirs)
	return code
}

func (code *Code) findLibraries(stored []string, dirs [2]*project.Project) {
	for _, side := range []int{1, 0} {
		for _, lib := range cmp.Or(dirs[side], &project.Project{}).Libraries {
			if code.library(lib.Name) == nil {
				code.positions[lib.Name] = len(code.libraries)
				code.libraries = append(code.libraries, Versions{Name: lib.Name})
			}
			code.library(lib.Name).Sources[side] = lib.Source
		}
	}
	logged := len(code.recorded)
	for i, source := range slices.Concat(code.recorded, stored) {
		name := project.LibraryName(source)
		if i >= logged && code.first[name] == "" {
			code.stored = append(code.stored, source)
		}
		code.first[name] = cmp.Or(code.first[name], source)
		if lib := code.library(name); lib != nil {
			lib.Sources[0] = cmp.Or(lib.Sources[0], source)
		}
	}
	code.recorded = slices.Concat(code.recorded, code.stored)
	for i := 0; i < len(code.libraries) && dirs[0] == nil; i++ {
		if lib := &code.libraries[i]; lib.Sources[0] == "" {
			lib.Sources[0], code.assumed = lib.Sources[1], append(code.assumed, lib.Name)
		}
	}
}

func (code *Code) library(name string) *Versions {
	if i, ok := code.positions[name]; ok {
		return &code.libraries[i]
	}
	return nil
}

// Libraries returns the libraries of the directories. A side that lacks one has the source "".
func (code *Code) Libraries() []Versions { return code.libraries }

// Sources returns what the sides run for a recorded script.
func (code *Code) Sources(s monitorlog.Script) [2]string {
	return [2]string{cmp.Or(code.files[0][s.Name], s.Source), cmp.Or(code.files[1][s.Name], s.Source)}
}

// Load loads the libraries, and tells v of the changes.
func (code *Code) Load(v *Verifier) error {
	for _, versions := range code.expected {
		v.changeOf(versions, false)
	}
	for _, source := range code.recorded {
		if code.library(project.LibraryName(source)) == nil {
			v.noteHeaders(0, source)
		}
	}
	v.report.Notes, v.report.OtherGaps = code.Notes, code.gaps
	for _, source := range code.stored {
		if code.library(project.LibraryName(source)) == nil && strings.Contains(source, "run-as-owner") { // an import gives it no owner
			if err := v.OnBoth("FUNCTION", "LOAD", "REPLACE", source); err != nil {
				return err
			}
		}
	}
	for _, lib := range code.libraries {
		for side, source := range lib.Sources {
			if source == "" {
				continue
			}
			if err := v.LoadLibrary(lib, side); err != nil {
				return fmt.Errorf("library %s: %w", lib.Name, err)
			}
		}
	}
	return v.coverPorts()
}

// Replay passes the units of a log to v. Before each it asks more, which may end the replay with an error or with io.EOF.
func (code *Code) Replay(v *Verifier, log *monitorlog.Stream, more func() error) error {
	for {
		err := more()
		if err == nil {
			err = code.replayNext(v, log)
		}
		if err == io.EOF { // a lost connection wraps it
			return nil
		} else if err != nil {
			return err
		}
	}
}

func (code *Code) replayNext(v *Verifier, log *monitorlog.Stream) error {
	unit, err := log.Next()
	if err != nil {
		return err
	}
	var calls []Call
	for _, r := range unit {
		switch call := (Call{Request: r, Sources: code.Sources(r.Script)}); {
		case r.IsScript() && r.Script.Name == "":
			v.Skip(call, "neither the log nor --dir has the script's text")
		case v.KeepData && call.isFlush():
			v.Skip(call, "--allow-data never flushes a server")
		case r.Name() == "function": // LOAD, which must not replace the versions under test
			source := r.Args[len(r.Args)-1]
			name := project.LibraryName(source)
			if code.library(name) == nil && strings.HasPrefix(source, "#") && !v.isPort(name) {
				r.Args = []string{"FUNCTION", "LOAD", "REPLACE", source}
				calls = append(calls, call)
			}
		default:
			calls = append(calls, call)
		}
	}
	return v.Add(calls...)
}

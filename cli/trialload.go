package cli

// This file rehearses a deployment on a server in this process.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/project"
)

var (
	refusedLibrary = regexp.MustCompile(`^ERR Library '(\w+)'(?::| depends on a changed library and no longer loads:) `)
	missingLibrary = regexp.MustCompile(`Library '(\w+)' not found`)
	takenName      = regexp.MustCompile(`(\S+) already exists`)
)

// trialLoad loads the served libraries, and then replaces or adds libs in one step, as a deployment does. It returns the libraries that
// result, or why they were refused.
//
// The trial leaves out what it cannot judge: served libraries that do not load here, and libraries that require an unavailable one.
// If served is nil, any library may be unavailable.
func (a *App) trialLoad(served map[string]loadedLibrary, libs map[string]sourceFile) (map[string]loadedLibrary, *problem, error) {
	if a.Local == nil || len(libs) == 0 {
		return nil, nil, nil
	}
	server, err := a.Local(LocalOptions{Addr: "none"})
	if err != nil {
		return nil, nil, err
	}
	defer server.Close()
	trial := &deployTarget{conn: respclient.New(server.Dial())}
	defer trial.conn.Close()
	before := map[string]sourceFile{}
	for name, lib := range served {
		before[name] = servedFile(name, lib.source)
	}
	for len(before) > 0 {
		culprit, err := a.restoreLibraries(trial.conn, before)
		if _, ok := before[culprit]; err == nil || !ok {
			break
		}
		delete(before, culprit)
	}
	for left, first := maps.Clone(libs), true; len(left) > 0; first = false {
		culprit, err := a.restoreLibraries(trial.conn, left)
		if err == nil {
			break
		} else if !remote.Refused(err) {
			return nil, nil, err
		}
		file, own := left[culprit]
		if !own {
			return nil, loadProblem(before[culprit], err), nil
		}
		missing := missingLibrary.FindStringSubmatch(err.Error())
		if missing == nil || served != nil && served[missing[1]].source == "" && libs[missing[1]].source == "" {
			return nil, loadProblem(file, err), nil
		}
		delete(left, culprit)
		if first && served == nil {
			a.dropUnavailable(trial.conn, left, libs)
		}
	}
	err = trial.open()
	return trial.libraries, nil, err
}

// dropUnavailable removes the libraries from left that fail for lack of one outside libs. It tries each alone: to find them by loading
// all would take one such load for each.
func (a *App) dropUnavailable(conn *respclient.Client, left, libs map[string]sourceFile) {
	foreign := func(name string) bool { return libs[name].source == "" }
	for _, name := range slices.Sorted(maps.Keys(left)) {
		if !slices.ContainsFunc(project.File{Source: left[name].source}.Requires(), foreign) {
			continue
		}
		_, err := a.restoreLibraries(conn, map[string]sourceFile{name: left[name]})
		if m := missingLibrary.FindStringSubmatch(fmt.Sprint(err)); m != nil && foreign(m[1]) {
			delete(left, name)
		}
	}
}

// restoreLibraries loads one or more libraries atomically. With an error, it names the library that most likely caused it.
func (a *App) restoreLibraries(conn *respclient.Client, libs map[string]sourceFile) (culprit string, err error) {
	names := slices.Sorted(maps.Keys(libs))
	var sources []string
	for _, name := range names {
		sources = append(sources, libs[name].source)
	}
	if _, err = conn.Do("FUNCTION", "RESTORE", remote.Deployment(runOn(conn), sources), "REPLACE"); err == nil {
		return "", nil
	}
	if m := refusedLibrary.FindStringSubmatch(err.Error()); m != nil {
		return m[1], err
	}
	if m := takenName.FindStringSubmatch(err.Error()); m != nil {
		for _, name := range slices.Backward(names) {
			if strings.Contains(libs[name].source, m[1]) {
				return name, err
			}
		}
	}
	return names[0], err
}

func loadProblem(file sourceFile, refusal error) *problem {
	f, _, _ := project.Locate(file.path, file.source, refusedLibrary.ReplaceAllString(refusal.Error(), "ERR "))
	return &problem{file, check.Finding{Line: max(f.Line, 1), Column: max(f.Column, 1), Rule: "load", Text: withoutLoadPrefix(f.Text)}}
}

// loadFailure returns why a library does not load, without the place.
func loadFailure(err error) string {
	f, _, _ := project.Locate("", "", err.Error())
	return withoutLoadPrefix(f.Text)
}

func withoutLoadPrefix(text string) string {
	return strings.TrimPrefix(strings.TrimPrefix(text, "ERR Error registering functions: "), "ERR ")
}

// byName returns the libraries of a directory as trialLoad takes them.
func byName(dir string, libs []project.File) map[string]sourceFile {
	files := map[string]sourceFile{}
	for _, lib := range libs {
		files[lib.Name] = sourceIn(dir, lib)
	}
	return files
}

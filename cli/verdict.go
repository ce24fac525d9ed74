package cli

// This file decides whether Lua code may be deployed. evald check, dev and deploy, with and without --dry-run, all call judge.

import (
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/types"
)

// sourceFile is a Lua file, named as the user can open it.
type sourceFile struct {
	path, source string
	file         project.File  // leads from source to the original files; zero if source is not flattened
	text         *project.Text // of source, shared by the file's problems; may be nil
}

// candidate is code to be judged.
type candidate struct {
	files    []sourceFile
	included []sourceFile           // by files
	policies map[string]*lintPolicy // by path
	partial  bool                   // single files were named, so the libraries that they require may be missing
	// served has the libraries of the server that is to get the code. It is nil if there is no server to ask.
	served map[string]loadedLibrary
}

// problem is a finding in a file, or in a library that only the server has.
type problem struct {
	sourceFile
	check.Finding
}

// fails reports whether the problem stops a deployment to evald.
func (p problem) fails() bool { return !p.Warning && !p.Extension }

// judge lints all files, also those that have not changed: a change of one library can break its callers. If there is no error, it
// loads the libraries into a server in this process, which finds what only running their top level shows.
func (a *App) judge(c candidate, o *lintOptions) (problems []problem, err error) {
	before := librarySources(c.served)
	after, own := maps.Clone(before), map[string]sourceFile{}
	for _, file := range c.files {
		if check.KindOf(file.path, file.source) == check.Library {
			name := project.LibraryName(file.source)
			after[name], own[name] = file.source, file
		}
	}
	checker := a.checker(after, !c.partial)
	found := c.lint(checker)
	for _, file := range slices.Concat(c.files, c.included) {
		original := file.original()
		for _, f := range c.policies[file.path].apply(original, found[file.path], o.redis, o.accept) {
			problems = append(problems, problem{original, f})
		}
	}
	problems = append(problems, a.brokenCallers(before, own, checker)...)
	if slices.ContainsFunc(problems, problem.fails) || o.accept {
		return problems, nil
	}
	_, refusal, err := a.trialLoad(c.served, own)
	if refusal != nil {
		severity := "error"
		if policy := c.policies[refusal.path]; policy != nil {
			severity = policy.severity(refusal.Rule)
		}
		if refusal.Warning = severity == "warning"; severity != "off" {
			problems = append(problems, c.relocate(*refusal))
		}
	}
	return problems, err
}

// judgeProject judges a directory by its own policy. It leaves out the notes on what Redis lacks.
func (a *App) judgeProject(p *project.Project, served map[string]loadedLibrary) ([]problem, error) {
	o := new(lintOptions)
	policy, err := o.policyOf(p.Dir)
	if err != nil {
		return nil, err
	}
	c := candidate{files: projectSources(p), included: includedSources(p), policies: map[string]*lintPolicy{}, served: served}
	for _, file := range slices.Concat(c.files, c.included) {
		c.policies[file.path] = policy
	}
	problems, err := a.judge(c, o)
	return slices.DeleteFunc(problems, func(p problem) bool { return p.Extension }), err
}

// brokenCallers returns the errors that the new code causes in libraries that only the server has. Their other findings are not this
// project's concern.
func (a *App) brokenCallers(served map[string]string, own map[string]sourceFile, after *check.Checker) (problems []problem) {
	var before *check.Checker
	for _, name := range slices.Sorted(maps.Keys(served)) {
		if _, replaced := own[name]; replaced {
			continue
		}
		if before == nil {
			before = a.checker(served, true)
		}
		file, known := servedFile(name, served[name]), map[check.Finding]bool{}
		withoutText := func(f check.Finding) check.Finding {
			return check.Finding{Line: f.Line, Column: f.Column, Rule: f.Rule}
		}
		for _, f := range before.Source(check.Library, file.source) {
			known[withoutText(f)] = true
		}
		for _, f := range after.Source(check.Library, file.source) {
			if !known[withoutText(f)] {
				problems = append(problems, problem{file, f})
			}
		}
	}
	return problems
}

// checker returns a checker for code that may require the bundled libraries and these sources, and if complete is set, no others.
func (a *App) checker(sources map[string]string, complete bool) *check.Checker {
	c := check.New(a.Commands())
	var files []project.File
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		files = append(files, project.File{Name: name, Source: sources[name]})
		c.AddLibrary(sources[name])
	}
	libraries := required(files)
	c.Exports, c.Unlimited = types.Exports(libraries), true
	if complete {
		for _, lib := range libraries {
			c.Libraries = append(c.Libraries, lib.Name)
		}
	}
	return c
}

func servedFile(name, source string) sourceFile {
	return sourceFile{path: "(library " + name + " on the server)", source: source, text: project.NewText(source)}
}

func librarySources(libraries map[string]loadedLibrary) map[string]string {
	sources := map[string]string{}
	for name, lib := range libraries {
		sources[name] = lib.source
	}
	return sources
}

// projectSources returns all files of a project, sorted by path.
func projectSources(p *project.Project) (files []sourceFile) {
	for _, f := range slices.Concat(p.Libraries, p.Scripts, p.Tests) {
		files = append(files, sourceIn(p.Dir, f))
	}
	slices.SortFunc(files, func(a, b sourceFile) int { return strings.Compare(a.path, b.path) })
	return files
}

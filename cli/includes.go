package cli

// This file has what the commands do about includes: findings in the original files, the project of a test, and `evald flatten`.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/project"
)

// sourceIn returns a file of a project's directory, with the path by which the user can open it.
func sourceIn(dir string, f project.File) sourceFile {
	f.Path = filepath.Join(dir, f.Path)
	return sourceFile{path: f.Path, source: f.Source, file: f}
}

// includedSources returns the files that others include.
func includedSources(p *project.Project) (list []sourceFile) {
	for _, f := range p.Included {
		list = append(list, sourceIn(p.Dir, f))
	}
	return list
}

// original returns the file as it is on disk.
func (s sourceFile) original() sourceFile {
	source := cmp.Or(s.file.Original(), s.source)
	return sourceFile{path: s.path, source: source, text: project.NewText(source)}
}

// lint returns the findings of each original file, by path. A finding in an included file comes once. Its definitions are unused only
// if no file uses them, which cannot be known if single files were named.
func (c candidate) lint(checker *check.Checker) map[string][]check.Finding {
	type located struct {
		path string
		check.Finding
	}
	found, reporters, includers := map[string][]check.Finding{}, map[located]int{}, map[string]int{}
	for _, file := range c.files {
		origin, parts := file.file.Origins(), map[string]bool{}
		for line := range strings.Count(file.source, "\n") + 1 {
			path, _ := origin(line + 1)
			parts[path] = true
		}
		for path := range parts {
			includers[path]++
		}
		for _, f := range checker.Source(check.KindOf(file.path, file.source), file.source) {
			at := located{Finding: f}
			at.path, at.Line = origin(f.Line)
			if at.path == file.path || reporters[at] == 0 {
				found[at.path] = append(found[at.path], at.Finding)
			}
			reporters[at]++
		}
	}
	for _, file := range c.included {
		list := slices.DeleteFunc(found[file.path], func(f check.Finding) bool {
			return f.Rule == "unused" && (c.partial || reporters[located{file.path, f}] < includers[file.path])
		})
		slices.SortStableFunc(list, func(a, b check.Finding) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
		found[file.path] = list
	}
	return found
}

// relocate moves a problem from a line of flattened source to its original file.
func (c candidate) relocate(p problem) problem {
	if p.file.Path == "" { // a library that only the server has
		return p
	}
	path, line := p.file.Origin(p.Line)
	p.sourceFile, p.Line = p.original(), line
	if i := slices.IndexFunc(c.included, func(s sourceFile) bool { return s.path == path }); i >= 0 {
		p.sourceFile = c.included[i].original()
	}
	return p
}

// projectOfTests returns the project directory for a test file or a directory. That is the directory itself if it has code to test.
// Otherwise it is the first that has: the one with the settings, the parent of a directory called tests, or the working directory.
func projectOfTests(name string) string {
	dir := filepath.Clean(name)
	var candidates []string
	if project.IsTest(name) {
		dir = filepath.Dir(name)
		candidates = append(candidates, project.Root(dir))
	}
	candidates = append(candidates, dir, project.Root(dir))
	for up := dir; up != filepath.Dir(up); up = filepath.Dir(up) {
		if slices.Contains([]string{"test", "tests", "spec"}, filepath.Base(up)) {
			candidates = append(candidates, filepath.Dir(up))
			break
		}
	}
	if _, below := project.Within(".", dir); below && project.IsTest(name) {
		candidates = append(candidates, ".")
	}
	for _, candidate := range candidates {
		if candidate == "" {
			continue
		}
		if p, _ := project.Read(candidate); p == nil || len(p.Scripts)+len(p.Libraries) > 0 { // the caller reports the error
			return candidate
		}
	}
	return dir
}

func (a *App) flattenCommand() *cli.Command {
	return &cli.Command{
		Name:      "flatten",
		Usage:     "write scripts and libraries with their includes inserted, for an application to ship",
		ArgsUsage: "DIR --out DIR | FILE.lua",
		Description: "A directory's files keep their paths, and are listed with their SHA1. A single file goes to standard output.\n" +
			"The text is what evald deploy loads. A file without includes or prelude keeps its SHA1.",
		Flags: []cli.Flag{&cli.StringFlag{Name: "out", Usage: "write to `DIR`, which must be outside the project"}},
		Action: func(c *cli.Context) error {
			source, out := cmp.Or(c.Args().First(), "."), c.String("out")
			switch {
			case c.NArg() > 1 || project.IsLua(source) != (out == ""):
				return errors.New("flatten takes one file, or a directory and --out DIR")
			case out != "":
				return a.flatten(source, out)
			}
			text, err := a.readSource(source)
			if err == nil {
				_, err = io.WriteString(a.data, text)
			}
			return err
		},
	}
}

func (a *App) flatten(dir, out string) error {
	p, err := a.readProject(dir)
	if err != nil {
		return err
	}
	code := slices.Concat(p.Libraries, p.Scripts)
	if len(code) == 0 {
		return fmt.Errorf("no script or library in %s", dir)
	}
	for _, f := range code {
		if _, inside := project.Within(resolved(dir), resolved(filepath.Join(out, f.Path))); inside {
			return fmt.Errorf("--out: %s would be inside the project: choose a directory outside %s", filepath.Join(out, f.Path), dir)
		}
	}
	for _, f := range code {
		name := filepath.Join(out, f.Path)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			return err
		}
		err := files.Replace(name, func(w *os.File) error {
			_, err := w.WriteString(f.Source)
			return cmp.Or(err, w.Chmod(0o644))
		})
		if err != nil {
			return err
		}
		fmt.Fprintf(a.Out, "%s  %s\n", f.SHA1(), name)
	}
	return nil
}

// resolved follows the symbolic links in the part of a path that exists.
func resolved(name string) string {
	name, _ = filepath.Abs(name)
	if target, err := filepath.EvalSymlinks(name); err == nil || name == filepath.Dir(name) {
		return target
	}
	return filepath.Join(resolved(filepath.Dir(name)), filepath.Base(name))
}

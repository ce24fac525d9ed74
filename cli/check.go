package cli

// This file has `evald check`, which finds mistakes in functions and damage in stores.

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/project"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/types"
)

func (a *App) checkCommand() *cli.Command {
	return &cli.Command{
		Name:      "check",
		Usage:     "lint a directory of functions, or verify the store of a stopped server",
		ArgsUsage: "[DIR | FILE.lua ...]",
		Description: "Lua code is checked statically for undefined names, wrong argument counts, unknown commands,\n" +
			"undeclared keys and more. \"-- check: ignore RULE\" disables a rule on its line.\n" +
			"For a store, every checksum and row is verified. The exit code is 1 if a problem is found.",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "redis", Usage: "functions: also report features that Redis 7.0 lacks"},
			&cli.BoolFlag{Name: "json", Usage: "functions: print a JSON object for each problem"},
			&cli.StringSliceFlag{Name: "severity", Usage: "functions: set `RULE=LEVEL`, where LEVEL is error, warning or off"},
			&cli.BoolFlag{Name: "strict", Usage: "functions: treat warnings as errors"},
			&cli.BoolFlag{Name: "rules", Usage: "functions: list the rules and their severities"},
			&cli.StringFlag{Name: "baseline", Usage: "functions: use `FILE` instead of the nearest " + policyName},
			&cli.BoolFlag{Name: "write-baseline", Usage: "functions: accept the current findings, so that only new ones are reported"},
		},
		Action: func(c *cli.Context) error {
			paths := c.Args().Slice()
			if len(paths) == 0 {
				paths = []string{"."}
			}
			if len(paths) == 1 && (holdsStore(paths[0]) || slices.ContainsFunc(shardDirs(paths[0]), holdsStore)) {
				return a.checkStores(paths[0])
			}
			return a.checkPaths(c, paths)
		},
	}
}

func (a *App) checkPaths(c *cli.Context, paths []string) error {
	o := &lintOptions{redis: c.Bool("redis"), asJSON: c.Bool("json"), accept: c.Bool("write-baseline"), strict: c.Bool("strict"),
		config: c.String("baseline"), overrides: map[string]string{}}
	for _, list := range c.StringSlice("severity") {
		for setting := range strings.SplitSeq(list, ",") {
			rule, level, _ := strings.Cut(setting, "=")
			o.overrides[rule] = level
		}
	}
	if err := validSeverities(o.overrides); err != nil {
		return fmt.Errorf("--severity: %w", err)
	}
	var all []sourceFile
	policies := map[string]*lintPolicy{} // by file
	for _, path := range paths {
		policy, err := o.policyOf(path)
		if err != nil {
			return err
		}
		if c.Bool("rules") {
			policy.listRules(a.Out)
			return nil
		}
		files, err := sourcesIn(path)
		if err != nil {
			return err
		}
		if len(files) == 0 {
			return fmt.Errorf("%s has neither functions (*.lua) nor a store", path)
		}
		for _, file := range files {
			all, policies[file.path] = append(all, file), policy
		}
	}
	return a.checkSources(all, policies, o)
}

// holdsStore reports whether a folder is a data directory. A folder of functions may have a folder store too, with Lua files.
func holdsStore(dir string) bool {
	names, _ := filepath.Glob(filepath.Join(dir, "store", "*"))
	return len(names) > 0 && !slices.ContainsFunc(names, project.IsLua)
}

// sourceFile is a Lua file, named as the user can open it.
type sourceFile struct{ path, source string }

// sourcesIn reads a Lua file, or those of a folder of functions.
func sourcesIn(path string) ([]sourceFile, error) {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("there is no %s", path)
	} else if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		source, err := project.ReadSource(path)
		return []sourceFile{{path, source}}, err
	}
	p, err := project.Read(path)
	if err != nil {
		return nil, err
	}
	var files []sourceFile
	for _, f := range slices.Concat(p.Libraries, p.Scripts, p.Tests) {
		files = append(files, sourceFile{filepath.Join(path, f.Path), f.Source})
	}
	slices.SortFunc(files, func(a, b sourceFile) int { return strings.Compare(a.path, b.path) })
	return files, nil
}

// checker returns a checker for files that may require these libraries.
func (a *App) checker(libraries []project.File) *check.Checker {
	c := check.New(a.Commands())
	c.Exports, c.Unlimited = types.Exports(required(libraries)), true
	for _, file := range libraries {
		c.AddLibrary(file.Source)
	}
	return c
}

// mistakes checks files of a project. What Redis 7.0 does not have is left out.
func (a *App) mistakes(p *project.Project, files []project.File) (list []project.Finding) {
	policy, err := new(lintOptions).policyOf(p.Dir)
	if err != nil {
		return []project.Finding{{File: policyName, Text: err.Error()}}
	}
	checker := a.checker(p.Libraries)
	for _, file := range files {
		found := checker.Source(check.KindOf(file.Path, file.Source), file.Source)
		for _, f := range policy.apply(sourceFile{filepath.Join(p.Dir, file.Path), file.Source}, found, false, false) {
			if !f.Extension {
				list = append(list, shown(file.Path, f))
			}
		}
	}
	return list
}

// shown returns a finding as it is printed. The rule's name tells what to write to switch it off.
func shown(path string, f check.Finding) project.Finding {
	if f.Warning {
		f.Text = "warning: " + f.Text
	}
	return project.Finding{File: path, Line: f.Line, Column: f.Column, Text: f.Text + " [" + f.Rule + "]", Warning: f.Warning}
}

// checkSources prints the mistakes of all files. With o.redis set, the same files are to run on Redis 7.0.
func (a *App) checkSources(files []sourceFile, policies map[string]*lintPolicy, o *lintOptions) error {
	var libraries []project.File
	for _, file := range files {
		if name := project.LibraryName(file.source); name != "" {
			libraries = append(libraries, project.File{Name: name, Source: file.source})
		}
	}
	checker := a.checker(libraries)
	colour := project.Colour(isTerminal(a.Out))
	wrong, warnings, extensions := 0, 0, 0
	broken := map[string]bool{}
	for _, file := range files {
		found := checker.Source(check.KindOf(file.path, file.source), file.source)
		for _, f := range policies[file.path].apply(file, found, o.redis, o.accept) {
			f.Warning = f.Warning && !o.strict
			if f.Extension && !o.redis {
				extensions++
				continue
			}
			if f.Warning {
				warnings++
			} else {
				wrong++
				broken[file.path] = true
			}
			if !o.asJSON {
				shown(file.path, f).Write(a.Out, file.source, colour)
				continue
			}
			line, err := json.Marshal(struct {
				File    string `json:"file"`
				Line    int    `json:"line"`
				Column  int    `json:"column"`
				Rule    string `json:"rule"`
				Text    string `json:"text"`
				Warning bool   `json:"warning,omitempty"`
			}{file.path, f.Line, f.Column, f.Rule, f.Text, f.Warning})
			if err != nil {
				return err
			}
			fmt.Fprintf(a.Out, "%s\n", line)
		}
	}
	if o.accept && wrong > 0 {
		return errors.New("the baseline is unchanged: fix the syntax errors first")
	}
	notes := a.Out
	if o.asJSON {
		notes = a.Err
	}
	if err := o.finish(notes); err != nil {
		return err
	}
	if wrong > 0 {
		return fmt.Errorf("%s in %d of %s", number(wrong, "problem"), len(broken), number(len(files), "file"))
	}
	if o.asJSON {
		return nil
	}
	fmt.Fprintf(a.Out, "%s, no problems\n", number(len(files), "file"))
	if warnings > 0 {
		fmt.Fprintln(a.Out, number(warnings, "warning"))
	}
	if extensions > 0 {
		fmt.Fprintf(a.Out, "Redis 7.0 lacks features used in %s: --redis lists them\n", number(extensions, "place"))
	}
	return nil
}

// number returns "1 file" or "2 files".
func number(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}

package cli

// This file has `evald check`, which finds mistakes in functions and damage in stores.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/project"
)

func (a *App) checkCommand() *cli.Command {
	return &cli.Command{
		Name:      "check",
		Usage:     "lint a directory of functions, or verify the store of a stopped server",
		ArgsUsage: "[DIR | FILE.lua ...]",
		Description: "Libraries must load. Lua code is checked for undefined names, wrong argument counts, unknown commands,\n" +
			"undeclared keys and more. \"-- check: ignore RULE\" disables a rule on its line.\n" +
			"For a store, every checksum and row is verified. The exit code is 1 if a problem is found.",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "redis", Usage: "functions: also report features that Redis 7.0 lacks"},
			&cli.BoolFlag{Name: "json", Usage: "functions: print a JSON object for each problem"},
			&cli.StringSliceFlag{Name: "severity", Usage: "functions: set `RULE=LEVEL`, where LEVEL is error, warning or off"},
			&cli.BoolFlag{Name: "strict", Usage: "functions: treat warnings as errors, except those of advisory rules"},
			&cli.BoolFlag{Name: "github", Usage: "functions: also print GitHub Actions annotations"},
			&cli.BoolFlag{Name: "rules", Usage: "functions: list the rules and their severities"},
			&cli.StringFlag{Name: "baseline", Usage: "functions: use `FILE` instead of the nearest " + policyName},
			&cli.BoolFlag{Name: "write-baseline", Usage: "functions: accept the current findings, so that only new ones are reported"},
		},
		Action: func(c *cli.Context) error {
			a.escapeOutput(c.Bool("github"))
			paths := c.Args().Slice()
			if len(paths) == 0 {
				paths = []string{"."}
			}
			if len(paths) == 1 && (holdsStore(paths[0]) || slices.ContainsFunc(shardDirs(paths[0]), holdsStore)) {
				return a.checkStores(paths[0])
			}
			err := a.checkPaths(c, paths)
			if c.Bool("github") {
				annotateError(a.Out, err)
			}
			return err
		},
	}
}

func (a *App) checkPaths(c *cli.Context, paths []string) error {
	o := &lintOptions{redis: c.Bool("redis"), asJSON: c.Bool("json"), accept: c.Bool("write-baseline"), strict: c.Bool("strict"),
		config: c.String("baseline"), overrides: map[string]string{}, github: c.Bool("github")}
	if o.github && o.asJSON {
		return errors.New("--github cannot be combined with --json")
	}
	for _, list := range c.StringSlice("severity") {
		for setting := range strings.SplitSeq(list, ",") {
			rule, level, _ := strings.Cut(setting, "=")
			o.overrides[rule] = level
		}
	}
	if err := validSeverities(o.overrides); err != nil {
		return fmt.Errorf("--severity: %w", err)
	}
	all, isIncluded := candidate{policies: map[string]*lintPolicy{}}, map[string]bool{}
	for _, path := range paths {
		policy, err := o.policyOf(path)
		if err != nil {
			return err
		}
		if c.Bool("rules") {
			policy.listRules(a.Out)
			return nil
		}
		files, included, err := a.sourcesIn(path)
		if err != nil {
			return err
		}
		if len(files) == 0 {
			return fmt.Errorf("%s has neither functions (*.lua) nor a store", path)
		}
		for _, file := range files {
			all.files, all.policies[file.path] = append(all.files, file), policy
			all.partial = all.partial || file.path == path
		}
		for _, file := range included {
			if !isIncluded[file.path] {
				all.included, all.policies[file.path], isIncluded[file.path] = append(all.included, file), policy, true
			}
		}
	}
	// A glob also names included files, which mean nothing alone.
	all.files = slices.DeleteFunc(all.files, func(f sourceFile) bool { return isIncluded[filepath.Clean(f.path)] })
	return a.checkSources(all, o)
}

// holdsStore reports whether a folder is a data directory. A folder of functions may have a folder store too, with Lua files.
func holdsStore(dir string) bool {
	names, _ := filepath.Glob(filepath.Join(dir, "store", "*"))
	return len(names) > 0 && !slices.ContainsFunc(names, project.IsLua)
}

// sourcesIn reads a Lua file, or those of a folder of functions, and what they include.
func (a *App) sourcesIn(path string) (files, included []sourceFile, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil, fmt.Errorf("there is no %s", path)
	} else if err != nil {
		return nil, nil, err
	}
	if info.IsDir() {
		p, err := a.readProject(path)
		if err != nil {
			return nil, nil, err
		}
		return projectSources(p), includedSources(p), nil
	}
	p, f, err := a.readProjectFile(path)
	if err != nil {
		return nil, nil, err
	}
	for _, part := range p.Included { // as seen from path, like the findings
		part.Path, _ = filepath.Rel(filepath.Dir(f.Path), part.Path)
		included = append(included, sourceIn(filepath.Dir(path), part))
	}
	f.Path = path
	return []sourceFile{{path: path, source: f.Source, file: f}}, included, nil
}

// write prints a problem with its line. The rule's name tells what to write to switch it off.
func (p problem) write(w io.Writer, colour project.Colour) {
	f := project.Finding{File: p.path, Line: p.Line, Column: p.Column, Text: p.Text + " [" + p.Rule + "]", Warning: p.Warning}
	if p.Warning {
		f.Text = "warning: " + f.Text
	}
	f.Write(w, cmp.Or(p.text, project.NewText(p.source)), colour)
}

// manyProblems is the number of errors that suggests code which has never been linted.
const manyProblems = 10

// checkSources prints the mistakes of all files. With o.redis set, the same files are to run on Redis 7.0.
func (a *App) checkSources(c candidate, o *lintOptions) error {
	problems, err := a.judge(c, o)
	if err != nil {
		return err
	}
	colour := a.colour()
	wrong, warnings, extensions := 0, 0, 0
	broken := map[string]bool{}
	for _, f := range problems {
		f.Warning = f.Warning && (!o.strict || check.Advisory(f.Rule))
		if f.Extension && !o.redis {
			extensions++
			continue
		}
		if f.Warning {
			warnings++
		} else {
			wrong++
			broken[f.path] = true
		}
		if o.github {
			annotate(a.Out, f.Rule, project.Finding{File: f.path, Line: f.Line, Column: f.Column, Text: f.Text, Warning: f.Warning})
		}
		if !o.asJSON {
			f.write(a.Out, colour)
			continue
		}
		line, err := json.Marshal(struct {
			File    string `json:"file"`
			Line    int    `json:"line"`
			Column  int    `json:"column"`
			Rule    string `json:"rule"`
			Text    string `json:"text"`
			Warning bool   `json:"warning,omitempty"`
		}{f.path, f.Line, f.Column, f.Rule, f.Text, f.Warning})
		if err != nil {
			return err
		}
		fmt.Fprintf(a.data, "%s\n", line)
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
	if wrong >= manyProblems {
		fmt.Fprintln(notes, "To accept these in existing code and report only new ones, run evald check --write-baseline.")
	}
	if wrong > 0 {
		return fmt.Errorf("%s in %d of %s", number(wrong, "problem"), len(broken), number(len(c.files)+len(c.included), "file"))
	}
	if o.asJSON {
		return nil
	}
	verdict := "no problems"
	if warnings > 0 {
		verdict = "no errors, " + number(warnings, "warning")
	}
	fmt.Fprintf(a.Out, "%s, %s\n", number(len(c.files)+len(c.included), "file"), verdict)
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

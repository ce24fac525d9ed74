package cli

// This file has the checks that protect running callers from `evald deploy`: the project's tests, and the comparison with the code
// that is being served.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/project/breaking"
	"github.com/evald/evald/scripting/project/luatest"
)

// preflight does what needs no server. A rollback must work in an emergency, so neither the settings nor the tests
// can stop it.
func (a *App) preflight(c *cli.Context, p *project.Project) error {
	if c.Bool("back") || c.Bool("versions") {
		if c.Bool("test") {
			fmt.Fprintln(a.Out, "skipping --test: the directory's code is not being deployed")
		}
		return nil
	}
	_, err := readSettings(p.Dir)
	if err == nil && c.Bool("test") {
		err = a.passTests(c.Context, p)
	}
	if err != nil {
		return fmt.Errorf("nothing has changed: %w", err)
	}
	return nil
}

// passTests runs the tests on a server inside this process. It fails if there are none.
func (a *App) passTests(ctx context.Context, p *project.Project) error {
	t := &testRun{app: a, dir: p.Dir, options: luatest.Options{Timeout: luatest.DefaultTimeout}}
	err := t.runProject(ctx, p)
	var exit exitCode
	switch {
	case ctx.Err() != nil:
		return errInterrupted
	case !errors.As(err, &exit):
		return err
	case exit.error == nil:
		return errors.New("the tests failed")
	}
	return exit.error
}

// refuseBreaking shows the changes that would break callers, and refuses them unless a flag asks for them.
func (a *App) refuseBreaking(c *cli.Context, changes []string) error {
	if len(changes) == 0 {
		return nil
	}
	count, accepted := number(len(changes), "breaking change"), c.Bool("back") || c.Bool("allow-breaking")
	if accepted {
		fmt.Fprint(a.Out, "warning: ")
	}
	fmt.Fprintf(a.Out, "%s for callers of the code that is being served:\n", count)
	for _, change := range changes {
		fmt.Fprintln(a.Out, "  "+change)
	}
	if !accepted {
		return fmt.Errorf("nothing has changed: %s: add a new function instead, or pass --allow-breaking", count)
	}
	return nil
}

// breakingChanges compares libs with the libraries that they replace on each primary.
func (a *App) breakingChanges(primaries []*deployTarget, libs []project.File) (changes []string) {
	var next []breaking.Library
	compared, listed := map[string]bool{}, map[string]bool{}
	for _, s := range primaries {
		var served []breaking.Library
		var sources strings.Builder
		for _, lib := range libs {
			if old, ok := s.libraries[lib.Name]; ok {
				served = append(served, breaking.Library{Source: old.source, Functions: old.flags})
				sources.WriteString(old.source)
			}
		}
		if len(served) == 0 || compared[sources.String()] {
			continue
		}
		compared[sources.String()] = true
		if next == nil {
			// The trial reveals the names and flags that the code computes. If it fails, only the sources are compared.
			loaded, _, _ := a.trialLoad(s.libraries, byName("", libs))
			for _, lib := range libs {
				next = append(next, breaking.Library{Source: lib.Source, Functions: loaded[lib.Name].flags})
			}
		}
		for _, change := range breaking.Between(served, next) {
			if !listed[change] {
				changes, listed[change] = append(changes, change), true
			}
		}
	}
	return changes
}

package cli

// This file has the checks that protect running callers from `evald deploy`: the project's tests, and the comparison with the code
// that is being served.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/scripting"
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

// A transition has what all libraries of a primary register before and after a deployment, by name.
type transition struct {
	before, after map[string]scripting.Registered
}

// transitions loads the code of each primary as it is, and as it would be with libs. Primaries with the same code share an entry, and
// the first entry is that of the first primary.
func (a *App) transitions(primaries []*deployTarget, libs []project.File) (list []transition) {
	var seen []map[string]string
	for _, s := range primaries {
		served := librarySources(s.libraries)
		if len(libs) == 0 || slices.ContainsFunc(seen, func(other map[string]string) bool { return maps.Equal(other, served) }) {
			continue
		}
		seen = append(seen, served)
		next := maps.Clone(served)
		for _, lib := range libs {
			next[lib.Name] = lib.Source
		}
		t := transition{a.readRegistered(served), a.readRegistered(next)}
		for name, lib := range t.before {
			if listed := s.libraries[name]; lib.Err != nil && len(listed.functions) > 0 { // it loads only on its server
				lib.Functions = listed.functions
				t.before[name] = lib
			}
		}
		list = append(list, t)
	}
	return list
}

// readRegistered loads libraries in the order of their names, so that the same one fails each time if two of them clash.
func (a *App) readRegistered(sources map[string]string) map[string]scripting.Registered {
	var list []string
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		list = append(list, sources[name])
	}
	return scripting.ReadRegistered(list, a.Bundle)
}

// breakingChanges returns the changes of all transitions, each once. It warns on w of the libraries that it cannot compare.
func breakingChanges(w io.Writer, transitions []transition) (changes []string) {
	listed := map[string]bool{}
	for _, t := range transitions {
		for _, name := range slices.Sorted(maps.Keys(t.before)) {
			old, now := t.before[name], t.after[name]
			if now.Err != nil && (old.Err == nil || old.Source != now.Source) && !listed[name] {
				listed[name] = true
				fmt.Fprintf(w, "warning: %s is not checked for breaking changes, because it does not load here: %s\n", name, loadFailure(now.Err))
			}
		}
		for _, change := range breaking.Between(t.before, t.after) {
			if !listed[change] {
				changes, listed[change] = append(changes, change), true
			}
		}
	}
	return changes
}

package cli

// This file has `evald test`, which runs the tests of a folder of functions.

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/project/luatest"
)

// exitCode is an error with an exit code of its own.
type exitCode struct {
	code int
	error
}

// Exit codes of `evald test`.
const (
	testsFailed = 1
	testsBroken = 2 // they could not run
)

func (a *App) testCommand() *cli.Command {
	return &cli.Command{
		Name:      "test",
		Usage:     "run a directory's *_test.lua files",
		ArgsUsage: "[DIR | FILE_test.lua]",
		Description: "The tests run on a server inside this process. The exit code is 0 if all pass, 1 if one fails, and 2 if\n" +
			"they cannot run. See docs/build/functions.md.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "run", Usage: "run only the tests whose name matches `REGEXP`"},
			&cli.BoolFlag{Name: "watch", Usage: "rerun the tests when a file is saved"},
			&cli.BoolFlag{Name: "coverage", Usage: "report line coverage"},
			&cli.BoolFlag{Name: "probe", Usage: "repeat script calls with keys missing, twice, and with large collections"},
			&cli.BoolFlag{Name: "github", Usage: "also print GitHub Actions annotations"},
			&cli.BoolFlag{Name: "permissions", Usage: "print the ACL rules that each library's owner needs for the tests"},
			&cli.GenericFlag{Name: "owner", Value: new(ownerRules),
				Usage: "give the owner of all libraries, or of one, only these ACL rules: `[LIBRARY=]RULES`"},
			&cli.StringFlag{Name: "lcov", Usage: "write LCOV coverage to `FILE`"},
			&cli.StringFlag{Name: "junit", Usage: "write JUnit XML results to `FILE`"},
			&cli.StringFlag{Name: "redis", Usage: "run the tests on this server, which must be empty: " + addressForms},
			&cli.BoolFlag{Name: "flush", Usage: "with --redis, flush the database between tests, including other clients' keys"},
			&cli.DurationFlag{Name: "timeout", Usage: "timeout for each test", Value: luatest.DefaultTimeout},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			a.escapeOutput(c.Bool("github"))
			t, err := a.testRun(c)
			if err != nil {
				return exitCode{testsBroken, err}
			}
			if c.Bool("watch") {
				return t.watch(c.Context)
			}
			return t.run(c.Context)
		},
	}
}

// testRun is one call of `evald test`.
type testRun struct {
	app         *App
	dir         string
	file        string // the only test file or directory to run, from dir; "" for all
	options     luatest.Options
	redis       *endpoint // nil: a server of their own
	flush       bool
	coverage    bool
	lcov, junit string
	permissions bool
	probe       bool
	github      bool
	owners      []string
}

// testRun reads the command line.
func (a *App) testRun(c *cli.Context) (*testRun, error) {
	t := &testRun{app: a, dir: ".", coverage: c.Bool("coverage"), lcov: c.String("lcov"), junit: c.String("junit")}
	t.options.Timeout = c.Duration("timeout")
	t.permissions, t.owners = c.Bool("permissions"), *c.Generic("owner").(*ownerRules)
	t.probe, t.github = c.Bool("probe"), c.Bool("github")
	if c.NArg() > 1 {
		return nil, fmt.Errorf("test takes one directory or file")
	}
	if c.NArg() == 1 {
		name := c.Args().First()
		if project.IsLua(name) && !project.IsTest(name) {
			return nil, fmt.Errorf("%s is not a test file: the name must end in %s", name, project.TestSuffix)
		}
		t.dir = projectOfTests(name)
		if t.file, _ = project.Within(t.dir, name); t.file == "." {
			t.dir, t.file = name, ""
		}
	}
	if name := c.String("run"); name != "" {
		only, err := regexp.Compile(name)
		if err != nil {
			return nil, fmt.Errorf("--run: %w", err)
		}
		t.options.Only = only
	}
	if c.String("redis") != "" {
		if t.coverage || t.lcov != "" {
			return nil, errors.New("--redis cannot be combined with --coverage: coverage requires the built-in server")
		}
		if t.permissions || len(t.owners) > 0 {
			return nil, errors.New("--redis cannot be combined with --permissions or --owner: they require the built-in server")
		}
		if t.probe {
			return nil, errors.New("--redis cannot be combined with --probe: it requires the built-in server")
		}
		e, err := a.server(c, "redis")
		if err != nil {
			return nil, err
		}
		t.redis, t.flush = &e, c.Bool("flush")
	}
	return t, nil
}

// run reads the folder, runs its tests and reports them.
func (t *testRun) run(ctx context.Context) error {
	p, err := t.app.readProject(t.dir)
	if t.github {
		annotateError(t.app.Out, err)
	}
	if err != nil {
		return exitCode{testsBroken, err}
	}
	return t.runProject(ctx, p)
}

// runProject is run for files that have been read already.
func (t *testRun) runProject(ctx context.Context, p *project.Project) error {
	start := time.Now()
	tests := p.Tests
	if t.file != "" {
		tests = slices.DeleteFunc(slices.Clone(tests), func(f project.File) bool { return !strings.HasPrefix(f.Path+"/", t.file+"/") })
	}
	if len(tests) == 0 {
		return exitCode{testsBroken, fmt.Errorf("no tests in %s: test file names end in %s", filepath.Join(t.dir, t.file), project.TestSuffix)}
	}
	r := &report{w: t.app.Out, colour: t.app.colour(), project: p, single: len(tests) == 1, github: t.github}
	needs := &ownerNeeds{rules: map[string]map[string]bool{}}
	if err := t.on(ctx, p, tests, r, needs); err != nil {
		return exitCode{testsBroken, err}
	}
	if len(r.results) == 0 {
		return exitCode{testsBroken, fmt.Errorf("no test matches --run %s", t.options.Only)}
	}
	if !slices.ContainsFunc(r.results, func(t luatest.Result) bool { return !withoutTests(t) }) {
		return exitCode{testsBroken, fmt.Errorf("%s has no tests: add test('name', function() ... end)", r.path(tests[0].Path))}
	}
	if t.coverage {
		r.coverage(r.covered)
	}
	r.end(time.Since(start))
	if t.permissions {
		needs.write(t.app.Out)
	}
	if t.lcov != "" {
		if err := r.covered.writeLCOV(t.lcov, t.dir); err != nil {
			return exitCode{testsBroken, err}
		}
	}
	if t.junit != "" {
		if err := r.writeJUnit(t.junit); err != nil {
			return exitCode{testsBroken, err}
		}
	}
	if r.failed > 0 {
		return exitCode{code: testsFailed}
	}
	return nil
}

// on runs tests on the server that they are for.
func (t *testRun) on(ctx context.Context, p *project.Project, tests []project.File, r *report, needs *ownerNeeds) (err error) {
	var server luatest.Server
	var findings []project.Finding
	if t.redis != nil {
		if shards, _ := t.redis.shards(ctx); shards != nil { // prepare reports a server that is down
			return errors.New("--redis needs an unsharded server: tests use keys of any slot")
		}
		s := &sharedServer{endpoint: *t.redis, app: t.app, flush: t.flush, project: p}
		if findings, err = s.prepare(ctx); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.leave(context.WithoutCancel(ctx))) }()
		server = s
	} else {
		s := &testServer{app: t.app, project: p, owners: t.owners}
		if t.permissions {
			s.ownerNeeds = needs.add
		}
		if t.coverage || t.lcov != "" {
			r.covered = coverage{}
			s.covered = r.covered
		}
		if err := s.Renew(ctx); err != nil {
			return errors.Join(err, s.Close())
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		server, findings = s, s.findings
	}
	if len(findings) > 0 {
		r.refused(findings)
		return errors.New("nothing was tested: a library failed to load")
	}
	o := t.options
	o.Tests, o.Done, o.Print = tests, r.done, r.print
	if t.probe {
		o.Probes = &luatest.Probes{Start: t.app.scratchServer}
		defer r.probes(o.Probes)
	}
	return luatest.Run(ctx, server, p, o)
}

// watch runs the tests again whenever a file is saved, until ctx ends.
func (t *testRun) watch(ctx context.Context) error {
	return watchFolder(ctx, t.dir, func() error {
		var exit exitCode
		err := t.run(ctx)
		if errors.As(err, &exit) && exit.error != nil && ctx.Err() == nil {
			fmt.Fprintln(t.app.Err, "evald: "+reply.OneLine(exit.error))
		}
		fmt.Fprintln(t.app.Out)
		return nil
	})
}

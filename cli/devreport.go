package cli

// This file has `evald dev --coverage` and `--exec`: findings and coverage for the scripts that an application sends.

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/evald/evald/cli/scriptdump"
	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project"
)

// execGrace is how long an interrupted command may take to exit.
const execGrace = 5 * time.Second

// execute loads the directory once, and runs the command of --exec.
func (d *dev) execute(ctx context.Context, addr string) error {
	if err := d.update(ctx); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "sh", "-c", d.command)
	cmd.Env = append(slices.Clone(d.app.Environ), "DEV_SERVER_ADDR="+addr)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = d.app.In, termtext.Unwrap(d.app.Out), termtext.Unwrap(d.app.Err) // it may need the terminal
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, execGrace
	if err := cmd.Run(); err != nil {
		return exitCode{max(1, cmd.ProcessState.ExitCode()), fmt.Errorf("--exec: %w", err)}
	}
	return nil
}

// report prints the findings in the scripts that are not files of the directory, and the coverage of all code.
func (d *dev) report(ctx context.Context, lcov string) error {
	conn, err := d.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	p, covered := d.serving.Load(), coverage{}
	others, err := covered.collectProject(conn, p)
	if err != nil {
		return fmt.Errorf("read the coverage: %w", err)
	}
	originals := map[luasource.Fingerprint][]project.File{}
	for _, f := range p.Scripts {
		code := luasource.FingerprintOf(f.Source)
		originals[code] = append(originals[code], f)
	}
	sent, texts := &project.Project{Dir: p.Dir, Libraries: p.Libraries}, p.Texts()
	for _, s := range others {
		if files := originals[luasource.FingerprintOf(s.source)]; len(files) == 1 {
			covered.add(files[0], s.copyOf(files[0].Source), false)
			continue
		}
		if d.ownScripts[s.source] { // its file has changed since
			continue
		}
		paths := scriptdump.Script{Source: s.source}.Paths(false)
		free := slices.IndexFunc(paths, func(path string) bool { return covered[path] == nil && texts[path] == nil })
		f := project.File{Path: paths[max(0, free)], Source: s.source}
		sent.Scripts = append(sent.Scripts, f)
		covered.add(f, s, true)
	}
	problems, err := d.app.judgeProject(sent, nil)
	if err != nil {
		return err
	}
	problems = slices.DeleteFunc(problems, func(p problem) bool { return project.LibraryName(p.source) != "" }) // shown when loaded
	fmt.Fprintf(d.out, "\nclients sent %s that %s lacks, with %s\n", number(len(sent.Scripts), "script"), d.dir,
		number(len(problems), "finding"))
	for _, f := range problems {
		f.write(d.out, d.colour)
	}
	(&report{w: d.out, colour: d.colour, project: p}).coverage(covered)
	if lcov == "" {
		return nil
	}
	return covered.writeLCOV(lcov, d.dir)
}

// startCoverage makes the server record the coverage of all code from now on.
func startCoverage(s LocalServer) error {
	c := respclient.New(s.Dial())
	defer c.Close()
	_, err := c.Do("SCRIPT", "COVERAGE", "STATEMENTS")
	return err
}

package cli

// This file has `evald dev`: a server that takes every change to a folder of functions when it is saved.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/project/luatest"
)

func (a *App) devCommand() *cli.Command {
	return &cli.Command{
		Name:      "dev",
		Usage:     "serve a directory of functions and reload them on save",
		ArgsUsage: "[DIR]",
		Description: "The server runs in memory and prints redis.log output. If a file fails to load, its previous version\n" +
			"stays active. After each change, the affected tests run on a separate server, and the clients that\n" +
			project.SettingsFile + " lists are regenerated.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "listen on `HOST:PORT`", Value: defaultAddr},
			&cli.StringFlag{Name: "to", Usage: "load the functions into an existing server: " + addressForms},
			&cli.BoolFlag{Name: "no-tests", Usage: "do not run tests"},
			&cli.BoolFlag{Name: "coverage", Usage: "at exit, report findings and coverage for the scripts that clients have sent"},
			&cli.StringFlag{Name: "lcov", Usage: "like --coverage, and write LCOV coverage to `FILE`"},
			&cli.StringFlag{Name: "exec", Usage: "run the shell `COMMAND`, such as the application's tests, then exit with its status"},
			&cli.IntFlag{Name: "console-port", Usage: "serve the web console on `PORT` of 127.0.0.1", Value: devConsolePort,
				DefaultText: fmt.Sprint(devConsolePort, ", or a free port")},
			&cli.BoolFlag{Name: "no-console", Usage: "do not serve the web console"},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if c.NArg() > 1 {
				return errors.New("dev takes one directory, flags come first")
			}
			d := &dev{app: a, dir: ".", tests: !c.Bool("no-tests"), loaded: map[string]string{}}
			if c.NArg() == 1 {
				d.dir = c.Args().First()
			}
			d.command, d.coverage, d.ownScripts = c.String("exec"), c.Bool("coverage") || c.String("lcov") != "", map[string]bool{}
			if c.IsSet("exec") && d.command == "" {
				return errors.New("--exec needs a command")
			}
			d.out, d.colour = a.Out, a.colour()
			addr, stop, err := d.server(c)
			if err != nil {
				return err
			}
			defer stop()
			defer d.testServer.Close()
			err = d.serve(c.Context, addr)
			if d.coverage && d.serving.Load() != nil {
				err = cmp.Or(err, d.report(c.Context, c.String("lcov")))
			}
			return err
		},
	}
}

// dev is one call of `evald dev`.
type dev struct {
	app    *App
	dir    string
	out    io.Writer // the server's goroutine writes too
	colour project.Colour
	tests  bool

	command    string // of --exec
	coverage   bool
	ownScripts map[string]bool // the source of every version of a script that this process has loaded

	dial       func(ctx context.Context) (*respclient.Client, error)
	own        bool              // the server is this process's
	loaded     map[string]string // source by path of what was there the last time, in whatever state
	names      map[string]bool   // libraries that this process has loaded
	broken     map[string]bool   // paths of the libraries that the server has refused; a change of another file may fix them
	console    string            // a line that says where the console is, "" without one
	testServer testServer

	serving atomic.Pointer[project.Project] // what the clients call
	shown   failure                         // only the server uses it
}

// failure is the last error of a client's call that was shown, and when.
type failure struct {
	text string
	at   time.Time
}

// failed shows where the call of a client has failed. A client that repeats it at once is not heard again. The server calls it.
func (d *dev) failed(err error) {
	text, now := err.Error(), time.Now()
	if text == d.shown.text && now.Sub(d.shown.at) < time.Second {
		return
	}
	d.shown = failure{text, now}
	if f := luatest.Cause(d.serving.Load(), text); f != nil {
		var b strings.Builder
		(&report{w: &b, colour: d.colour, project: d.serving.Load()}).place(&b, *f)
		d.say("%s", b.String())
	} else if d.coverage {
		d.say("%s %s", d.colour.Red("✗"), reply.OneLine(err))
	}
}

// server starts the server for the functions, or finds the one that --to names.
func (d *dev) server(c *cli.Context) (addr string, stop func(), err error) {
	d.names = map[string]bool{}
	if c.IsSet("console-port") && (c.String("to") != "" || c.Bool("no-console")) {
		return "", nil, errors.New("--console-port cannot be combined with --to or --no-console")
	}
	if c.String("to") != "" && d.coverage {
		return "", nil, errors.New("--to cannot be combined with --coverage or --lcov: coverage requires the built-in server")
	}
	if c.String("to") != "" {
		e, err := d.app.server(c, "to")
		d.dial = e.dial
		return e.addr, func() {}, err
	}
	s, err := d.app.Local(LocalOptions{Addr: c.String("addr"), Config: map[string]string{"loglevel": "debug"},
		Log: slog.New(&scriptLog{w: d.out, colour: d.colour}), Failed: d.failed})
	if err != nil {
		return "", nil, fmt.Errorf("%w: --addr chooses another address", err)
	}
	if d.coverage {
		if err := startCoverage(s); err != nil {
			s.Close()
			return "", nil, err
		}
	}
	closeConsole, err := d.openConsole(c, s)
	if err != nil {
		s.Close()
		return "", nil, err
	}
	d.own = true
	d.dial = func(context.Context) (*respclient.Client, error) { return respclient.New(s.Dial()), nil }
	return s.Addr(), func() { closeConsole(); s.Close() }, nil
}

// serve loads the folder, and again whatever changes, until ctx ends.
func (d *dev) serve(ctx context.Context, addr string) error {
	p, err := d.app.readProject(d.dir)
	if err != nil {
		return err
	}
	d.serving.Store(p)
	fmt.Fprintf(d.out, "%s serves %s  %s\n", d.colour.Bold(addr), d.dir, d.colour.Dim("Ctrl-C to stop"))
	if d.console != "" {
		fmt.Fprintln(d.out, d.console)
	}
	fmt.Fprintln(d.out)
	if d.command != "" {
		return d.execute(ctx, addr)
	}
	return watchFolder(ctx, d.dir, func() error { return d.update(ctx) })
}

// update loads what has changed since the last time, and tests it. A file with an error is shown, and changes nothing.
func (d *dev) update(ctx context.Context) error {
	p, err := d.app.readProject(d.dir)
	if err != nil {
		fmt.Fprintf(d.out, "%s\n", d.colour.Red(err.Error()))
		return nil
	}
	d.keepEmptied(p)
	var changed []project.File
	for _, f := range slices.Concat(p.Libraries, p.Scripts, p.Tests, p.Included) {
		if source, known := d.loaded[f.Path]; !known || source != f.Source || d.broken[f.Path] {
			changed = append(changed, f)
		}
	}
	c, err := d.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	target := &deployTarget{conn: c}
	if !d.own {
		_ = target.open() // a user who may not list the libraries gets the verdict of evald check
	}
	broken, err := d.load(c, p, changed)
	if err != nil {
		return err
	}
	d.broken = broken
	d.loadScripts(target, p, changed)
	d.showVerdict(p, changed, target.libraries)
	if len(broken) == 0 {
		d.serving.Store(p)
		d.generateClients(p)
	}
	d.loaded = map[string]string{}
	for _, f := range slices.Concat(p.Libraries, p.Scripts, p.Tests, p.Included) {
		d.loaded[f.Path] = f.Source
	}
	if len(broken) > 0 || len(changed) == 0 {
		return nil
	}
	types := filepath.Join(d.dir, typesFolder)
	if _, err := os.Stat(types); err == nil { // somebody's editor uses them
		if err := d.app.describe(p, types); err != nil {
			return err
		}
	}
	if !d.tests {
		return nil
	}
	return d.test(ctx, p, changed)
}

// keepEmptied puts back the libraries whose files are empty: editors empty a file before they write it, and its functions
// shall not be gone meanwhile.
func (d *dev) keepEmptied(p *project.Project) {
	empty, kept := map[string]bool{}, map[string]bool{}
	for _, f := range p.Scripts {
		empty[f.Path] = f.Source == ""
	}
	for _, lib := range d.serving.Load().Libraries {
		if empty[lib.Path] {
			p.Libraries, kept[lib.Path] = append(p.Libraries, lib), true
		}
	}
	p.Scripts = slices.DeleteFunc(p.Scripts, func(f project.File) bool { return kept[f.Path] })
}

// showVerdict prints the errors of all files, and the warnings of those that have changed. It skips the libraries whose refusal is
// already on the screen.
func (d *dev) showVerdict(p *project.Project, changed []project.File, served map[string]loadedLibrary) {
	problems, err := d.app.judgeProject(p, served)
	if err != nil {
		fmt.Fprintln(d.out, d.colour.Red(err.Error()))
	}
	refused, isChanged := map[string]bool{}, map[string]bool{} // by the paths of problems
	for path := range d.broken {
		refused[filepath.Join(p.Dir, path)] = true
	}
	for _, f := range changed {
		isChanged[filepath.Join(p.Dir, f.Path)] = true
	}
	for _, f := range problems {
		if !refused[f.path] && (f.fails() || isChanged[f.path]) {
			f.write(d.out, d.colour)
		}
	}
	if slices.ContainsFunc(problems, problem.fails) {
		unless := ""
		if served == nil && !slices.ContainsFunc(problems, func(p problem) bool { return p.fails() && p.Rule != "require" }) {
			unless = ", unless the server has the missing libraries"
		}
		d.say("%s evald deploy would refuse this code%s", d.colour.Red("✗"), unless)
	}
}

// load brings the server up to date, and says what it does. broken has the paths of the libraries that the server has refused.
func (d *dev) load(c *respclient.Client, p *project.Project, changed []project.File) (broken map[string]bool, err error) {
	broken = map[string]bool{}
	r := &report{w: d.out, colour: d.colour, project: p}
	now, isChanged := map[string]bool{}, setOf(changed)
	var libs, taken []project.File
	for _, lib := range p.Libraries {
		now[lib.Name] = true
		if isChanged[lib] {
			libs = append(libs, lib)
		}
	}
	// Libraries that depend on each other's changes load only together, as in a deployment. If that fails, each is tried alone.
	start, together := time.Now(), false
	if len(libs) > 1 {
		_, err := d.app.restoreLibraries(c, byName(p.Dir, libs))
		together = err == nil
	}
	refusals, durations := make([]*project.Finding, len(libs)), make([]time.Duration, len(libs))
	for i, lib := range libs {
		if !together {
			start = time.Now()
			if refusals[i], err = loadLibrary(c, lib); err != nil {
				return nil, err
			}
		}
		if durations[i] = time.Since(start); refusals[i] == nil {
			taken = append(taken, lib)
		}
	}
	d.took(taken)
	for i, lib := range libs {
		if f := refusals[i]; f != nil {
			broken[lib.Path] = true
			fmt.Fprintln(d.out)
			r.place(d.out, *f)
			if d.names[lib.Name] {
				fmt.Fprintln(d.out, d.colour.Dim("the previous version stays active"))
			}
			continue
		}
		d.names[lib.Name] = true
		d.say("%s %s loaded in %s", d.colour.Green("✓"), lib.Path, round(durations[i]))
	}
	for name := range d.names {
		if now[name] || !d.own {
			continue
		}
		if _, err := c.Do("FUNCTION", "DELETE", name); err != nil {
			d.say("%s %s not removed: %s", d.colour.Yellow("-"), name, err)
			continue
		}
		delete(d.names, name)
		d.say("%s %s removed", d.colour.Yellow("-"), name)
	}
	return broken, nil
}

// loadScripts loads the changed scripts under their names. The verdict shows why one does not compile.
func (d *dev) loadScripts(target *deployTarget, p *project.Project, changed []project.File) {
	loaded, isChanged := 0, setOf(changed)
	for _, f := range p.Scripts {
		if f.Source == "" || !isChanged[f] {
			continue
		}
		if err := target.loadScripts(p.Dir, []project.File{f}); err == nil {
			loaded++
			d.ownScripts[f.Source] = true
		} else if remote.Refused(err) {
			d.say("%s %s not loaded: %s", d.colour.Red("✗"), f.Path, reply.OneLine(err))
		}
	}
	if loaded > 0 {
		d.say("%s %s loaded", d.colour.Green("✓"), number(loaded, "script"))
	}
}

// took notes the sources that the server has of libraries. Errors of calls are shown in them.
func (d *dev) took(libs []project.File) {
	p, replaced := *d.serving.Load(), map[string]bool{}
	for _, lib := range libs {
		replaced[lib.Path] = true
	}
	p.Libraries = append(slices.DeleteFunc(slices.Clone(p.Libraries), func(f project.File) bool { return replaced[f.Path] }), libs...)
	d.serving.Store(&p)
}

func (d *dev) say(format string, args ...any) {
	fmt.Fprintf(d.out, "%s %s\n", d.colour.Dim(time.Now().Format(time.TimeOnly)), fmt.Sprintf(format, args...))
}

// test runs the tests that concern the changed files.
func (d *dev) test(ctx context.Context, p *project.Project, changed []project.File) error {
	tests := concerned(p, changed)
	if len(tests) == 0 {
		return nil
	}
	start := time.Now()
	d.testServer.app, d.testServer.project = d.app, p
	if err := d.testServer.Renew(ctx); err != nil {
		return err
	}
	r := &report{w: d.out, colour: d.colour, project: p, quiet: true}
	err := luatest.Run(ctx, &d.testServer, p, luatest.Options{Tests: tests, Done: r.done, Print: r.print})
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	d.say("tests: %s", r.sum(time.Since(start)))
	return nil
}

var registered = regexp.MustCompile(`(?:register_function\s*\(\s*|(?:function_)?name\s*=\s*)["']([\w.]+)["']`)

var moduleCommand = regexp.MustCompile(`syntax\s*=\s*["']([\w.-]+)`)

// concerned returns the tests of the changed files: those that name one of their functions, and those that name no function
// of the project, because nobody knows what these are about. Libraries count as changed if one that they require has.
func concerned(p *project.Project, changed []project.File) (tests []project.File) {
	isChanged := map[string]bool{} // by library or path
	for _, f := range changed {
		isChanged[f.Path], isChanged[f.Name] = true, true
	}
	names := map[string]bool{} // of functions; true if changed
	for _, f := range slices.Concat(p.Libraries, p.Scripts) {
		isChanged[f.Name] = isChanged[f.Name] || slices.ContainsFunc(f.Requires(), func(lib string) bool { return isChanged[lib] })
		names[f.Name], names[cmp.Or(f.ScriptName(), f.Name)] = isChanged[f.Name], isChanged[f.Name]
		for _, m := range registered.FindAllStringSubmatch(f.Source, -1) {
			names[m[1]] = isChanged[f.Name]
		}
		for _, m := range moduleCommand.FindAllStringSubmatch(f.Source, -1) {
			names[strings.ToUpper(m[1])], names[strings.ToLower(m[1])] = isChanged[f.Name], isChanged[f.Name]
		}
	}
	lengths := map[int]bool{}
	for name := range names {
		lengths[len(name)] = true
	}
	for _, t := range p.Tests {
		known, hit := false, isChanged[t.Path]
		for n := range lengths { // a search for each name would read every test once for each function
			for at := 0; at+n <= len(t.Source) && !hit; at++ {
				changed, ok := names[t.Source[at:at+n]]
				known, hit = known || ok, changed
			}
		}
		if hit || !known {
			tests = append(tests, t)
		}
	}
	return tests
}

// scriptLog is a server's log of which only the words of redis.log are shown, and what is wrong.
type scriptLog struct {
	w      io.Writer
	colour project.Colour
}

// Enabled implements slog.Handler.
func (l *scriptLog) Enabled(context.Context, slog.Level) bool { return true }

// Handle implements slog.Handler.
func (l *scriptLog) Handle(_ context.Context, r slog.Record) error {
	text, ofScript := strings.CutPrefix(r.Message, "script: ")
	if !ofScript && r.Level < slog.LevelError {
		return nil
	}
	_, err := fmt.Fprintf(l.w, "%s %s %s\n", l.colour.Dim(r.Time.Format(time.TimeOnly)), l.colour.Yellow("log"), text)
	return err
}

// WithAttrs implements slog.Handler.
func (l *scriptLog) WithAttrs([]slog.Attr) slog.Handler { return l }

// WithGroup implements slog.Handler.
func (l *scriptLog) WithGroup(string) slog.Handler { return l }

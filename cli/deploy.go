package cli

// This file has `evald deploy`, which loads a folder's function libraries into a server or cluster in one step.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/project"
)

func (a *App) deployCommand() *cli.Command {
	return &cli.Command{
		Name:      "deploy",
		Usage:     "load a directory's function libraries and scripts into a server",
		ArgsUsage: "[DIR]",
		Description: "Loads all libraries atomically, and then all scripts, which get names for statistics and metrics.\n" +
			"Prints the changes, and keeps code that exists only on the server. Also works with Redis 7.\n" +
			"On a Redis Cluster it deploys to every primary, and rolls back the others if one refuses.\n" +
			"A change that would break running callers is refused, unless you pass --allow-breaking.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Aliases: []string{"to"}, Usage: "the server: " + addressForms},
			&cli.BoolFlag{Name: "back", Aliases: []string{"rollback"}, Usage: "roll back the last deployment"},
			&cli.BoolFlag{Name: "versions", Usage: "list the retained versions with their calls, errors and latency, without deploying"},
			&cli.BoolFlag{Name: "dry-run", Usage: "only show what would change"},
			&cli.BoolFlag{Name: "diff", Usage: "show every changed line"},
			&cli.BoolFlag{Name: "unchecked", Usage: "deploy even if evald check finds problems"},
			&cli.BoolFlag{Name: "allow-breaking", Usage: "deploy even if a change would break running callers"},
			&cli.BoolFlag{Name: "test", Usage: "run the directory's tests first, and stop if one fails"},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if c.NArg() > 1 {
				return fmt.Errorf("deploy takes one directory, got %q", c.Args().Slice())
			}
			dir := c.Args().First()
			if dir == "" {
				dir = "."
			}
			if c.String("addr") == "" {
				return errors.New("deploy needs --to HOST:PORT")
			}
			if err := a.deploy(c, dir); err != nil {
				return fmt.Errorf("deploy: %w", err)
			}
			return nil
		},
	}
}

func (a *App) deploy(c *cli.Context, dir string) error {
	p, err := a.readProject(dir)
	history := c.Bool("back") || c.Bool("versions") // these need only the names of the libraries
	switch {
	case err != nil && (p == nil || !history):
		return err
	case len(p.Libraries) == 0 && history:
		return fmt.Errorf("no function library in %s: scripts have no versions, because callers choose them by SHA1", dir)
	case len(p.Libraries)+len(p.Scripts) == 0:
		return fmt.Errorf("no script or function library in %s", dir)
	}
	e, err := a.server(c, "addr")
	if err != nil {
		return err
	}
	if err := a.preflight(c, p); err != nil {
		return err
	}
	live, end := context.WithCancel(context.WithoutCancel(c.Context))
	defer end()
	hold := context.AfterFunc(c.Context, end) // from hold() on nothing interrupts the command
	primaries, err := e.awaitPrimaries(live, a.Err)
	defer func() {
		for _, s := range primaries {
			s.conn.Close()
		}
	}()
	if c.Context.Err() != nil {
		return errInterrupted
	}
	if err != nil {
		return err
	}
	if c.Bool("versions") {
		if len(primaries) > 1 {
			fmt.Fprintf(a.Err, "the statistics are those of %s, one of %d shards\n", primaries[0].addr, len(primaries))
		}
		return primaries[0].listVersions(p.Libraries, a.Out)
	}
	var scripts []project.File
	if !history {
		scripts = unloadedScripts(p, primaries)
	}
	changed, err := a.changes(c, p, primaries, scripts)
	if err != nil {
		return err
	}
	if c.Bool("dry-run") {
		return a.rehearse(dir, primaries, changed, scripts)
	}
	if len(changed) > 0 {
		if err := a.deployLibraries(dir, primaries, changed, !history, hold); err != nil {
			return err
		}
		if s := primaries[0]; !s.redis && !history {
			if err := s.claim(a.Out, changed); err != nil {
				return err
			}
		}
	}
	if !primaries[0].redis {
		remote.WarnOfUnowned(a.Out, primaries[0].conn)
	}
	if len(scripts) == 0 {
		return nil
	}
	return a.deployScripts(dir, scripts, primaries, len(p.Libraries) > 0)
}

// deployLibraries loads libraries into every primary, and reports it. hold ends the time in which the command can be interrupted.
func (a *App) deployLibraries(dir string, primaries []*deployTarget, changed []project.File, own bool, hold func() bool) error {
	err := a.prepare(primaries, changed, own)
	if !hold() {
		err = errInterrupted
	}
	if err == nil {
		err = commit(primaries)
	}
	if errors.As(err, new(changedError)) {
		return err
	} else if err != nil {
		return fmt.Errorf("nothing has changed: %w", explainRefusal(dir, changed, primaries, err))
	}
	primaries[0].report(a.Out, changed, len(primaries))
	return nil
}

// changes returns the libraries that are to be loaded, and shows what changes. It fails if the checks refuse them.
func (a *App) changes(c *cli.Context, p *project.Project, primaries []*deployTarget, scripts []project.File) (
	changed []project.File, err error,
) {
	wanted := p.Libraries
	if c.Bool("back") {
		if wanted, err = primaries[0].before(p.Libraries, a.Out); err != nil {
			return nil, err
		}
	}
	for _, lib := range wanted {
		if slices.ContainsFunc(primaries, func(s *deployTarget) bool { return s.libraries[lib.Name].source != lib.Source }) {
			changed = append(changed, lib)
		}
	}
	if len(changed)+len(scripts) == 0 {
		fmt.Fprintln(a.Out, "nothing to change: the server has this code")
	}
	transitions := a.transitions(primaries, changed)
	for _, lib := range changed {
		showChange(a.Out, lib, transitions[0].before[lib.Name], transitions[0].after[lib.Name], c.Bool("diff"))
	}
	showScripts(a.Out, scripts)
	if len(scripts) > 0 {
		warnOfNames(a.Out, p.Scripts)
	}
	if !primaries[0].redis && len(changed) > 0 {
		warnOfOrphans(a.Out, primaries[0].conn, transitions[0])
		a.showGainedFlags(primaries[0], changed)
	}
	if !c.Bool("back") && !c.Bool("unchecked") {
		err = a.refuseProblems(p, primaries)
	}
	if err == nil {
		err = a.refuseBreaking(c, breakingChanges(a.Out, transitions))
	}
	return changed, err
}

// refuseProblems shows the verdict of evald check for the libraries that each primary would serve, and fails if it has an error.
func (a *App) refuseProblems(p *project.Project, primaries []*deployTarget) error {
	shown, failures := map[problem]bool{}, 0
	for i, s := range primaries {
		if i > 0 && maps.Equal(librarySources(s.libraries), librarySources(primaries[i-1].libraries)) {
			continue
		}
		problems, err := a.judgeProject(p, s.libraries)
		if err != nil {
			return fmt.Errorf("nothing has changed: %w", err)
		}
		for _, f := range problems {
			key := problem{sourceFile{path: f.path}, f.Finding}
			if shown[key] {
				continue
			}
			shown[key] = true
			f.Text += takenBy(f.Text, primaries)
			f.write(a.Out, a.colour())
			if f.fails() {
				failures++
			}
		}
	}
	if failures > 0 {
		return fmt.Errorf("nothing has changed: %s, which --unchecked ignores", number(failures, "problem"))
	}
	return nil
}

// rehearse is the last step of a dry run. It stands in for the server, whose refusal neither --unchecked nor a severity can switch off.
func (a *App) rehearse(dir string, primaries []*deployTarget, libs, scripts []project.File) error {
	for _, s := range primaries {
		_, refusal, err := a.trialLoad(s.libraries, byName(dir, libs))
		if err != nil {
			return err
		}
		if refusal != nil {
			path, line := refusal.file.Origin(refusal.Line)
			return fmt.Errorf("the server would refuse %s:%d: %s", cmp.Or(path, refusal.path), line, refusal.Text)
		}
	}
	if a.Local == nil || len(scripts) == 0 {
		return nil
	}
	server, err := a.Local(LocalOptions{Addr: "none"})
	if err != nil {
		return err
	}
	defer server.Close()
	trial := &deployTarget{conn: respclient.New(server.Dial())}
	defer trial.conn.Close()
	if err := trial.loadScripts(dir, scripts); err != nil {
		return fmt.Errorf("the server would refuse %w", err)
	}
	return nil
}

// shownLines is how many lines of a difference are shown without --diff.
const shownLines = 20

// showChange prints which functions, commands and callbacks a library gets and loses, and the lines that change.
func showChange(w io.Writer, lib project.File, old, now scripting.Registered, all bool) {
	if old.Source == "" {
		fmt.Fprintf(w, "%s is new (%s)\n", lib.Name, lib.Path)
		return
	}
	fmt.Fprintf(w, "%s changes (%s)", lib.Name, lib.Path)
	showOnly := func(sign string, names, others []string) {
		shared := setOf(others)
		for _, name := range names {
			if !shared[name] {
				fmt.Fprint(w, "  ", sign, name)
			}
		}
	}
	if now.Err == nil {
		had, has := registeredNames(old), registeredNames(now)
		showOnly("+", has, had)
		showOnly("-", had, has)
	}
	fmt.Fprintln(w)
	lines := strings.Split(strings.TrimSuffix(string(diff.Diff("old", []byte(old.Source), "new", []byte(lib.Source))), "\n"), "\n")
	lines = lines[min(3, len(lines)):] // they name the files
	more := 0
	if !all && len(lines) > shownLines {
		more = len(lines) - shownLines
		lines = lines[:shownLines]
	}
	for _, line := range lines {
		fmt.Fprintln(w, "  "+line)
	}
	if more > 0 {
		fmt.Fprintf(w, "  ... %d more lines, --diff shows them\n", more)
	}
}

// takenBy completes the refusal "Function f already exists" with the library that has the function. For any other text it returns "".
func takenBy(refusal string, primaries []*deployTarget) string {
	if m := takenName.FindStringSubmatch(refusal); m != nil {
		for _, s := range primaries {
			for name, lib := range s.libraries {
				if slices.ContainsFunc(lib.functions, func(f scripting.RegisteredFunction) bool { return f.Name == m[1] }) {
					return fmt.Sprintf(" in the library %s of %s", name, s.addr)
				}
			}
		}
	}
	return ""
}

// explainRefusal names the file and line of an error, or the library that has a function already, if the server tells.
func explainRefusal(dir string, libs []project.File, primaries []*deployTarget, err error) error {
	for _, lib := range libs {
		if len(libs) > 1 && !strings.Contains(err.Error(), "Library '"+lib.Name+"':") {
			continue
		}
		if f, _, ok := project.Locate(lib.Path, lib.Source, err.Error()); ok {
			return errors.New(sourceIn(dir, lib).file.Relocate(f).String())
		}
	}
	if where := takenBy(err.Error(), primaries); where != "" {
		return fmt.Errorf("%w%s", err, where)
	}
	if strings.Contains(err.Error(), "user_function:") { // Redis does not say which library it means
		return fmt.Errorf("%w: evald check --redis shows the location", err)
	}
	return err
}

// report says what has been deployed. A server that keeps versions tells their numbers.
func (s *deployTarget) report(w io.Writer, libs []project.File, servers int) {
	var words []string
	for _, lib := range libs {
		word := lib.Name
		var versions []libraryVersion
		if !s.redis {
			versions, _ = s.versions(lib.Name)
		}
		for _, v := range versions {
			if v.current {
				word += " (version " + strconv.Itoa(v.number) + ")"
			}
		}
		words = append(words, word)
	}
	fmt.Fprintf(w, "deployed to %s: %s\n", s.where(servers), strings.Join(words, ", "))
	s.warnOfUnreadable(w, libs)
}

// where names the target of a deployment to so many primaries.
func (s *deployTarget) where(servers int) string {
	if servers > 1 {
		return strconv.Itoa(servers) + " primaries"
	}
	return s.addr
}

// warnOfUnreadable names the types of modules that a rollback has left with values of a newer version.
func (s *deployTarget) warnOfUnreadable(w io.Writer, libs []project.File) {
	text, _ := s.conn.Do("INFO", "modules") // the user may lack the permission
	info := reply.ParseInfo(text.String())
	for _, field := range slices.Sorted(maps.Keys(info)) {
		name, isType := strings.CutPrefix(field, "type_")
		t := info.Parts(field)
		if isType && t.Int("unreadable_version") > 0 && slices.ContainsFunc(libs, func(f project.File) bool { return f.Name == t["library"] }) {
			fmt.Fprintf(w, "warning: type %s is back at version %d, so commands fail on its values of version %d\n",
				name, t.Int("version"), t.Int("unreadable_version"))
		}
	}
}

// registeredNames returns the names of a library's functions, commands and callbacks.
func registeredNames(lib scripting.Registered) (names []string) {
	for _, f := range lib.Functions {
		names = append(names, f.Name)
	}
	for _, c := range lib.Commands {
		names = append(names, c.Name)
	}
	for _, cb := range lib.Callbacks {
		names = append(names, cb.Name)
	}
	return names
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, v := range list {
		set[v] = true
	}
	return set
}

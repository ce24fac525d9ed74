package cli

// This file has `evald scripts dump`, which writes the scripts of a server or a MONITOR log into a directory.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cli/scriptdump"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project"
)

func (a *App) scriptsDumpCommand() *cli.Command {
	return &cli.Command{
		Name:      "dump",
		Usage:     "write the scripts of a running evald or of a MONITOR log into a directory",
		ArgsUsage: "DIR",
		Description: "Each file has the exact bytes of a script, so its SHA1 stays the same. No existing file is changed.\n" +
			"The exit code is 1 if the text of a script is missing. With --monitor, --addr names a server to ask for those.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "the server: " + addressForms, Value: defaultAddr},
			&cli.StringFlag{Name: "monitor", Usage: "read the saved output of redis-cli MONITOR in `FILE`"},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 || c.Args().First() == "" {
				return errors.New("scripts dump takes one directory")
			}
			return newScriptDump(a, c.Args().First()).run(c)
		},
	}
}

// scriptDump is one call of `evald scripts dump`. Its maps are by SHA1.
type scriptDump struct {
	app    *App
	dir    string
	found  map[string]scriptdump.Script
	wanted map[string]scriptdump.Script // their Source is not known yet
}

func newScriptDump(a *App, dir string) *scriptDump {
	return &scriptDump{app: a, dir: dir, found: map[string]scriptdump.Script{}, wanted: map[string]scriptdump.Script{}}
}

func (d *scriptDump) run(c *cli.Context) error {
	present, err := d.present()
	if err != nil {
		return err
	}
	fromLog, advice := c.IsSet("monitor"), "Another user's EVAL needs permission to read all keys, and a script may have left the cache"
	if fromLog {
		advice = "The log has only EVALSHA. Start MONITOR before the application sends its scripts to a server that lacks them"
		if err := d.readLog(c.String("monitor"), present); err != nil {
			return fmt.Errorf("--monitor: %w", err)
		}
	}
	if !fromLog || c.IsSet("addr") {
		e, err := d.app.server(c, "addr")
		if err != nil {
			return err
		}
		servers, err := e.leaders(c.Context)
		if err != nil {
			return err
		}
		for _, e := range servers {
			if err := d.readServer(c.Context, e, true, !fromLog); err != nil {
				return fmt.Errorf("%s: %w", e.addr, err)
			}
		}
	}
	if len(d.found)+len(d.wanted) == 0 {
		return errors.New("no scripts were found: run the application or its tests first")
	}
	if err := d.write(present); err != nil || len(d.wanted) == 0 {
		return err
	}
	for _, sha := range slices.Sorted(maps.Keys(d.wanted)) {
		fmt.Fprintf(d.app.Err, "%s is missing\n", sha)
	}
	return fmt.Errorf("the text of %s is missing. %s", number(len(d.wanted), "script"), advice)
}

// present returns the scripts that the directory already has, under whatever name.
func (d *scriptDump) present() (map[string]project.File, error) {
	if missing(d.dir) {
		return nil, nil
	}
	p, err := d.app.readProject(d.dir)
	if err != nil {
		return nil, err
	}
	files := map[string]project.File{}
	for _, f := range p.Scripts {
		files[f.SHA1()] = f
	}
	return files, nil
}

func (d *scriptDump) readLog(name string, present map[string]project.File) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	log, err := monitorlog.Survey(f, d.app.Commands(), math.MaxInt)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	texts := map[string]string{}
	for sha, f := range present {
		texts[sha] = f.Source
	}
	d.addLog(log, nil, texts)
	return nil
}

// addLog adds the scripts of a log. files give them names, and together with texts, which is by SHA1, the texts that the log lacks.
func (d *scriptDump) addLog(log *monitorlog.Contents, files []monitorlog.Script, texts map[string]string) {
	for _, f := range all() { // evald's clients never send these
		texts[f.SHA1] = f.Script
	}
	exists := map[string]bool{}
	for _, f := range files {
		exists[f.Name] = true
	}
	for sha, s := range log.Identify(files, nil) {
		if !exists[s.Name] {
			s.Name = ""
		}
		d.found[sha] = scriptdump.Script{Source: s.Source, Name: s.Name}
	}
	for _, sha := range log.Unknown() {
		if source, ok := texts[sha]; ok {
			d.found[sha] = scriptdump.Script{Source: source}
		} else if len(sha) == 40 && luasource.IsHex(sha) {
			d.wanted[sha] = scriptdump.Script{}
		}
	}
}

// readServer can add all the scripts of a server to the wanted ones, and fetch those that it has.
func (d *scriptDump) readServer(ctx context.Context, e endpoint, fetch, everything bool) error {
	conn, err := e.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if everything {
		if err := d.list(conn, e.addr); err != nil || !fetch {
			return err
		}
	}
	for sha, s := range d.wanted {
		v, err := conn.Do("SCRIPT", "SHOW", sha)
		if err != nil && !strings.HasPrefix(err.Error(), "NOSCRIPT") && !strings.HasPrefix(err.Error(), "NOPERM Another user") {
			return fmt.Errorf("SCRIPT SHOW: %w", err)
		}
		if s.Source = v.String(); err == nil && s.SHA1() == sha {
			d.found[sha] = s
			delete(d.wanted, sha)
		}
	}
	return nil
}

// list adds the scripts of a server to the wanted ones.
func (d *scriptDump) list(conn *respclient.Client, addr string) error {
	list, err := conn.Do("SCRIPT", "LIST")
	if err != nil && strings.Contains(strings.ToLower(err.Error()), "unknown subcommand") {
		return errors.New("only evald lists its scripts: save the output of redis-cli MONITOR, and pass it with --monitor")
	} else if err != nil {
		return err
	}
	for _, entry := range list.Array() {
		f := respclient.Fields(entry)
		s := scriptdump.Script{Deployed: f["deployed"].Integer()}
		if s.Deployed > 0 { // otherwise the name may be the script's first words
			s.Name = f["name"].String()
		}
		if _, ok := d.found[f["sha1"].String()]; !ok {
			d.wanted[f["sha1"].String()] = s
		}
	}
	info, _ := remote.ReadInfo(conn, "stats") // the user may lack the permission
	if n := info["evicted_scripts"]; n != "" && n != "0" {
		fmt.Fprintf(d.app.Err, "warning: %s has evicted %s of its scripts: a MONITOR log would have them all\n", addr, n)
	}
	return nil
}

func (d *scriptDump) write(present map[string]project.File) error {
	settings, err := readSettings(d.dir)
	if err != nil || len(d.found) == 0 {
		return err
	}
	if err := os.MkdirAll(d.dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(d.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	outer, _ := readSettings(project.Root(d.dir)) // those apply when a command gets a single file
	list, total, added := slices.Collect(maps.Values(d.found)), 0, 0
	scriptdump.Sort(list)
	for _, s := range list {
		if err := s.Validate(); err != nil {
			fmt.Fprintf(d.app.Err, "warning: skipped the invalid script %s: %s\n", s.SHA1(), reply.OneLine(err))
			continue
		}
		name, created := present[s.SHA1()].Path, false
		if name == "" {
			if name, created, err = s.Write(root, settings.Prelude != "" || outer.Prelude != ""); err != nil {
				return fmt.Errorf("write to %s: %w", d.dir, err)
			}
		}
		total++
		if created {
			added++
		}
		fmt.Fprintf(d.app.Out, "%s  %s\n", s.SHA1(), filepath.Join(d.dir, name))
	}
	fmt.Fprintf(d.app.Err, "%s, %d new\n", number(total, "script"), added)
	return nil
}

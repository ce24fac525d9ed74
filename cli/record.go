package cli

// This file has `evald record`: its flags, and the scripts and libraries of a recording. Package record captures the data and the traffic.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/tidwall/resp"
	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cli/record"
	"github.com/evald/evald/cli/scriptdump"
	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/project"
)

func (a *App) recordCommand() *cli.Command {
	return &cli.Command{
		Name:      "record",
		Usage:     "save a snapshot of a running server, the traffic that follows and its scripts, for verify and bench",
		ArgsUsage: "DIR",
		Description: "Creates DIR, which only you can read: it has the server's data. That data is not changed, but MONITOR and\n" +
			"the snapshot slow it down. After the snapshot, Ctrl-C ends the recording early and keeps it.\n" +
			"The exit status is 1 if the recording lacks something, such as the text of a script.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "the Redis, Valkey or evald server: " + addressForms, Value: defaultAddr},
			&cli.DurationFlag{Name: "duration", Aliases: []string{"for"}, Usage: "stop after `TIME`", Value: time.Minute},
			&cli.IntFlag{Name: "max-mb", Usage: "stop when the log has `N` MB", Value: 1024},
			&cli.StringFlag{Name: "dir", Usage: "take the names of scripts, and the texts that the server does not show, from `DIR`"},
			&cli.BoolFlag{Name: "no-snapshot", Usage: "record only the traffic"},
			scanFlag(),
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if err := a.record(c); err != nil {
				return fmt.Errorf("record: %w", err)
			}
			return nil
		},
	}
}

func (a *App) record(c *cli.Context) error {
	dir := c.Args().First()
	switch {
	case c.NArg() != 1 || dir == "":
		return errors.New("takes one directory")
	case c.Duration("duration") <= 0 || c.Int("max-mb") <= 0 || c.Int("max-mb") > math.MaxInt32:
		return errors.New("--duration and --max-mb must be positive")
	case c.Bool("scan") && c.Bool("no-snapshot"):
		return errors.New("takes either --scan or --no-snapshot")
	}
	own, err := a.readCode(c.String("dir"))
	if err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	e, err := a.server(c, "addr")
	if err == nil {
		e, err = a.recordedNode(c.Context, e)
	}
	if err != nil {
		return err
	}
	_ = syscall.Rmdir(dir) // if it is empty
	if err := os.Mkdir(dir, 0o700); errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s already exists: name a new directory", dir)
	} else if err != nil {
		return err
	}
	r, traffic, err := a.capture(c, e, dir, own)
	if err != nil {
		if os.RemoveAll(dir); c.Context.Err() != nil {
			return errInterrupted
		}
		return err
	}
	fmt.Fprintf(a.Out, "%s: %s, %s; %s\n", dir, traffic, number(len(r.Scripts), "script"), r.Seam)
	for _, what := range r.Lacks {
		fmt.Fprintln(a.Err, "missing:", what)
	}
	if len(r.Lacks) > 0 {
		return fmt.Errorf("%s was written, but is incomplete", dir)
	}
	return nil
}

// recordedNode returns the Raft leader of an evald, and warns if a server sees only a part of the traffic.
func (a *App) recordedNode(ctx context.Context, e endpoint) (endpoint, error) {
	if e.db > 0 {
		return e, errors.New("--addr takes no database: a recording has all of them")
	}
	v, err := e.do(ctx, "INFO")
	if err != nil && !errors.As(err, new(respclient.Error)) {
		return e, err
	}
	info := reply.ParseInfo(v.String())
	if shards, _ := e.shards(ctx); shards != nil || remote.IsRedisCluster(info) {
		fmt.Fprintf(a.Err, "warning: only the shard of %s is recorded\n", e.addr)
	}
	if leader := remote.RaftLeader(info); leader != "" {
		fmt.Fprintf(a.Err, "%s is a follower, whose commands run on the Raft leader\n", e.addr)
		return e.at(leader), nil
	} else if info["role"] == "slave" {
		fmt.Fprintf(a.Err, "warning: %s is a replica, which sees the writes of its primary's scripts, but not their calls\n", e.addr)
	}
	return e, nil
}

func (a *App) capture(c *cli.Context, e endpoint, dir string, own *project.Project) (_ *record.Recording, traffic string, _ error) {
	output, erase := a.progressOutput()
	defer erase()
	output.Out = io.Discard
	o := record.Options{Dial: e.open, Dir: dir, Duration: c.Duration("duration"), MaxBytes: int64(c.Int("max-mb")) << 20,
		Commands: a.Commands(), Progress: output.Progress, Err: output.Err, Scan: c.Bool("scan")}
	if !c.Bool("no-snapshot") {
		e.db = allDatabases
		o.Export = func(path string) error {
			return transfer.Export{Output: output, Format: a.RDB, Scan: true}.Run(c.Context, e.transferServer(), path)
		}
	}
	loads, err := recordLibraries(c.Context, e, dir) // the server may be gone at the end
	if err != nil {
		return nil, "", err
	}
	fmt.Fprintf(a.Err, "recording %s for %v\n", e.addr, o.Duration)
	r, err := record.Capture(c.Context, o)
	if err != nil {
		return nil, "", err
	}
	defer r.Close()
	before, after := r.Traffic()
	log, err := monitorlog.Survey(after, o.Commands, maxSurveyed)
	if err != nil {
		return nil, "", err
	}
	calls := 0
	for _, n := range log.Databases {
		calls += n
	}
	if calls == 0 {
		r.Lacks = append(r.Lacks, "traffic: no client sent a command that can be replayed")
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context), time.Minute) // Ctrl-C has only ended the traffic
	defer cancel()
	texts, err := a.recordScripts(ctx, e, r, log, before, own)
	if err != nil {
		return nil, "", err
	}
	traffic = fmt.Sprintf("%s in %.1f s", number(calls, "command"), float64(log.End-log.Start)/1e6)
	return r, traffic, r.Write(append(loads, texts...))
}

// recordLibraries writes the function libraries, and returns the commands that load them.
func recordLibraries(ctx context.Context, e endpoint, recording string) (loads [][]string, _ error) {
	dir := filepath.Join(recording, record.ScriptsDir)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	list, _ := e.do(ctx, "FUNCTION", "LIST", "WITHCODE") // without them, a replay reports the functions that the snapshot lacks too
	sources := remote.LoadedSources(func(args ...string) (resp.Value, error) { return e.do(ctx, args...) })
	listed := setOf(sources)
	for _, entry := range list.Array() {
		if source := respclient.Fields(entry)["library_code"].String(); !listed[source] {
			sources = append(sources, source)
		}
	}
	for _, source := range sources {
		if name := project.LibraryName(source); name != "" && filepath.Base(name) == name {
			if err := os.WriteFile(filepath.Join(dir, name+".library.lua"), []byte(source), 0o600); err != nil {
				return nil, err
			}
			loads = append(loads, []string{"function", "load", "replace", source})
		}
	}
	return loads, nil
}

// recordScripts writes the scripts of the log, and returns the commands that load those whose text it lacks.
func (a *App) recordScripts(ctx context.Context, e endpoint, r *record.Recording, log *monitorlog.Contents, before io.Reader,
	own *project.Project) (loads [][]string, _ error) {
	quiet := *a
	quiet.Out, quiet.Err = io.Discard, io.Discard
	d := newScriptDump(&quiet, filepath.Join(r.Dir, record.ScriptsDir))
	_ = d.readServer(ctx, e, false, true) // only evald has names, and only it and Valkey have texts
	names, earlier := d.wanted, map[string]string{}
	if contents, err := monitorlog.Survey(before, a.Commands(), maxSurveyed); err == nil {
		earlier = contents.Texts
	}
	var files []monitorlog.Script
	for _, f := range cmp.Or(own, &project.Project{}).Scripts {
		files = append(files, monitorlog.Script{Name: f.ScriptName(), Source: f.Source})
	}
	d.wanted = map[string]scriptdump.Script{}
	d.addLog(log, files, earlier)
	_ = d.readServer(ctx, e, true, false)
	for _, sha := range slices.Sorted(maps.Keys(d.found)) {
		s := d.found[sha]
		s.Name = cmp.Or(s.Name, names[sha].Name)
		if d.found[sha] = s; log.Texts[sha] == "" {
			loads = append(loads, []string{"script", "load", s.Source})
		}
	}
	if missing := slices.Sorted(maps.Keys(d.wanted)); len(missing) > 0 {
		r.Lacks = append(r.Lacks, fmt.Sprintf("the text of %s, such as %s: pass the application's scripts with --dir, "+
			"or restart one of its processes while you record", number(len(missing), "script"), missing[0]))
	}
	if err := d.write(nil); err != nil {
		return nil, err
	}
	written, err := a.readProject(d.dir)
	if err != nil {
		return nil, err
	}
	r.Scripts = map[string]string{}
	for _, f := range written.Scripts {
		r.Scripts[f.SHA1()] = cmp.Or(d.found[f.SHA1()].Name, f.ScriptName())
	}
	return loads, nil
}

package cli

// This file has `evald verify`: its flags, its servers and the versions of its scripts. Package verify compares.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/tool/monitorlog"
	"github.com/evald/evald/internal/tool/ownkeys"
	"github.com/evald/evald/internal/tool/transfer"
	"github.com/evald/evald/internal/tool/verify"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/project"
)

const verifyHelp = `Replays a MONITOR log twice, and compares every reply, key, value and TTL:

  evald verify --monitor traffic.log --addr 127.0.0.1:7001                  a test server against this evald
  evald verify --monitor traffic.log --addr 127.0.0.1:7001,127.0.0.1:7002   two test servers
  evald verify --monitor traffic.log --dir lua --against old/lua            two versions of the scripts

The servers must be empty, and the replay's keys are deleted afterwards.
Exit status: 0 no difference, 1 failed or incomplete run, 2 differences.`

func (a *App) verifyCommand() *cli.Command {
	return &cli.Command{
		Name:        "verify",
		Usage:       "check that two servers, or two versions of scripts, give the same results",
		Description: verifyHelp,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "monitor", Usage: "replay the saved output of redis-cli MONITOR in `FILE`"},
			&cli.StringFlag{Name: "addr", Usage: "one test server, or two separated by a comma: " + addressForms},
			&cli.StringFlag{Name: "dir", Usage: "take scripts and function libraries from `DIR`"},
			&cli.StringFlag{Name: "against", Usage: "run the older scripts in `DIR` on the first side, and those of --dir on the second"},
			&cli.StringFlag{Name: "rdb", Usage: "import `FILE` into both sides first"},
			&cli.BoolFlag{Name: "allow-data", Usage: "accept servers that have keys, which the replay changes; never flush them"},
			&cli.BoolFlag{Name: "flush", Usage: "flush the servers afterwards and where the log does, including other clients' keys"},
			&cli.BoolFlag{Name: "json", Usage: "print the report as JSON"},
		}, accessFlags()...),
		Action: a.runVerify,
	}
}

func (a *App) runVerify(c *cli.Context) error {
	switch {
	case c.String("monitor") == "":
		return errors.New("verify: needs --monitor FILE")
	case c.Args().Present():
		return noArgs(c)
	case c.String("addr") == "" && c.String("against") == "":
		return errors.New("verify: needs --addr to compare servers, or --against to compare versions")
	case c.Bool("flush") && c.Bool("allow-data"):
		return errors.New("verify: --flush and --allow-data are mutually exclusive")
	case c.IsSet("against") && (c.String("dir") == "" || c.String("against") == ""):
		return errors.New("verify: --against needs the directory of the old scripts, and --dir that of the new ones")
	}
	report, err := a.verifyLog(c)
	if c.Context.Err() != nil {
		return errInterrupted
	} else if err != nil {
		return fmt.Errorf("verify: %w", err)
	}
	if c.Bool("json") {
		err = json.NewEncoder(a.Out).Encode(report)
	} else {
		err = report.WriteText(a.Out)
	}
	if report.Differs() {
		return exitCode{code: 2, error: errors.New("verify: the results differ")}
	} else if gaps := report.Gaps(); len(gaps) > 0 {
		return errors.New("verify: incomplete: " + gaps[0])
	}
	return err
}

func (a *App) verifyLog(c *cli.Context) (_ *verify.Report, err error) {
	code, err := a.readVerifiedCode(c.String("against"), c.String("dir"))
	if err != nil {
		return nil, err
	}
	f, err := os.Open(c.String("monitor"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	output, erase := a.transferOutput()
	defer erase()
	if !isTerminal(a.Err) {
		output.Progress = progressLines(a.Err)
	}
	log := monitorlog.NewStream(newProgressReader(f, output.Progress), a.Commands(), code.known)
	unit, readErr := log.Next()
	if errors.Is(readErr, io.EOF) {
		return nil, fmt.Errorf("%s has no command that can be replayed", f.Name())
	} else if readErr != nil {
		return nil, fmt.Errorf("%s: %w", f.Name(), readErr)
	}
	sides := &verifySides{Options: verify.Options{Progress: output.Progress}}
	defer func() { err = errors.Join(err, sides.close(c.Context, a)) }()
	if err := a.prepareSides(c, sides, code, time.UnixMicro(unit[0].Micros), output); err != nil {
		return nil, err
	}
	v, err := verify.New(sides.Options)
	if err != nil {
		return nil, err
	}
	for ; readErr == nil; unit, readErr = log.Next() {
		if err := cmp.Or(c.Context.Err(), code.replay(v, unit, c.Bool("allow-data"))); err != nil {
			return nil, err
		}
	}
	if !errors.Is(readErr, io.EOF) {
		return nil, fmt.Errorf("%s: %w", f.Name(), readErr)
	}
	report, err := v.Finish()
	if err == nil {
		report.NotReplayed, report.Uncalled = log.Skipped, code.uncalled(report)
	}
	return report, err
}

// prepareSides connects to both servers, and loads their data and libraries.
func (a *App) prepareSides(c *cli.Context, s *verifySides, code *verifiedCode, start time.Time, output transfer.Output) (err error) {
	if c.String("addr") != "" {
		if s.endpoints, err = a.servers(c, strings.Split(c.String("addr"), ",")...); err != nil {
			return fmt.Errorf("--addr: %w", err)
		}
	}
	if len(s.endpoints) > 2 || slices.ContainsFunc(s.endpoints, func(e endpoint) bool { return e.db > 0 }) {
		return errors.New("--addr takes one or two servers, without a database: the log names the databases")
	}
	if !c.Bool("flush") {
		if err := s.track(c.Context, a, code, c.Bool("allow-data")); err != nil {
			return err
		}
	}
	if err := s.open(c.Context, a, start); err != nil {
		return err
	}
	if err := s.check(c.Bool("allow-data")); err != nil {
		return err
	}
	output.Out = output.Err
	for side, server := range s.Servers {
		if c.IsSet("rdb") {
			o := transfer.Import{Output: output, Format: a.RDB, To: s.endpoints[side].transferServer(), DB: allDatabases, Replace: true}
			if s.VirtualTime {
				o.Now = start.UnixMilli()
			}
			if err := o.File(c.Context, c.String("rdb"), nil); err != nil {
				return fmt.Errorf("--rdb: %w", err)
			}
		}
		for _, lib := range code.libraries[side] {
			if _, err := server.Do("FUNCTION", "LOAD", "REPLACE", lib.Source); err != nil {
				return fmt.Errorf("%s: %w", lib.Path, err)
			}
		}
	}
	return nil
}

// verifySides are the two servers of a comparison.
type verifySides struct {
	verify.Options
	endpoints []endpoint
	closers   []func()
	flush     bool // both were empty
}

// track makes the replay spare the keys of other clients on the servers of --addr. It must precede open.
func (s *verifySides) track(ctx context.Context, a *App, code *verifiedCode, allowData bool) error {
	for side := range s.endpoints {
		e := &s.endpoints[side]
		info, err := e.do(ctx, "INFO") // a production server that was named by mistake must not be scanned and monitored
		if err := cmp.Or(err, checkReplayTarget(e.addr, reply.ParseInfo(info.String()), allowData)); err != nil {
			return err
		}
		if err := a.trackKeys(ctx, e, ownkeys.All, code.libraries[side]); err != nil {
			return err
		}
		keys := e.keys
		s.closers = append(s.closers, keys.Close)
		s.Shared[side] = &verify.Shared{
			Owns: func(key string) (bool, error) { return keys.Owns(ctx, key) },
			Flush: func(db int, all bool) error {
				if all {
					db = ownkeys.All
				}
				_, err := keys.Remove(ctx, db)
				return err
			},
		}
	}
	return nil
}

// open starts a server in this process for each missing endpoint. If both are missing, their clocks stand still at start.
func (s *verifySides) open(ctx context.Context, a *App, start time.Time) error {
	s.Commands, s.VirtualTime = a.Commands(), len(s.endpoints) == 0
	names, local := []string{"", "evald"}, LocalOptions{Addr: "127.0.0.1:0"}
	if s.VirtualTime {
		names, local.Time, local.Config = []string{"old", "new"}, start, map[string]string{"enable-debug-command": "yes"}
	}
	for side, name := range names {
		if side < len(s.endpoints) {
			name = s.endpoints[side].addr
		} else {
			server, err := a.Local(local)
			if err != nil {
				return err
			}
			s.closers, s.endpoints = append(s.closers, server.Close), append(s.endpoints, endpoint{addr: server.Addr(), db: allDatabases})
		}
		conn, err := s.endpoints[side].open(ctx)
		if err != nil {
			return err
		}
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		s.closers, s.Servers[side] = append(s.closers, func() { stop(); conn.Close() }), verify.NewServer(name, conn)
	}
	return nil
}

// check refuses servers that a replay must not, or cannot, use.
func (s *verifySides) check(allowData bool) error {
	var ids [2]string
	for side, server := range s.Servers {
		info, err := server.Info()
		if err := cmp.Or(err, checkReplayTarget(server.Name, info, allowData)); err != nil {
			return err
		}
		ids[side] = cmp.Or(info["run_id"], server.Name)
	}
	if ids[0] == ids[1] && !s.VirtualTime { // those have the same seed, and so the same id
		return errors.New("--addr names the same server twice")
	}
	s.flush = !allowData
	return nil
}

func checkReplayTarget(name string, info reply.Info, allowData bool) error {
	switch {
	case info.Int("cluster_enabled") != 0 || info["role"] == "slave":
		return fmt.Errorf("%s is a replica or part of a cluster: use a standalone server", name)
	case info.Keys() > 0 && !allowData:
		return fmt.Errorf("%s has %s, and a replay writes: use an empty test server, or --allow-data", name, number(int(info.Keys()), "key"))
	}
	return nil
}

func (s *verifySides) close(ctx context.Context, a *App) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Minute)
	defer cancel()
	if s.flush {
		for _, e := range s.endpoints {
			var failed error
			if e.keys != nil {
				failed = a.removeOwnKeys(ctx, e, ownkeys.All)
			} else {
				_, failed = e.do(ctx, "FLUSHALL")
			}
			if failed != nil {
				err = fmt.Errorf("clean up %s: %w", e.addr, failed)
			}
		}
	}
	for _, stop := range slices.Backward(s.closers) {
		stop()
	}
	return err
}

// verifiedCode is the Lua code of each side.
type verifiedCode struct {
	dirs      [2]string
	known     []monitorlog.Script
	versions  map[string][2]string // sources by name; empty without --against, when scripts run as they were recorded
	libraries [2][]project.File
	called    map[string]bool
}

func (a *App) readVerifiedCode(against, dir string) (*verifiedCode, error) {
	code := &verifiedCode{dirs: [2]string{cmp.Or(against, dir), dir}, versions: map[string][2]string{}, called: map[string]bool{}}
	if dir == "" {
		return code, nil
	}
	for side, dir := range code.dirs {
		p, err := a.readProject(dir)
		if err != nil {
			return nil, err
		}
		if len(p.Scripts)+len(p.Libraries) == 0 {
			return nil, fmt.Errorf("no script or library in %s", dir)
		}
		code.libraries[side] = p.Libraries
		for _, f := range p.Scripts {
			code.known = append(code.known, monitorlog.Script{Name: f.ScriptName(), Source: f.Source})
			if sources := code.versions[f.ScriptName()]; against != "" {
				sources[side] = f.Source
				code.versions[f.ScriptName()] = sources
			}
		}
	}
	return code, nil
}

// replay gives each script of a unit its versions, and passes the unit on.
func (code *verifiedCode) replay(v *verify.Verifier, unit []*monitorlog.Request, keepData bool) error {
	var calls []verify.Call
	for _, r := range unit {
		call := verify.Call{Request: r, Sources: [2]string{r.Script.Source, r.Script.Source}}
		sources, versioned := code.versions[r.Script.Name]
		if versioned {
			call.Sources, code.called[r.Script.Name] = sources, true
		}
		switch name, missing := strings.ToLower(r.Args[0]), slices.Index(sources[:], ""); {
		case r.IsScript() && r.Script.Name == "":
			v.Skip(call, "neither the log nor --dir has the script's text")
		case versioned && missing >= 0:
			v.Skip(call, code.dirs[missing]+" has no script of this name")
		case keepData && strings.HasPrefix(name, "flush"):
			v.Skip(call, "--allow-data never flushes a server")
		case name == "function": // LOAD, which must not replace the versions under test
			source := r.Args[len(r.Args)-1]
			same := func(lib project.File) bool { return lib.Name == project.LibraryName(source) }
			if !slices.ContainsFunc(slices.Concat(code.libraries[:]...), same) {
				r.Args = []string{"FUNCTION", "LOAD", "REPLACE", source}
				calls = append(calls, call)
			}
		default:
			calls = append(calls, call)
		}
	}
	return v.Add(calls...)
}

// uncalled returns the code that has changed and was not run. A library counts as run if it mentions a function that was called.
func (code *verifiedCode) uncalled(report *verify.Report) (names []string) {
	for name, sources := range code.versions {
		if sources[0] != sources[1] && sources[0] != "" && sources[1] != "" && !code.called[name] {
			names = append(names, name)
		}
	}
	for _, lib := range code.libraries[1] {
		changed := slices.ContainsFunc(code.libraries[0], func(old project.File) bool { return old.Name == lib.Name && old.Source != lib.Source })
		if changed && strings.Contains(lib.Source, "register_function") && !slices.ContainsFunc(report.Rows, func(row *verify.Row) bool {
			return row.Function && strings.Contains(lib.Source, strings.TrimPrefix(row.Name, "FCALL "))
		}) {
			names = append(names, lib.Name)
		}
	}
	slices.Sort(names)
	return names
}

// progressLines shows progress where a line cannot be redrawn, as in CI.
func progressLines(w io.Writer) func(step string, done, total int) {
	last := time.Now()
	return func(step string, done, total int) {
		if time.Since(last) >= 10*time.Second {
			last = time.Now()
			fmt.Fprintf(w, "%s: %d/%d\n", step, done, total)
		}
	}
}

// progressReader reports how much of a file has been read.
type progressReader struct {
	file       *os.File
	read, size int
	show       func(step string, done, total int)
}

func newProgressReader(f *os.File, show func(string, int, int)) *progressReader {
	r := &progressReader{file: f, show: show}
	if info, err := f.Stat(); err == nil {
		r.size = int(info.Size())
	}
	return r
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.file.Read(p)
	r.read += n
	r.show("replay, KB", r.read>>10, max(r.read, r.size)>>10)
	return n, err
}

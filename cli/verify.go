package cli

// This file has `evald verify`: its flags and its servers. Package verify compares.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/resp"
	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/bench/ownkeys"
	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cli/verify"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/project"
)

const verifyHelp = `Replays a recording twice, and compares every reply, message, key, value and TTL:

  evald verify --recording traffic --addr 127.0.0.1:7001                  a test server against this evald
  evald verify --recording traffic --addr 127.0.0.1:7001,127.0.0.1:7002   two test servers
  evald verify --recording traffic --dir lua                              the recorded scripts against edited ones
  evald verify --recording traffic --dir lua --against old/lua            two versions of the scripts
  evald verify --recording traffic --addr 127.0.0.1:7001 --dir port       a C module on a test Redis against its port

The servers must be empty, and the replay's keys are deleted afterwards.
Exit status: 0 no difference, 1 failed or incomplete run, 2 differences.`

func (a *App) verifyCommand() *cli.Command {
	return &cli.Command{
		Name:        "verify",
		Usage:       "check that two servers, or two versions of scripts, give the same results",
		Description: verifyHelp,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "monitor", Aliases: []string{"recording"},
				Usage: "replay `PATH`: a directory from evald record, or the saved output of redis-cli MONITOR"},
			&cli.StringFlag{Name: "addr", Usage: "one test server, or two separated by a comma: " + addressForms},
			&cli.StringFlag{Name: "dir", Usage: "on the second side, run the scripts and libraries in `DIR` in place of the recorded ones"},
			&cli.StringFlag{Name: "against", Usage: "on the first side, run the older scripts and libraries in `DIR`"},
			&cli.StringFlag{Name: "rdb", Usage: "import `FILE` into both sides first, in place of a recording's snapshot"},
			&cli.BoolFlag{Name: "allow-untested", Usage: "only warn if changed code never runs, or the replay misses what the log shows"},
			&cli.BoolFlag{Name: "allow-data", Usage: "accept servers that have keys, which the replay changes; never flush them"},
			&cli.BoolFlag{Name: "flush", Usage: "flush the servers afterwards and where the log does, including other clients' keys"},
			&cli.BoolFlag{Name: "json", Usage: "print the report as JSON"},
		}, accessFlags()...),
		Action: a.runVerify,
	}
}

func (a *App) runVerify(c *cli.Context) error {
	info, err := os.Stat(c.String("monitor"))
	switch {
	case c.String("monitor") == "":
		return errors.New("verify: needs --recording DIR or --monitor FILE")
	case c.Args().Present():
		return noArgs(c)
	case c.String("addr")+c.String("dir")+c.String("against") == "" && err == nil && !info.IsDir():
		return errors.New("verify: needs --addr to compare servers, or --dir to compare versions")
	case c.Bool("flush") && c.Bool("allow-data"):
		return errors.New("verify: --flush and --allow-data are mutually exclusive")
	}
	report, err := a.verifyLog(c)
	if c.Context.Err() != nil {
		return errInterrupted
	} else if err != nil {
		return fmt.Errorf("verify: %w", err)
	}
	if report.AllowUntested = c.Bool("allow-untested"); c.Bool("json") {
		err = json.NewEncoder(a.data).Encode(report)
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
	r, err := a.openRecording(c)
	if err != nil {
		return nil, err
	}
	defer r.file.Close()
	output, erase := a.progressOutput()
	defer erase()
	sides := &verifySides{Options: verify.Options{Progress: output.Progress, KeepData: c.Bool("allow-data")}}
	defer func() { err = errors.Join(err, sides.close(c.Context, a)) }()
	if err := a.prepareSides(c, sides, r, output); err != nil {
		return nil, err
	}
	v, err := a.startVerifier(c.Context, sides, r, output)
	if err != nil {
		return nil, err
	}
	defer func() { err = cmp.Or(err, v.Close()) }()
	log := r.stream(output.Progress)
	if err := r.Load(v); err != nil {
		return nil, err
	} else if err := r.Replay(v, log, c.Context.Err); err != nil {
		return nil, err
	}
	report, err := v.Finish()
	if err == nil {
		report.NotReplayed = log.Skipped
	}
	return report, err
}

// prepareSides connects to both servers, and imports --rdb.
func (a *App) prepareSides(c *cli.Context, s *verifySides, r *recording, output transfer.Output) (err error) {
	if c.String("addr") != "" {
		if s.endpoints, err = a.servers(c, strings.Split(c.String("addr"), ",")...); err != nil {
			return fmt.Errorf("--addr: %w", err)
		}
	}
	if len(s.endpoints) > 2 || slices.ContainsFunc(s.endpoints, func(e endpoint) bool { return e.db > 0 }) {
		return errors.New("--addr takes one or two servers, without a database: the log names the databases")
	}
	if !c.Bool("flush") {
		if err := s.track(c.Context, a, r); err != nil {
			return err
		}
	}
	if err := s.open(c.Context, a, time.UnixMicro(r.Start)); err != nil {
		return err
	}
	if err := s.check(s.KeepData); err != nil {
		return err
	}
	var loaded [2][]string
	for side, e := range s.endpoints {
		loaded[side] = remote.LoadedSources(func(args ...string) (resp.Value, error) { return e.do(c.Context, args...) })
	}
	if s.Commands = r.commands; a.InspectModules != nil {
		if err := r.PrepareModules(&s.Options, loaded, a.InspectModules); err != nil {
			return err
		}
	}
	if !c.IsSet("rdb") {
		return nil
	}
	output.Out, r.snapshot = output.Err, ""
	for _, e := range s.endpoints {
		o := transfer.Import{Output: output, Format: a.RDB, To: e.transferServer(), DB: allDatabases, Replace: true, Adjust: s.sawKey}
		if s.VirtualTime {
			o.Now = r.Start / 1000
		}
		if err := o.File(c.Context, c.String("rdb"), nil); err != nil {
			return fmt.Errorf("--rdb: %w", err)
		}
	}
	return nil
}

// startVerifier loads the snapshot of r, which may be nil, and then starts MONITOR.
func (a *App) startVerifier(ctx context.Context, s *verifySides, r *recording, output transfer.Output) (*verify.Verifier, error) {
	now := time.Now()
	for side, e := range s.endpoints {
		if r != nil && r.snapshot != "" {
			if s.VirtualTime {
				now = time.UnixMicro(r.Start)
			}
			s.Delay = now.UnixMicro() - r.Start
			o := transfer.Import{Output: output, To: e.transferServer(), Adjust: s.sawKey}
			note, err := a.loadSnapshot(ctx, r, s.Servers[side].Name, o, now, false)
			if err != nil {
				return nil, err
			}
			if note != "" && side == 0 {
				r.Notes = append(r.Notes, note)
			}
		}
		conn, err := s.dial(ctx, e)
		if err == nil {
			err = s.Servers[side].Monitor(conn)
		}
		if err != nil {
			return nil, err
		}
	}
	return verify.New(s.Options)
}

// verifySides are the two servers of a comparison.
type verifySides struct {
	verify.Options
	endpoints []endpoint
	closers   []func()
	flush     bool // both were empty
}

func (s *verifySides) sawKey(e *transfer.RDBEntry) error {
	s.Saw(monitorlog.Key{DB: e.DB, Name: string(e.Key)}, len(e.Payload))
	return nil
}

// track makes the replay spare the keys of other clients on the servers of --addr. It must precede open.
func (s *verifySides) track(ctx context.Context, a *App, r *recording) error {
	var libraries []project.File
	for _, lib := range r.benchLibraries(1, nil) {
		libraries = append(libraries, project.File{Name: lib.Name})
	}
	for side := range s.endpoints {
		e := &s.endpoints[side]
		info, err := e.do(ctx, "INFO") // a production server that was named by mistake must not be scanned and monitored
		if err := cmp.Or(err, checkReplayTarget(e.addr, reply.ParseInfo(info.String()), s.KeepData)); err != nil {
			return err
		}
		if err := a.trackKeys(ctx, e, ownkeys.All, libraries); err != nil {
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
	// An idle event loop keeps its scheduler slot for up to 10 ms. Without spare ones, every exchange on 2 cores would wait for that.
	runtime.GOMAXPROCS(max(4, runtime.GOMAXPROCS(0)))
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
		conn, err := s.dial(ctx, s.endpoints[side])
		if err != nil {
			return err
		}
		s.Servers[side] = verify.NewServer(name, conn)
	}
	return nil
}

// dial returns a connection that lasts until close, or until ctx ends.
func (s *verifySides) dial(ctx context.Context, e endpoint) (net.Conn, error) {
	conn, err := e.open(ctx)
	if err == nil {
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		s.closers = append(s.closers, func() { stop(); conn.Close() })
	}
	return conn, err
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

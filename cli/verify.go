package cli

// This file has `evald verify`: its flags and its servers. Package verify compares.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/resp"
	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cli/verify"
	"github.com/evald/evald/cluster/remote"
)

const verifyHelp = `Replays a recording twice, and compares every reply, message, key, value, TTL and timer:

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
	sides := &verifySides{Options: verify.Options{Progress: output.Progress, KeepData: c.Bool("allow-data"), RunWaiting: true}}
	defer func() { err = errors.Join(err, sides.close(c.Context, a)) }()
	var v *verify.Verifier
	defer func() {
		if err == nil {
			return
		}
		if name := sides.crashed(c.Context); name != "" {
			erase()
			if v != nil && !c.Bool("json") {
				v.WriteDifferences(a.Out)
			}
			err = fmt.Errorf("%s has crashed or was stopped %s. Its log may say why (%w)", name, v.Place(), err)
		}
	}()
	if err := a.prepareSides(c, sides, r, output); err != nil {
		return nil, err
	}
	if v, err = a.startVerifier(c.Context, sides, r, output); err != nil {
		return nil, err
	}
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
		if err := s.HoldJobs(side); err != nil {
			return err
		}
		loaded[side] = remote.LoadedSources(func(args ...string) (resp.Value, error) { return e.do(c.Context, args...) })
	}
	if s.Commands = r.commands; a.InspectModules != nil {
		if err := r.PrepareModules(&s.Options, loaded, a.InspectModules); err != nil {
			return err
		}
	}
	for side := range s.Servers {
		if !s.VirtualTime && r.NeedsCoverage() && !s.Servers[side].MeasuresCoverage() {
			if err := s.startTwin(c.Context, a, side, loaded[side]); err != nil {
				return err
			}
		}
	}
	if !c.IsSet("rdb") {
		return nil
	}
	output.Out, r.snapshot = output.Err, ""
	for side := range s.Servers {
		err := s.load(side, output, func(o transfer.Import) error {
			if o.Format, o.DB, o.Replace = a.RDB, allDatabases, true; s.VirtualTime {
				o.Now = r.Start / 1000
			}
			return o.File(c.Context, c.String("rdb"), nil)
		})
		if err != nil {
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
			var note string
			err := s.load(side, output, func(o transfer.Import) (err error) {
				note, err = a.loadSnapshot(ctx, r, s.Servers[side].Name, o, now, false)
				return err
			})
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

package cli

// This file has `evald bench --monitor`, which takes the workload from a recording or a saved MONITOR log.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cli/verify"
	"github.com/evald/evald/scripting/project"
)

// benchMonitor sets the requests of o, and of old if two directories are compared. One connection keeps the order of the log.
func (a *App) benchMonitor(c *cli.Context, o, old *bench.Options) error {
	r, err := a.openRecording(c)
	if err != nil {
		return err
	}
	defer r.file.Close()
	if unknown := r.Unknown(); len(unknown) > 0 {
		fmt.Fprintf(a.Err, "warning: neither the log nor --dir has the text of %s, such as %s\n", number(len(unknown), "script"),
			strings.Join(unknown[:min(3, len(unknown))], ", "))
	}
	load := &monitorlog.Workload{Log: r.stream(noProgress)}
	report, err := a.collectRequests(c, r, load, [2]*bench.Options{old, o})
	if c.Context.Err() != nil {
		return errInterrupted
	} else if err != nil {
		return err
	}
	fmt.Fprintf(a.Err, "%s: %s\n", c.String("monitor"), load.Summary())
	if n := load.Unknown(); n > 0 && !c.Bool("allow-skipped") {
		return fmt.Errorf("%s would be skipped: put the scripts in --dir, or use --allow-skipped", number(n, "script call"))
	}
	if len(r.Databases) > 1 {
		r.Notes = append(r.Notes, fmt.Sprintf("the log uses %d databases, and all its commands are sent to one", len(r.Databases)))
	}
	for _, note := range r.Notes {
		fmt.Fprintln(a.Err, "warning:", note)
	}
	if old != nil {
		if err := a.acceptResults(c, report); err != nil {
			return err
		}
	}
	o.FreshRounds, o.Clients = !o.Keep, max(1, o.Clients)
	if o.Requests == 0 && o.Duration == 0 {
		o.Requests = load.Len()
	}
	if r.snapshot != "" {
		o.LoadData = a.snapshotLoader(r, o.DialShard)
	}
	if old != nil {
		*old = *o
		old.Libraries = r.benchLibraries(0, o.Libraries)
		err = load.Fill(old, 0)
	}
	o.Libraries = r.benchLibraries(1, o.Libraries)
	return errors.Join(err, load.Fill(o, 1))
}

// collectRequests fills load. Only a replay can tell when a blocking pop was served, and whether two versions give the same results.
// If either matters, it first replays a round as verify does, and returns the report.
func (a *App) collectRequests(c *cli.Context, r *recording, load *monitorlog.Workload, versions [2]*bench.Options) (
	report *verify.Report, err error) {
	if o := versions[1]; versions[0] != nil || r.Pops {
		sides := &verifySides{Options: verify.Options{Progress: noProgress, Waits: load.Waits,
			Sent: func(c verify.Call) { load.Add(c.Request, c.Sources) }}}
		if o.Progress != nil {
			sides.Progress = o.Progress
		}
		report, err = a.compareLocally(c.Context, sides, [2]bench.Options{*o, *o}, r, func(v *verify.Verifier) error {
			return r.Replay(v, load.Log, func() error {
				if o.Requests > 0 && load.Len() >= o.Requests {
					return io.EOF
				}
				return c.Context.Err()
			})
		})
	}
	for err == nil {
		var unit []*monitorlog.Request
		unit, err = load.Log.Next()
		for _, request := range unit {
			if request.WaitsUntil != 0 {
				load.Waits()
			} else {
				load.Add(request, r.Sources(request.Script))
			}
		}
	}
	if err == io.EOF {
		err = nil
	}
	return report, err
}

// benchLibraries returns the libraries of one version. Those of --library replace the others.
func (r *recording) benchLibraries(side int, given []bench.Library) (list []bench.Library) {
	taken := map[string]bool{"": true}
	for _, lib := range given {
		taken[lib.Name] = true
	}
	add := func(source string) {
		if name := project.LibraryName(source); !taken[name] {
			list, taken[name] = append(list, bench.Library{Name: name, Source: source}), true
		}
	}
	for _, lib := range r.Code.Libraries() {
		add(lib.Sources[side])
	}
	for _, source := range r.Contents.Libraries {
		add(source)
	}
	return slices.Concat(given, list)
}

type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// snapshotLoader returns a bench.Options.LoadData.
func (a *App) snapshotLoader(r *recording, dialShard func(context.Context, string, string) (net.Conn, error)) func(
	context.Context, string, dialFunc) error {
	return func(ctx context.Context, addr string, dial dialFunc) error {
		to := transfer.Server{Addr: addr, DB: allDatabases, Dial: func(ctx context.Context, node string) (net.Conn, error) {
			if node != addr {
				return dialShard(ctx, addr, node)
			}
			return dial(ctx, addr)
		}}
		quiet := transfer.Output{Err: io.Discard, Progress: noProgress}
		_, err := a.loadSnapshot(ctx, r, to.Addr, transfer.Import{Output: quiet, To: to, ForReplay: true}, time.Now(), true)
		return err
	}
}

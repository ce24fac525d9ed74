package cli

// This file checks that two versions do the same before `evald bench --against` times them: a broken script is often a fast one.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cli/verify"
)

// compareLocally runs the setup script and then round on two servers in this process. r is nil unless round replays a log.
// The report is nil if a library does not load there: it may need one of --addr.
func (a *App) compareLocally(ctx context.Context, sides *verifySides, versions [2]bench.Options, r *recording,
	round func(*verify.Verifier) error) (*verify.Report, error) {
	start, o := time.Now(), versions[1]
	if r != nil {
		start = time.UnixMicro(r.Start)
	}
	defer sides.close(ctx, a)
	if err := sides.open(ctx, a, start); err != nil {
		return nil, err
	}
	v, err := a.startVerifier(ctx, sides, r, transfer.Output{Err: a.Err, Progress: sides.Progress})
	if err != nil {
		return nil, err
	}
	for i, lib := range o.Libraries {
		for side := 0; side < 2 && err == nil; side++ {
			err = v.LoadLibrary(verify.Versions{Name: lib.Name, Sources: [2]string{versions[0].Libraries[i].Source, lib.Source}}, side)
		}
	}
	if r != nil && err == nil {
		err = r.Load(v)
	}
	if err != nil {
		fmt.Fprintf(a.Err, "warning: the results were not compared: %v\n", err)
		return nil, nil
	}
	if sent := v.Sent; o.Setup != "" {
		if err := o.EnsureDefaults(); err != nil {
			return nil, err
		}
		v.Sent = nil
		setup := &monitorlog.Request{Args: []string{"EVAL", "", "0", strconv.Itoa(o.Keyspace), strconv.Itoa(o.DataSize)},
			Micros: start.UnixMicro(), Script: monitorlog.Script{Name: "setup"}}
		if err := v.Add(verify.Call{Request: setup, Sources: [2]string{o.Setup, o.Setup}}); err != nil {
			return nil, err
		}
		v.Sent = sent
	}
	if err := round(v); err != nil {
		return nil, err
	}
	return v.Finish()
}

// requireSameResults checks one round of generated requests.
func (a *App) requireSameResults(c *cli.Context, versions [2]bench.Options) error {
	o, n := versions[1], 0
	if o.Requests == 0 {
		o.Requests = againstRequests
	}
	if err := o.EnsureDefaults(); err != nil {
		return err
	}
	sides := &verifySides{Options: verify.Options{Progress: noProgress}}
	report, err := a.compareLocally(c.Context, sides, versions, nil, func(v *verify.Verifier) error {
		now := time.Now().UnixMicro()
		return o.EachRequest(func(r bench.Recorded) error {
			n++
			request := &monitorlog.Request{Line: n, Micros: now + int64(n), Args: r.Args,
				Script: monitorlog.Script{Name: o.Calls[r.Call].Name}}
			call := verify.Call{Request: request, Sources: [2]string{versions[0].Calls[r.Call].Script, o.Calls[r.Call].Script}}
			if call.IsScript() && (call.Name() == "eval" || call.Name() == "eval_ro") {
				call.Sources = [2]string{r.Args[1], r.Args[1]}
			}
			return v.Add(call)
		})
	})
	if err != nil {
		return err
	}
	return a.acceptResults(c, report)
}

// acceptResults refuses to time versions that give different results, or a script of which no change runs. report may be nil.
func (a *App) acceptResults(c *cli.Context, report *verify.Report) error {
	if report == nil {
		return nil
	}
	if text := report.Reproduced(); text != "" {
		fmt.Fprintln(a.Err, "reproduced:", text)
	}
	if report.Differs() && !c.Bool("allow-different") {
		report.WriteDifferences(a.Err)
		return exitCode{code: 2, error: errors.New("the versions give different results: use --allow-different to time them anyway")}
	}
	for _, gap := range report.Gaps() {
		fmt.Fprintln(a.Err, "warning: not verified:", gap)
	}
	if i := slices.IndexFunc(report.Untested, func(u verify.Untested) bool { return !u.Partly }); i >= 0 && !c.Bool("allow-untested") {
		return fmt.Errorf("no change of %s runs, so none would be timed: give it data and calls that reach one, or use --allow-untested",
			report.Untested[i].Name)
	}
	return nil
}

package cli

// This file checks that two versions do the same before `evald bench --against` times them: a broken script is often a fast one.

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/internal/tool/monitorlog"
	"github.com/evald/evald/internal/tool/verify"
)

// requireSameResults runs one round of each version on servers in this process.
func (a *App) requireSameResults(ctx context.Context, versions [2]bench.Options) error {
	sides, now := &verifySides{Options: verify.Options{Progress: func(string, int, int) {}}}, time.Now()
	defer sides.close(ctx, a)
	if err := sides.open(ctx, a, now); err != nil {
		return err
	}
	for side, o := range versions {
		for _, lib := range o.Libraries {
			if _, err := sides.Servers[side].Do("FUNCTION", "LOAD", "REPLACE", lib.Source); err != nil {
				fmt.Fprintf(a.Err, "warning: the results were not compared: %v\n", err) // it may need a library of --addr
				return nil
			}
		}
	}
	v, err := verify.New(sides.Options)
	if err != nil {
		return err
	}
	if err := verifyRound(v, versions, now.UnixMicro()); err != nil {
		return err
	}
	report, err := v.Finish()
	if err != nil {
		return err
	}
	if report.Differs() {
		report.WriteDifferences(a.Err)
		return exitCode{code: 2, error: errors.New("the versions give different results: use --allow-different to time them anyway")}
	}
	for _, gap := range report.Gaps() {
		fmt.Fprintln(a.Err, "warning: results were not compared for", gap)
	}
	return nil
}

// verifyRound passes the setup script and the requests of a round to v.
func verifyRound(v *verify.Verifier, versions [2]bench.Options, now int64) error {
	o := versions[1]
	if o.Requests == 0 {
		o.Requests = againstRequests
	}
	if err := o.EnsureDefaults(); err != nil {
		return err
	}
	n := 0
	newCall := func(name string, args ...string) verify.Call {
		return verify.Call{Request: &monitorlog.Request{Line: n, Micros: now + int64(n), Args: args, Script: monitorlog.Script{Name: name}}}
	}
	if o.Setup != "" {
		call := newCall("setup", "EVAL", "", "0", strconv.Itoa(o.Keyspace), strconv.Itoa(o.DataSize))
		call.Sources = [2]string{o.Setup, o.Setup}
		if err := v.Add(call); err != nil {
			return err
		}
	}
	return o.EachRequest(func(r bench.Recorded) error {
		n++
		call := newCall(o.Calls[r.Call].Name, r.Args...)
		for side, version := range versions {
			args := r.Args
			if len(version.Replay) > 0 {
				args = version.Replay[(n-1)%len(version.Replay)].Args
			}
			call.Sources[side] = version.Calls[r.Call].Script
			if call.IsScript() && !strings.Contains(strings.ToLower(args[0]), "sha") {
				call.Sources[side] = args[1]
			}
		}
		return v.Add(call)
	})
}

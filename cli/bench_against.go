package cli

// This file has `evald bench --against`, which tells whether a change has made a script slower.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/bench/benchreport"
)

// The defaults of a comparison. One connection sends the same requests in the same order in both rounds of a pair.
const (
	againstThreshold = "run=10%"
	againstRequests  = 1000
	againstPipeline  = 16
)

// earlierVersion returns the workload with the script or library of --against in place of its own.
func (a *App) earlierVersion(c *cli.Context, o bench.Options) (bench.Options, error) {
	file := c.String("against")
	if len(o.Calls) == 1 && o.Calls[0].Script != "" {
		o.Calls = slices.Clone(o.Calls)
		var err error
		o.Calls[0].Script, err = a.benchScript(file)
		return o, err
	}
	if len(o.Libraries) == 0 {
		return o, errors.New("it needs --script FILE, --library FILE, or --monitor LOG with --dir")
	}
	old, err := a.benchLibrary(file)
	if err != nil {
		return o, err
	}
	i := slices.IndexFunc(o.Libraries, func(lib bench.Library) bool { return lib.Name == old.Name })
	if i < 0 {
		return o, fmt.Errorf("%s is the library %s, which no --library has", file, old.Name)
	}
	o.Libraries = slices.Clone(o.Libraries)
	o.Libraries[i] = old
	return o, nil
}

// benchAgainst compares two versions. Without --addr it uses a server in this process.
func (a *App) benchAgainst(c *cli.Context, old, changed bench.Options) error {
	for _, flag := range []string{"rate", "pace", "duration", "baseline", "save", "html", "hdr", "keep", "warmup"} {
		if c.IsSet(flag) {
			return fmt.Errorf("--against and --%s are mutually exclusive", flag)
		}
	}
	limit, err := benchreport.ParseThreshold(cmp.Or(c.String("threshold"), againstThreshold))
	if err != nil || limit.Metric != "run" || !limit.Relative {
		return errors.New("with --against, --threshold is the allowed increase of the run time, such as " + againstThreshold)
	}
	maxErrors, err := parseMaxErrors(c)
	if err != nil {
		return err
	}
	if !c.IsSet("addr") {
		server, err := a.Local(LocalOptions{Addr: "127.0.0.1:0"})
		if err != nil {
			return err
		}
		defer server.Close()
		changed.Addrs, changed.Dial, changed.DialShard = []string{server.Addr()}, nil, nil
		changed.OwnServer = true
	}
	changed.Clients, changed.Pipeline = cmp.Or(changed.Clients, 1), cmp.Or(changed.Pipeline, againstPipeline)
	changed.CountErrors = maxErrors > 0
	if c.IsSet("rounds") { // otherwise Compare chooses both
		changed.Requests = cmp.Or(changed.Requests, againstRequests)
	}
	before := changed
	before.Calls, before.Replay, before.Libraries = old.Calls, old.Replay, old.Libraries
	if !c.Bool("allow-different") && !c.IsSet("monitor") { // benchMonitor has compared those
		err = a.requireSameResults(c, [2]bench.Options{before, changed})
	}
	var result *bench.Comparison
	if err == nil {
		result, err = bench.Compare(c.Context, before, changed, limit.Limit/100)
	}
	if c.Context.Err() != nil {
		return errInterrupted
	}
	if result == nil {
		return err
	}
	rounds := &bench.Report{Addrs: []string{"the old version", "the new version"}, Results: result.Results}
	err = errors.Join(err, a.writeComparison(result, limit.Limit/100, c.Bool("json")), benchOutput{maxErrors: maxErrors}.checkErrors(rounds))
	if err == nil && slices.ContainsFunc(result.Changes, func(c bench.Change) bool { return c.Exceeds(limit.Limit / 100) }) {
		return exitCode{code: 2, error: fmt.Errorf("the new version is more than %g%% slower", limit.Limit)}
	}
	return err
}

func (a *App) writeComparison(result *bench.Comparison, limit float64, asJSON bool) error {
	for _, warning := range result.Warnings {
		fmt.Fprintln(a.Err, "warning:", warning)
	}
	for _, c := range result.Changes {
		if c.Unsettled && !c.Exceeds(limit) {
			fmt.Fprintf(a.Err, "warning: %s may be over %.4g%% slower: raise --rounds or --requests, or use an idle machine\n", c.Name, 100*limit)
		}
	}
	if asJSON {
		out := json.NewEncoder(a.data)
		out.SetIndent("", "  ")
		return out.Encode(result)
	}
	fmt.Fprintf(a.Out, "run time per call in %s %s: %d pairs of rounds, %d requests per round\n\n", result.Server.Product,
		result.Server.Version, result.Pairs, result.Requests)
	t := tabwriter.NewWriter(a.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "workload\told us\tnew us\tchange\t%d%% interval\tp99 latency us\tmax latency us\tresult\n", bench.Confidence)
	for _, c := range result.Changes {
		change := fmt.Sprintf("%+.1f%%\t%+.1f%% to %+.1f%%", 100*c.Change, 100*c.Low, 100*c.High)
		if c.TooFew {
			change = "-\t-"
		} else if c.Median {
			change += " (median)"
		}
		fmt.Fprintf(t, "%s\t%.2f\t%.2f\t%s\t%.0f -> %.0f\t%.0f -> %.0f\t%s\n", c.Name, c.Before, c.After, change,
			c.P99[0], c.P99[1], c.Max[0], c.Max[1], c.Verdict(limit))
	}
	return t.Flush()
}

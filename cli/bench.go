package cli

// This file has `evald bench`: its flags, and their translation into bench.Options.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench"
)

const benchHelp = `Measures a Lua script, a function, any command, or built-in workloads:

  evald bench --script limit.lua --keys 'user:%{zipf}' --args '100 60' --rate 5000 --duration 30s
  evald bench --library shop.lua --function reserve --keys 'item:%{uniform:1000}'
  evald bench --command '9 GET k:%{zipf}' --command '1 SET k:%{zipf} %{data}' --html report.html
  evald bench --script new.lua --against old.lua --setup fill.lua 'user=%{zipf}' limit=100
  evald bench --recording traffic --dir lua --addr 127.0.0.1:6379,127.0.0.1:7000

Placeholders: %{uniform:RANGE}, %{zipf:RANGE:EXPONENT}, %{seq:RANGE}, %{data:BYTES}, %{random:BYTES}, %{now:UNIT}, and
%{same:N}, which repeats the request's N-th number. RANGE is COUNT or MIN..MAX. All parameters are optional.
NAME=VALUE words replace --keys and --args if the script or function has a header.

Use --rate to measure latency: without it, clients wait for replies, which hides stalls.
Exit status: 0 success, 1 failed run or error replies, 2 threshold exceeded or different results.

Your own workloads leave their keys on the server (see --teardown). Built-in workloads use keys that
start with "bench:" and delete them afterwards:`

func (a *App) benchCommand() *cli.Command {
	help := benchHelp
	for names := range slices.Chunk(bench.Names(), 6) {
		help += "\n  " + strings.Join(names, " ")
	}
	return &cli.Command{
		Name:        "bench",
		Usage:       "measure the latency and throughput of scripts, functions and commands",
		ArgsUsage:   "[NAME=VALUE...]",
		Description: help,
		Flags:       append(benchFlags(), accessFlags()...),
		Action:      a.bench,
	}
}

func benchFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "addr", Usage: addressForms + ", or several separated by commas", Value: defaultAddr},
		repeatable("script", "Lua `FILE`, or comma-separated built-in workloads, recipes or all (default: three scripts, get, set)"),
		repeatable("function", "call the function `NAME` with FCALL"),
		repeatable("keys", "space-separated key `TEMPLATES` for the Lua file or function"),
		repeatable("args", "space-separated argument `TEMPLATES` for the Lua file or function"),
		repeatable("command", "send `'[WEIGHT] COMMAND ARG...'`; repeat for a mix; EVAL accepts a .lua file name"),
		repeatable("library", "load the function library in `FILE` for the run; repeatable"),
		&cli.StringFlag{Name: "monitor", Aliases: []string{"recording"},
			Usage: "replay `PATH`: a directory from evald record, or the saved output of redis-cli MONITOR (defaults to 1 client)"},
		&cli.StringFlag{Name: "dir", Usage: "with --monitor, run the scripts and libraries in `DIR` in place of the recorded ones"},
		&cli.StringFlag{Name: "against", Usage: "compare the run time with that of the older script, library or directory in `PATH`; " +
			"needs an empty database, and without --addr starts its own server"},
		&cli.BoolFlag{Name: "allow-different", Usage: "with --against, time the versions even if their replies or data differ"},
		&cli.BoolFlag{Name: "allow-skipped", Usage: "with --monitor, leave out the calls of scripts whose text is unknown"},
		&cli.BoolFlag{Name: "allow-untested", Usage: "with --against, time the versions even if no change of a script runs"},
		repeatable("setup", "run the Lua script in `FILE` before each round"),
		repeatable("teardown", "run the Lua script in `FILE` after the run"),
		repeatable("pattern", "comma-separated `NAMES` of bundled functions or libraries, or all "+
			"(defaults to 4 clients, pipeline 64, 20000 requests)"),
		&cli.BoolFlag{Name: "evalsha", Usage: "call the --pattern functions with EVALSHA instead of FCALL"},
		repeatable("rate", "open loop at `RATE` requests/s in total; A,B,C or FROM..TO:STEP runs a sweep"),
		&cli.BoolFlag{Name: "random-arrivals", Usage: "with --rate, space the requests randomly (Poisson) instead of evenly"},
		&cli.Float64Flag{Name: "pace", Usage: "with --monitor, open loop at `FACTOR` times the recorded speed; 1 is as recorded",
			DefaultText: "no pauses"},
		&cli.DurationFlag{Name: "duration", Usage: "`TIME` per round, instead of --requests", DefaultText: "10s with --rate"},
		&cli.IntFlag{Name: "requests", Usage: "requests per workload and round", Value: 100_000},
		&cli.IntFlag{Name: "clients", Usage: "number of connections", Value: 50},
		&cli.IntFlag{Name: "pipeline", Usage: "maximum requests in flight per connection", Value: 1},
		&cli.IntFlag{Name: "rounds", Usage: "rounds per server", DefaultText: "1, or 5 with several servers"},
		&cli.BoolFlag{Name: "warmup", Usage: "run an unmeasured round first"},
		&cli.DurationFlag{Name: "timeout", Usage: "fail if measured requests get no reply for `TIME`", Value: 30 * time.Second},
		&cli.BoolFlag{Name: "keep", Usage: "leave the benchmark's keys and libraries on the server"},
		&cli.BoolFlag{Name: "flush", Usage: "with --monitor or --against, flush a database that was empty at the start between rounds, " +
			"including other clients' keys"},
		&cli.Uint64Flag{Name: "seed", Usage: "seed for random keys and arguments", Value: 1},
		&cli.IntFlag{Name: "keyspace", Usage: "number of distinct keys or members", Value: 100_000},
		&cli.IntFlag{Name: "data-size", Usage: "value size in bytes", Value: 3},
		&cli.BoolFlag{Name: "json", Usage: "print every round and the summary as JSON"},
		&cli.StringFlag{Name: "save", Usage: "write the JSON report to `FILE`, for use as a baseline"},
		&cli.StringFlag{Name: "html", Usage: "write a self-contained HTML report to `FILE`"},
		&cli.StringFlag{Name: "hdr", Usage: "write the latencies to `FILE` in HdrHistogram's percentile format (.hgrm); " +
			"several workloads, rates or servers get a file each"},
		&cli.StringFlag{Name: "baseline", Usage: "compare with the JSON report in `FILE`"},
		repeatable("threshold", "comma-separated `LIMITS`, such as p99=5ms (default with --baseline: "+defaultThresholds+")"),
		&cli.StringFlag{Name: "max-errors", Usage: "tolerate error replies up to `PERCENT` of a round, such as 0.5%"},
	}
}

// flagValues collects every use of a flag. Unlike cli.StringSlice, it does not split values at commas.
type flagValues []string

func (v *flagValues) Set(s string) error { *v = append(*v, s); return nil }
func (v *flagValues) String() string     { return strings.Join(*v, ",") }

func repeatable(name, usage string) cli.Flag {
	return &cli.GenericFlag{Name: name, Usage: usage, Value: new(flagValues)}
}

func repeated(c *cli.Context, name string) []string { return *c.Generic(name).(*flagValues) }

func (a *App) bench(c *cli.Context) error {
	o, err := benchOptions(c)
	if err != nil {
		return err
	}
	server, err := a.benchServers(c, &o)
	if err != nil {
		return fmt.Errorf("--addr: %w", err)
	}
	if c.IsSet("against") && !c.IsSet("addr") {
		server = nil
	}
	if err := a.benchWorkload(c, &o, server); err != nil {
		return err
	}
	o.CountErrors = len(o.Calls) > 0 || c.IsSet("monitor") || c.IsSet("max-errors")
	if isTerminal(a.Err) {
		var bar *progress
		a, bar = a.withProgress()
		o.Progress = bar.show
		defer bar.clear()
	}
	if !c.IsSet("against") {
		return a.benchRun(c, o, server)
	}
	var old bench.Options
	if c.IsSet("monitor") {
		err = a.benchMonitor(c, &o, &old)
	} else if old, err = a.earlierVersion(c, o); err != nil {
		err = fmt.Errorf("--against: %w", err)
	}
	if err != nil {
		return err
	}
	declareErrors(c.Context, server, &old, &o)
	return a.benchAgainst(c, old, o)
}

func (a *App) benchRun(c *cli.Context, o bench.Options, server *endpoint) error {
	if c.IsSet("monitor") {
		if err := a.benchMonitor(c, &o, nil); err != nil {
			return err
		}
	}
	if err := o.EnsureDefaults(); err != nil {
		return err
	}
	declareErrors(c.Context, server, &o)
	output, err := newBenchOutput(c, o)
	if err != nil {
		return err
	}
	report, err := bench.Run(c.Context, o)
	if c.Context.Err() != nil {
		return errInterrupted
	}
	if report == nil {
		return err
	}
	written := output.write(a, report)
	if err != nil { // only the cleanup failed
		return err
	}
	return written
}

// benchServers sets the servers of o, and returns the first.
func (a *App) benchServers(c *cli.Context, o *bench.Options) (*endpoint, error) {
	servers, err := a.servers(c, strings.Split(c.String("addr"), ",")...)
	if err != nil {
		return nil, err
	}
	byAddr := map[string]endpoint{}
	for _, e := range servers {
		if e.user == "" && e.password == "" { // servers that are compared have the same users
			e.user, e.password, e.fromVariable = servers[0].user, servers[0].password, servers[0].fromVariable
		}
		o.Addrs = append(o.Addrs, e.addr)
		byAddr[e.addr] = e
	}
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return byAddr[addr].openDatabase(ctx) }
	o.DialShard = func(ctx context.Context, addr, node string) (net.Conn, error) {
		return byAddr[addr].at(node).openDatabase(ctx)
	}
	return &servers[0], nil
}

func benchOptions(c *cli.Context) (o bench.Options, err error) {
	for _, pair := range [][2]string{{"script", "pattern"}, {"function", "pattern"}, {"command", "pattern"},
		{"script", "command"}, {"function", "command"}, {"requests", "duration"}, {"keep", "teardown"}, {"keep", "flush"},
		{"monitor", "script"}, {"monitor", "function"}, {"monitor", "command"}, {"monitor", "pattern"}, {"pace", "rate"}} {
		if c.IsSet(pair[0]) && c.IsSet(pair[1]) && c.String(pair[1]) != "" {
			return o, fmt.Errorf("--%s and --%s are mutually exclusive", pair[0], pair[1])
		}
	}
	if c.IsSet("dir") && !c.IsSet("monitor") {
		return o, errors.New("--dir requires --monitor")
	}
	if c.IsSet("pace") && (!c.IsSet("monitor") || !(c.Float64("pace") > 0)) {
		return o, errors.New("--pace requires --monitor, and a positive factor")
	}
	if c.Bool("flush") && !c.IsSet("monitor") && !c.IsSet("against") {
		return o, errors.New("--flush requires --monitor or --against")
	}
	if len(repeated(c, "setup")) > 1 || len(repeated(c, "teardown")) > 1 {
		return o, errors.New("--setup and --teardown take one file each")
	}
	o = bench.Options{Warmup: c.Bool("warmup"), Keep: c.Bool("keep"), Seed: c.Uint64("seed"), EvalSHA: c.Bool("evalsha"),
		Duration: c.Duration("duration"), Timeout: c.Duration("timeout"), Flush: c.Bool("flush"), Pace: c.Float64("pace")}
	// In Options, 0 selects the default. On the command line it is an error.
	for name, value := range map[string]*int{"clients": &o.Clients, "pipeline": &o.Pipeline, "requests": &o.Requests,
		"rounds": &o.Rounds, "keyspace": &o.Keyspace, "data-size": &o.DataSize} {
		if !c.IsSet(name) {
			continue
		}
		*value = c.Int(name)
		if *value < 1 {
			return o, fmt.Errorf("--%s is %d, want at least 1", name, *value)
		}
	}
	for _, name := range []string{"duration", "timeout"} {
		if c.IsSet(name) && c.Duration(name) <= 0 {
			return o, fmt.Errorf("--%s must be positive", name)
		}
	}
	if c.IsSet("rate") {
		if o.Rates, err = parseRates(c.String("rate")); err != nil {
			return o, err
		}
	}
	o.RandomArrivals = c.Bool("random-arrivals")
	return o, nil
}

// parseRates parses a comma-separated list of RATE and FROM..TO:STEP.
func parseRates(s string) (rates []int, err error) {
	number := func(s string) int { // 0 if invalid; a leading zero betrays a thousands separator
		n, err := strconv.ParseInt(strings.TrimSpace(s), 10, 32)
		if err != nil || s[0] == '0' {
			return 0
		}
		return int(n)
	}
	for item := range strings.SplitSeq(s, ",") {
		first, rest, sweep := strings.Cut(item, "..")
		from, to, step := number(first), number(first), 1
		if sweep {
			last, by, _ := strings.Cut(rest, ":")
			to, step = number(last), number(by)
		}
		if from < 1 || to < from || step < 1 || (to-from)/step >= 100 {
			return nil, fmt.Errorf("--rate %q: want positive integers, as RATE, A,B,C or FROM..TO:STEP (up to 100 steps)", s)
		}
		for rate := from; rate <= to; rate += step {
			rates = append(rates, rate)
		}
	}
	return rates, nil
}

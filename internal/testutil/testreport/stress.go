package main

// make stress: repeats tests uncached and in random order under CPU load, to find those that fail by chance.

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

type stressOptions struct {
	rounds, count, load int
	seed                int64
	tier, run           string
	packages            []string
}

func parseStress(args []string) (o stressOptions, err error) {
	flags := flag.NewFlagSet("stress", flag.ContinueOnError)
	flags.IntVar(&o.rounds, "rounds", 5, "runs of go test, each with its own order of tests")
	flags.IntVar(&o.count, "count", 1, "runs of each test in a round")
	flags.IntVar(&o.load, "load", 2*runtime.NumCPU(), "busy threads")
	flags.Int64Var(&o.seed, "seed", 0, "the seed of the first round's order; 0 chooses a new one")
	flags.StringVar(&o.tier, "tier", "", "quick or all; default: quick, unless packages or tests are named")
	flags.StringVar(&o.run, "run", "", "run only the tests that match this `regexp`")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	o.packages = flags.Args()
	if o.tier == "" && o.run == "" && len(o.packages) == 0 {
		o.tier = "quick"
	} else if o.tier == "" {
		o.tier = "all"
	}
	if o.seed == 0 {
		o.seed = 1 + rand.Int64N(1e9)
	}
	if o.rounds < 1 || o.count < 1 || o.load < 0 || o.tier != "quick" && o.tier != "all" {
		return o, errors.New("ROUNDS and COUNT must be at least 1, LOAD at least 0, and TIER quick or all")
	}
	return o, nil
}

// selection returns the arguments of go test that choose the tests.
func (o stressOptions) selection() ([]string, error) {
	args, packages := []string{"-run=" + o.run}, []string{"./..."}
	if o.tier == "quick" {
		runs, err := planTier(false)
		if err != nil {
			return nil, err
		}
		skipFlag, quickPackages := runs[0][:2], runs[0][2:]
		args, packages = append(args, skipFlag...), quickPackages
	}
	if len(o.packages) > 0 {
		packages = o.packages
	}
	return append(args, packages...), nil
}

// repeat returns the command that runs a package's tests in the order of the current round.
func (o stressOptions) repeat(f failure) string {
	command := fmt.Sprintf("make stress PKG=%s TIER=%s SEED=%d ROUNDS=1 COUNT=%d LOAD=%d", f.pkg, o.tier, o.seed, o.count, o.load)
	if o.run != "" {
		command += " RUN='" + strings.ReplaceAll(o.run, "'", `'\''`) + "'"
	}
	return command
}

// stress runs every round, also after a failure, because rare failures are worth collecting.
func stress(w io.Writer, args []string) error {
	o, err := parseStress(args)
	if err != nil {
		return err
	}
	selection, err := o.selection()
	if err != nil {
		return err
	}
	defer startLoad(o.load)()
	r := newReport(io.Discard)
	for round := range o.rounds {
		fmt.Fprintf(w, "round %d of %d, seed %d: ", round+1, o.rounds, o.seed)
		began, known := time.Now(), len(r.failures)
		r.repeat = o.repeat
		flags := []string{"-vet=off", "-timeout=2h", fmt.Sprint("-count=", o.count), fmt.Sprint("-shuffle=", o.seed)}
		if err := goTest(r, slices.Concat(flags, selection)); err != nil {
			return err
		}
		fmt.Fprintf(w, "%d packages failed in %v\n", len(r.failures)-known, time.Since(began).Round(time.Second))
		for _, f := range r.failures[known:] {
			fmt.Fprintln(w, f)
		}
		o.seed++
	}
	return r.finish(w, false)
}

// startLoad keeps n threads busy. They belong to this process, so they cannot outlive it.
func startLoad(n int) (stop func()) {
	var stopped atomic.Bool
	before := runtime.GOMAXPROCS(n + 1)
	for range n {
		go func() {
			for !stopped.Load() {
			}
		}()
	}
	return func() {
		stopped.Store(true)
		runtime.GOMAXPROCS(before)
	}
}

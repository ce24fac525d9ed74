package main

// make stress: repeats tests uncached and in random order under CPU load, to find those that fail by chance.

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

type stressOptions struct {
	rounds, count, load int
	seed                int64
	tier, run, paused   string
	pause               time.Duration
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
	flags.DurationVar(&o.pause, "pause", 0, "the length of pauses at random moments, such as 700ms")
	flags.StringVar(&o.paused, "paused", "server", "what a pause stops: one server, or all processes of the tests")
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
	switch {
	case o.paused != "server" && o.paused != "all":
		return o, fmt.Errorf("PAUSED is %q, want server or all", o.paused)
	case o.pause < 0, o.pause == 0 && o.paused == "all":
		return o, errors.New("pauses need a positive length, such as PAUSE=700ms")
	case o.pause > 0 && runtime.GOOS != "linux":
		return o, errors.New("PAUSE needs Linux")
	}
	return o, nil
}

// selections returns the arguments that choose the tests, for each run of go test in a round.
func (o stressOptions) selections() ([][]string, error) {
	patterns := o.packages
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	if o.tier == "all" {
		return [][]string{patterns}, nil
	}
	all, err := findTests(".")
	if err != nil {
		return nil, err
	}
	list := exec.Command("go", append([]string{"list", "-find"}, patterns...)...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	named := strings.Fields(string(out))
	all = slices.DeleteFunc(all, func(p *testPackage) bool { return !slices.Contains(named, path.Join(modulePrefix, p.dir)) })
	return planQuick(all), nil
}

// repeat returns the command that runs a package's tests in the order of the current round.
func (o stressOptions) repeat(f failure) string {
	command := fmt.Sprintf("make stress PKG=%s TIER=%s SEED=%d ROUNDS=1 COUNT=%d LOAD=%d", f.pkg, o.tier, o.seed, o.count, o.load)
	if o.pause > 0 {
		command += fmt.Sprintf(" PAUSE=%v PAUSED=%s", o.pause, o.paused)
	}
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
	selections, err := o.selections()
	if err != nil {
		return err
	}
	defer startLoad(o.load)()
	r, allPauses := newReport(io.Discard), 0
	for round := range o.rounds {
		fmt.Fprintf(w, "round %d of %d, seed %d: ", round+1, o.rounds, o.seed)
		began, known := time.Now(), len(r.failures)
		r.repeat = o.repeat
		flags := []string{"-vet=off", "-timeout=2h", "-run=" + o.run, fmt.Sprint("-count=", o.count), fmt.Sprint("-shuffle=", o.seed)}
		pauses, err := o.withPauses(func() error { return goTest(r, flags, selections) })
		if err != nil {
			return err
		}
		allPauses += pauses
		fmt.Fprintf(w, "%d packages failed in %v, with %d pauses\n", len(r.failures)-known, time.Since(began).Round(time.Second), pauses)
		for _, f := range r.failures[known:] {
			fmt.Fprintln(w, f)
		}
		o.seed++
	}
	if err := r.finish(w, false); err != nil || o.pause == 0 || allPauses > 0 {
		return err
	}
	return errNothingPaused
}

// withPauses runs a round, and returns the number of its pauses. An interrupt leaves no process stopped.
func (o stressOptions) withPauses(round func() error) (int, error) {
	if o.pause == 0 {
		return 0, round()
	}
	interrupted, release := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer release()
	ctx, end := context.WithCancel(interrupted)
	result := make(chan error, 1)
	go func() {
		defer end()
		result <- round()
	}()
	pauses := pauseAtRandom(ctx, o.pause, o.paused == "all", o.seed)
	if interrupted.Err() != nil {
		return pauses, context.Cause(interrupted)
	}
	return pauses, <-result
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

// Testreport runs the module's tests from its root, and summarizes the results:
//
//	testreport quick [flags of go test]
//	testreport slow [flags of go test] [./package...]    one package at a time
//	testreport slow-packages                             lists the directories that have slow tests
//	testreport stress [options] [packages]
//	testreport make TARGET                               for a target that runs go test and takes JSON, PKG and RUN
//
// The markers of tests/testutil/testtier say which tests are slow.
//
// It prints a line per package, then the output of what failed, and one line of counts. The log of each failed package is kept
// in .failures. With CI=true, a test that was skipped for a missing dependency fails the run.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/evald/evald/tests/testutil/proctest"
)

func main() {
	if err := run(os.Stdout, os.Args[1:]); err != nil {
		if !errors.Is(err, errTestsFailed) {
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(1)
	}
}

func run(w io.Writer, args []string) error {
	switch {
	case len(args) == 0:
	case args[0] == "quick", args[0] == "slow":
		return runTier(w, args[0] == "slow", args[1:])
	case args[0] == "slow-packages":
		return listSlowPackages(w)
	case args[0] == "stress":
		return stress(w, args[1:])
	case args[0] == "make" && len(args) == 2:
		return runTarget(w, args[1])
	}
	return errors.New("usage: see go doc ./tests/testutil/testreport")
}

func listSlowPackages(w io.Writer) error {
	all, err := findTests(".")
	if err != nil {
		return err
	}
	for _, args := range slices.CompactFunc(planSlow(all), func(a, b []string) bool { return packageOf(a) == packageOf(b) }) {
		fmt.Fprintln(w, strings.TrimPrefix(packageOf(args), "./"))
	}
	return nil
}

// runTarget summarizes the tests of a make target. They may skip, because the target chooses their flags, such as -short.
func runTarget(w io.Writer, target string) error {
	r := newReport(w)
	r.repeat = func(f failure) string { return fmt.Sprintf("make %s PKG=%s RUN=%s", target, f.pkg, f.pattern()) }
	if err := collect(r, exec.Command("make", "-s", target, "JSON=yes")); err != nil {
		return err
	}
	clear(r.missing)
	return r.finish(w, false)
}

func runTier(w io.Writer, slow bool, args []string) error {
	all, err := findTests(".")
	if err != nil {
		return err
	}
	selections := planQuick(all)
	if slow {
		selections = planSlow(all)
	}
	if i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "./") }); slow && i >= 0 {
		if selections, err = onlyPackages(selections, args[i:]); err != nil {
			return err
		}
		args = args[:i]
	}
	server, err := proctest.Executable()
	if err != nil {
		return err
	}
	if err := os.Setenv(proctest.BuiltVariable, server); err != nil {
		return err
	}
	r := newReport(w)
	if err := goTest(r, args, selections); err != nil {
		return err
	}
	return r.finish(w, os.Getenv("CI") == "true")
}

// goTest runs go test once for each selection of tests.
func goTest(r *report, flags []string, selections [][]string) error {
	for _, selection := range selections {
		if err := collect(r, exec.Command("go", slices.Concat([]string{"test", "-json"}, flags, selection)...)); err != nil {
			return err
		}
	}
	return nil
}

// collect adds a command's test events to the report. It returns an error only for a failure that the report does not have.
func collect(r *report, cmd *exec.Cmd) error {
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	known := len(r.failures)
	readErr := r.read(events)
	events.Close() // a report that ends early must not block the tests
	if err := cmd.Wait(); err != nil && len(r.failures) == known {
		return errors.Join(readErr, fmt.Errorf("%s: %w", cmd.Args[0], err))
	}
	return readErr
}

// Testreport runs the module's tests from its root, and summarizes the results:
//
//	testreport quick|slow [flags of go test]
//	testreport stress [options] [packages]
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

	"github.com/evald/evald/internal/testutil/proctest"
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
	if len(args) > 0 && args[0] == "stress" {
		return stress(w, args[1:])
	}
	if len(args) == 0 || args[0] != "quick" && args[0] != "slow" {
		return errors.New("usage: testreport quick|slow [flags of go test], or testreport stress [options] [packages]")
	}
	selections, err := planTier(args[0] == "slow")
	if err != nil {
		return err
	}
	server, err := proctest.Executable()
	if err != nil {
		return err
	}
	if err := os.Setenv(proctest.BuiltVariable, server); err != nil {
		return err
	}
	r := newReport(w)
	for _, selection := range selections {
		if err := goTest(r, slices.Concat(args[1:], selection)); err != nil {
			return err
		}
	}
	return r.finish(w, os.Getenv("CI") == "true")
}

// goTest runs go test and adds its results to the report. It returns an error only for a failure that the report does not have.
func goTest(r *report, args []string) error {
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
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
		return errors.Join(readErr, fmt.Errorf("go test: %w", err))
	}
	return readErr
}

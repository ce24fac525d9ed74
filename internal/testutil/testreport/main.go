// Testreport runs the quick or the slow tests of the module, from its root: testreport quick|slow [flags of go test]. It prints a
// line per package and the output of what failed, and ends with what was skipped and why. With CI=true, a test that was skipped
// for a missing dependency fails the run.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 0 || args[0] != "quick" && args[0] != "slow" {
		return errors.New("usage: testreport quick|slow [flags of go test]")
	}
	all, err := findTests(".")
	if err != nil {
		return err
	}
	list, err := os.ReadFile(slowList)
	if err != nil {
		return err
	}
	runs, err := plan(all, string(list), args[0] == "slow")
	if err != nil {
		return err
	}
	events, sink := io.Pipe()
	failures := make(chan error, 1)
	go func() {
		var failed error
		for _, selection := range runs {
			cmd := exec.Command("go", slices.Concat([]string{"test", "-json"}, args[1:], selection)...)
			cmd.Stdout, cmd.Stderr = sink, os.Stderr
			failed = errors.Join(failed, cmd.Run())
		}
		failures <- failed
		sink.Close()
	}()
	err = report(os.Stdout, events, os.Getenv("CI") == "true")
	events.Close() // a report that ends early must not block the tests
	return errors.Join(err, <-failures)
}

var (
	// expected matches the reasons for a skip that are no missing dependency: they name the command that runs the test, or
	// say that the test does not apply.
	expected = regexp.MustCompile(`(: |see |by )make [a-z-]+|-args -|^not applicable: `)
	logLine  = regexp.MustCompile(`(?m)^ +\w+\.go:\d+: (.*)$`)
)

// skipReason returns the first line of a test's last log message.
func skipReason(output string) string {
	all := logLine.FindAllStringSubmatch(output, -1)
	if len(all) == 0 {
		return "no reason given"
	}
	if _, script, ok := strings.Cut(output, "] skip '"); ok { // testscript logs the script after the reason
		reason, _, _ := strings.Cut(script, "'")
		return reason
	}
	return all[len(all)-1][1]
}

// report reads the output of go test -json.
func report(w io.Writer, events io.Reader, strict bool) error {
	type test struct{ pkg, name string }
	output := map[test][]string{}    // of what is running
	skipped := map[string][]string{} // by reason
	count := map[string]int{}        // by result
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 1<<30)
	for lines.Scan() {
		var e struct{ Action, Package, Test, Output string }
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(w, lines.Text())
			continue
		}
		t := test{e.Package, e.Test}
		switch e.Action {
		case "build-output":
			fmt.Fprint(w, e.Output)
		case "output":
			if !strings.HasPrefix(e.Output, "=== ") && e.Output != "PASS\n" {
				output[t] = append(output[t], e.Output)
			}
		case "pass", "fail", "skip":
			text := strings.Join(output[t], "")
			delete(output, t)
			if e.Action == "fail" || e.Action == "pass" && e.Test == "" {
				fmt.Fprint(w, text)
			}
			if e.Test == "" {
				continue
			}
			count[e.Action]++
			if e.Action == "skip" {
				reason := skipReason(text)
				skipped[reason] = append(skipped[reason], strings.TrimPrefix(e.Package, "github.com/evald/evald/")+"."+e.Test)
			}
		}
	}
	for _, text := range output { // tests that a crash or a timeout cut short
		fmt.Fprint(w, strings.Join(text, ""))
	}
	listSkips(w, "Skipped, on demand or not applicable:", skipped, true)
	missing := listSkips(w, "Skipped, because this machine lacks something:", skipped, false)
	fmt.Fprintf(w, "\n%d passed, %d failed, %d skipped\n", count["pass"], count["fail"], count["skip"])
	if strict && missing > 0 {
		return fmt.Errorf("%d tests lack a dependency, which CI does not allow", missing)
	}
	return lines.Err()
}

// listSkips prints the expected skips or the others, and returns their number.
func listSkips(w io.Writer, title string, skipped map[string][]string, isExpected bool) (n int) {
	for _, reason := range slices.Sorted(maps.Keys(skipped)) {
		if expected.MatchString(reason) != isExpected {
			continue
		}
		if n == 0 {
			fmt.Fprintf(w, "\n%s\n", title)
		}
		tests, more := skipped[reason], ""
		if len(tests) > 1 {
			more = fmt.Sprintf(" and %d more", len(tests)-1)
		}
		fmt.Fprintf(w, "  %s (%s%s)\n", reason, tests[0], more)
		n += len(tests)
	}
	return n
}

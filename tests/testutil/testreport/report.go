package main

// The results of go test -json, and their summary.

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	modulePrefix = "github.com/evald/evald/"
	failureDir   = ".failures"
	longTest     = 5 // seconds from which a test is listed below its package
	maxSubtests  = 5 // of one test in the summary: a single bug can fail thousands
)

// errTestsFailed means that the summary has named the failures.
var errTestsFailed = errors.New("tests failed")

var (
	// expected matches the reasons for a skip that are no missing dependency: they name the command that runs the test, or
	// say that the test does not apply.
	expected = regexp.MustCompile(`(: |see |by )make [a-z-]+|^not applicable: `)
	logLine  = regexp.MustCompile(`(?m)^ +\w+\.go:\d+: (.*)$`)
)

// A report collects the results of one or more runs of go test.
type report struct {
	progress io.Writer            // gets a line when a package ends
	repeat   func(failure) string // returns the command that runs the failed tests again
	count    map[string]int       // tests by result
	missing  map[string][]string  // tests that lack a dependency, by reason
	failures []failure
}

// A failure is one failed run of a package.
type failure struct {
	pkg      string
	tests    []string // empty if the package failed outside its tests
	output   string
	excerpts string // the name and messages of each failed test
	repeat   string
	log      string // the file that has the output, or why there is none
}

// packageRun is the state of a package whose tests are running.
type packageRun struct {
	output map[string][]string // by unfinished test; the package's own output has the empty name
	shown  map[string]int      // excerpts by top-level test
	long   string              // a line for each long test
	failed failure
}

func newReport(progress io.Writer) *report {
	return &report{progress: progress, repeat: failure.goTest, count: map[string]int{}, missing: map[string][]string{}}
}

// read adds the output of one go test -json.
func (r *report) read(events io.Reader) error {
	running, buildOutput := map[string]*packageRun{}, map[string]string{}
	lines := bufio.NewScanner(events)
	lines.Buffer(nil, 1<<30)
	for lines.Scan() {
		var e struct {
			Action, Package, Test, Output, ImportPath, FailedBuild string
			Elapsed                                                float64 // seconds
		}
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(r.progress, lines.Text())
			continue
		}
		if e.Package == "" {
			buildOutput[e.ImportPath] += e.Output
			continue
		}
		p := running[e.Package]
		if p == nil {
			p = &packageRun{output: map[string][]string{}, shown: map[string]int{}}
			p.failed.pkg = strings.Replace(e.Package, modulePrefix, "./", 1)
			running[e.Package] = p
		}
		switch e.Action {
		case "run":
			p.output[e.Test] = nil
		case "output":
			if !strings.HasPrefix(e.Output, "=== ") && e.Output != "PASS\n" {
				p.output[e.Test] = append(p.output[e.Test], e.Output)
			}
		case "pass", "fail", "skip":
			if e.Test != "" {
				r.endTest(p, e.Test, e.Action)
				if e.Elapsed >= longTest && strings.Count(e.Test, "/") <= 1 {
					p.long += fmt.Sprintf("%8.0f s  %s\n", e.Elapsed, e.Test)
				}
				continue
			}
			p.failed.output += buildOutput[e.FailedBuild]
			delete(buildOutput, e.FailedBuild) // many packages can fail for one compiler error
			r.endPackage(p, e.Action)
			delete(running, e.Package)
		}
	}
	for _, p := range running { // go test was killed
		r.endPackage(p, "fail")
	}
	return lines.Err()
}

func (r *report) endTest(p *packageRun, test, result string) {
	text := strings.Join(p.output[test], "")
	delete(p.output, test)
	r.count[result]++
	switch result {
	case "fail":
		p.fail(test, text)
	case "skip":
		reason, name := skipReason(text), p.failed.pkg+"."+test
		if !expected.MatchString(reason) && !slices.Contains(r.missing[reason], name) {
			r.missing[reason] = append(r.missing[reason], name)
		}
	}
}

// fail records a failed test. Subtests end before their parent.
func (p *packageRun) fail(test, output string) {
	p.failed.output += output
	top, _, _ := strings.Cut(test, "/")
	messages := excerpt(output)
	if p.shown[top] == 0 {
		p.failed.tests = append(p.failed.tests, top)
	} else if messages == "" {
		return
	}
	p.shown[top]++
	if p.shown[top] <= maxSubtests {
		p.failed.excerpts += "  " + test + "\n" + messages
	} else if p.shown[top] == maxSubtests+1 {
		p.failed.excerpts += "  " + top + " has more failures in the log\n"
	}
}

func (r *report) endPackage(p *packageRun, result string) {
	own := strings.Join(p.output[""], "")
	delete(p.output, "")
	if result != "fail" {
		fmt.Fprint(r.progress, own, p.long)
		return
	}
	for _, test := range slices.Sorted(maps.Keys(p.output)) { // a crash or a timeout has cut these short
		r.endTest(p, test, "fail")
	}
	f := p.failed
	if len(f.tests) == 0 {
		r.count["fail"]++
		f.excerpts = excerpt(f.output) // the compiler's
	}
	f.output += own
	f.excerpts += excerpt(own)
	f.repeat = r.repeat(f)
	var err error
	if f.log, err = saveLog(f); err != nil {
		f.log = "the log was not saved: " + err.Error()
	}
	r.failures = append(r.failures, f)
	fmt.Fprint(r.progress, f, "\n", p.long)
}

func (f failure) String() string {
	return fmt.Sprintf("FAIL\t%s (%s)", strings.Join(append([]string{f.pkg}, f.tests...), " "), f.log)
}

// pattern returns a value for -run that selects the failed tests, quoted for a shell.
func (f failure) pattern() string {
	if len(f.tests) == 0 {
		return "."
	}
	return "'^(" + strings.Join(f.tests, "|") + ")$'"
}

func (f failure) goTest() string {
	return "go test -count=1 -timeout 0 -run " + f.pattern() + " " + f.pkg
}

// saveLog writes the output of a failure to a new file, and returns its path.
func saveLog(f failure) (string, error) {
	if err := os.MkdirAll(failureDir, 0o755); err != nil {
		return "", err
	}
	name := strings.ReplaceAll(strings.TrimPrefix(f.pkg, "./"), "/", "-")
	file, err := os.CreateTemp(failureDir, time.Now().Format("20060102-150405-")+name+"-*.log")
	if err != nil {
		return "", err
	}
	_, err = file.WriteString(f.output + "To repeat: " + f.repeat + "\n")
	return file.Name(), errors.Join(err, file.Close())
}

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

// finish prints the summary, and returns an error if the run has failed. If strict, a missing dependency is a failure.
// .ci/stages.sh finds the summary by its headings.
func (r *report) finish(w io.Writer, strict bool) error {
	for _, f := range r.failures {
		fmt.Fprint(w, "\n", f.output)
	}
	if len(r.missing) > 0 {
		fmt.Fprintln(w, "\nSkipped, because this machine lacks something:")
	}
	for _, reason := range slices.Sorted(maps.Keys(r.missing)) {
		tests, more := r.missing[reason], ""
		if len(tests) > 1 {
			more = fmt.Sprintf(" and %d more", len(tests)-1)
		}
		fmt.Fprintf(w, "  %s (%s%s)\n", reason, tests[0], more)
	}
	fmt.Fprintln(w)
	if len(r.failures) > 0 {
		fmt.Fprintln(w, "Failed tests:")
	}
	for _, f := range r.failures {
		fmt.Fprintf(w, "%s\n%s  To repeat: %s\n", f, f.excerpts, f.repeat)
	}
	fmt.Fprintf(w, "%d passed, %d failed, %d skipped\n", r.count["pass"], r.count["fail"], r.count["skip"])
	switch {
	case len(r.failures) > 0:
		return errTestsFailed
	case strict && len(r.missing) > 0:
		return errors.New("tests lack a dependency, which CI does not allow")
	case r.count["pass"] == 0:
		return errors.New("no test was run")
	}
	return nil
}

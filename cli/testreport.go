package cli

// This file shows the results of tests: in the terminal, and as JUnit's XML.

import (
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/project/luatest"
)

// report collects the results of one run, and prints them.
type report struct {
	w       io.Writer
	colour  project.Colour
	project *project.Project
	texts   project.Texts // of project, from the first finding on
	single  bool          // there is one file: each of its tests gets a line
	quiet   bool          // only failures get lines
	github  bool          // findings also get annotations
	covered coverage
	spaced  bool // the last line is empty

	results                 []luatest.Result
	passed, failed, skipped int
	group                   []luatest.Result // of the file that is running
}

// slowTest is how long a test takes that is shown with its time.
const slowTest = 100 * time.Millisecond

// refused prints why the server has not taken some libraries.
func (r *report) refused(findings []project.Finding) {
	for _, f := range findings {
		r.annotate("load", f)
		r.place(r.w, f)
		fmt.Fprintln(r.w)
	}
}

func (r *report) print(text string) {
	fmt.Fprintln(r.w, r.colour.Dim("  | ")+strings.ReplaceAll(text, "\n", "\n    "))
}

// withoutTests reports whether a result stands for a file that has no tests.
func withoutTests(t luatest.Result) bool { return t.Line == 0 && t.Name == "" && t.Skipped != "" }

// done prints one result.
func (r *report) done(t luatest.Result) {
	if withoutTests(t) {
		r.endFile()
		r.results, r.spaced = append(r.results, t), false
		r.skipped++
		fmt.Fprintf(r.w, "%s %s  %s\n", r.colour.Yellow("-"), r.path(t.File), t.Skipped)
		return
	}
	if len(r.results) == 0 || r.results[len(r.results)-1].File != t.File {
		r.endFile()
		if r.single {
			fmt.Fprintln(r.w, r.colour.Bold(r.path(t.File)))
		}
	}
	r.results, r.group = append(r.results, t), append(r.group, t)
	switch {
	case t.Failure != nil:
		r.failed++
		r.fail(t)
		return
	case t.Skipped != "":
		r.skipped++
	default:
		r.passed++
	}
	if r.single {
		r.line(t)
	}
}

// line prints a test that has not failed.
func (r *report) line(t luatest.Result) {
	mark, note := r.colour.Green("✓"), ""
	if t.Skipped != "" {
		mark, note = r.colour.Yellow("-"), "  "+r.colour.Dim("skipped: "+t.Skipped)
	} else if t.Took > slowTest {
		note = "  " + r.colour.Yellow(t.Took.Round(time.Millisecond).String())
	}
	fmt.Fprintf(r.w, "  %s %s%s\n", mark, t.Name, note)
	r.spaced = false
}

// fail prints a failure: what is wrong, where, and with which values.
func (r *report) fail(t luatest.Result) {
	name := t.Name
	if name == "" {
		name = "the file failed to load"
	}
	r.annotateFailure(name, t.Failure)
	if !r.single {
		name = t.File + ": " + name
	}
	fmt.Fprintf(r.w, "  %s %s\n", r.colour.Red("✗"), r.colour.Bold(name))
	indent := &indented{w: r.w}
	f := t.Failure.Finding
	if t.Failure.Wanted != "" {
		f.Text = "" // the values follow
	}
	r.place(indent, f)
	if t.Failure.Wanted != "" {
		fmt.Fprintf(indent, "        got    %s\n        wanted %s\n", r.colour.Red(t.Failure.Got), r.colour.Green(t.Failure.Wanted))
	}
	for _, caller := range t.Failure.Callers() {
		r.place(indent, caller)
	}
	if t.Failure.Cause != nil {
		r.place(indent, *t.Failure.Cause)
	}
	fmt.Fprintln(r.w)
	r.spaced = true
}

func (r *report) annotateFailure(test string, failure *luatest.Failure) {
	f := failure.Finding
	if failure.Wanted != "" {
		f.Text = "got " + failure.Got + "\nwanted " + failure.Wanted
	}
	r.annotate(test, f)
	if failure.Cause != nil {
		r.annotate(test, *failure.Cause)
	}
}

func (r *report) annotate(title string, f project.Finding) {
	if r.github {
		f.File = r.path(f.File)
		annotate(r.w, title, f)
	}
}

func (r *report) place(w io.Writer, f project.Finding) {
	if r.texts == nil {
		r.texts = r.project.Texts()
	}
	source := r.texts.Of(f.File)
	f.File = r.path(f.File)
	f.Write(w, source, r.colour)
}

// path returns the path of a project's file for somebody in the present folder.
func (r *report) path(file string) string {
	return filepath.Join(r.project.Dir, filepath.FromSlash(file))
}

// endFile prints the line of a file whose tests are over.
func (r *report) endFile() {
	if len(r.group) == 0 || r.single || r.quiet {
		r.group = nil
		return
	}
	file, mark, failed, took := r.group[0].File, r.colour.Green("✓"), 0, time.Duration(0)
	for _, t := range r.group {
		took += t.Took
		if t.Failure != nil {
			failed++
		}
	}
	note := number(len(r.group), "test")
	if failed > 0 {
		mark, note = r.colour.Red("✗"), note+", "+r.colour.Red(fmt.Sprintf("%d failed", failed))
	}
	r.spaced = false
	fmt.Fprintf(r.w, "%s %s  %s\n", mark, r.colour.Bold(r.path(file)), r.colour.Dim(note+"  "+round(took)))
	r.group = nil
}

// end prints the sum.
func (r *report) end(took time.Duration) {
	r.endFile()
	if !r.spaced {
		fmt.Fprintln(r.w)
	}
	fmt.Fprintln(r.w, r.sum(took))
}

// sum returns how many tests have passed, failed and been skipped.
func (r *report) sum(took time.Duration) string {
	parts := []string{r.colour.Green(fmt.Sprintf("%d passed", r.passed))}
	if r.failed > 0 {
		parts = append(parts, r.colour.Red(fmt.Sprintf("%d failed", r.failed)))
	}
	if r.skipped > 0 {
		parts = append(parts, r.colour.Yellow(fmt.Sprintf("%d skipped", r.skipped)))
	}
	return strings.Join(parts, ", ") + " in " + round(took)
}

func round(d time.Duration) string {
	if d < 10*time.Millisecond {
		return d.Round(100 * time.Microsecond).String()
	}
	return d.Round(time.Millisecond).String()
}

// indented moves lines to the right.
type indented struct{ w io.Writer }

func (i *indented) Write(b []byte) (int, error) {
	_, err := io.WriteString(i.w, "    "+strings.TrimSuffix(strings.ReplaceAll(string(b), "\n", "\n    "), "    "))
	return len(b), err
}

// The elements of JUnit's XML that CI systems read.
type (
	junitSuites struct {
		XMLName xml.Name     `xml:"testsuites"`
		Suites  []junitSuite `xml:"testsuite"`
	}
	junitSuite struct {
		Name     string      `xml:"name,attr"`
		Tests    int         `xml:"tests,attr"`
		Failures int         `xml:"failures,attr"`
		Skipped  int         `xml:"skipped,attr"`
		Time     float64     `xml:"time,attr"`
		Cases    []junitCase `xml:"testcase"`
	}
	junitCase struct {
		Class   string        `xml:"classname,attr"`
		Name    string        `xml:"name,attr"`
		File    string        `xml:"file,attr"`
		Line    int           `xml:"line,attr"`
		Time    float64       `xml:"time,attr"`
		Failure *junitMessage `xml:"failure"`
		Skipped *junitMessage `xml:"skipped"`
	}
	junitMessage struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
)

// writeJUnit writes the results to a file, one suite for each file of tests.
func (r *report) writeJUnit(file string) error {
	var doc junitSuites
	plain := report{project: r.project, single: true}
	for i, t := range r.results {
		if i == 0 || t.File != r.results[i-1].File {
			doc.Suites = append(doc.Suites, junitSuite{Name: t.File})
		}
		s := &doc.Suites[len(doc.Suites)-1]
		c := junitCase{Class: strings.TrimSuffix(t.File, ".lua"), Name: t.Name, File: r.path(t.File), Line: t.Line, Time: t.Took.Seconds()}
		s.Tests, s.Time = s.Tests+1, s.Time+c.Time
		if t.Skipped != "" {
			s.Skipped++
			c.Skipped = &junitMessage{Message: t.Skipped}
		}
		if t.Failure != nil {
			s.Failures++
			var text strings.Builder
			plain.w = &text
			plain.fail(t)
			c.Failure = &junitMessage{Message: t.Failure.Text, Text: text.String()}
		}
		s.Cases = append(s.Cases, c)
	}
	out, err := xml.MarshalIndent(doc, "", "  ")
	if err != nil {
		return fmt.Errorf("--junit: %w", err)
	}
	if err := os.WriteFile(file, append([]byte(xml.Header), append(out, '\n')...), 0o644); err != nil {
		return fmt.Errorf("--junit: %w", err)
	}
	return nil
}

// Package compat checks that programs written for 0.8.0 still work, and that the data of every release opens.
//
// A surface (the Go API, the flags, the metrics ...) is observed as a set of facts, each a name with a value.
// testdata/RELEASE/SURFACE.txt has the facts that a release added or changed, and testdata/releases.txt lists the
// releases, oldest first. The working tree must have every fact, with the value of the newest release that recorded
// it. New facts are free. Facts hold names, codes and structure, never prose.
//
// `make compat-record RELEASE=commit` records a release. Do not edit its files. To correct a wrong result, put the
// right fact into testdata/corrections/SURFACE.txt, with the reason. There the value "withdrawn" removes a fact.
package compat

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var (
	record  = flag.String("record", "", "record this `commit` into testdata")
	history = flag.Bool("history", false, "run the checks that take releases from git history")
)

const (
	module = "github.com/evald/evald"
	root   = "../.."
)

// facts maps the name of each fact to its value, which is empty if only the name matters.
type facts map[string]string

// build is a source tree and its executable.
type build struct{ dir, bin string }

// An observer returns the facts of one surface. promised are those of earlier releases.
type observer func(t *testing.T, b build, promised facts) facts

func surfaces() map[string]observer {
	return map[string]observer{
		"go": goAPI, "typescript": typeScriptAPI, "python": pythonAPI, "flags": flags, "exit-codes": exitCodes,
		"server": serverNames, "http": routesAndMetrics, "functions": functionReplies,
	}
}

func TestReleases(t *testing.T) {
	current := build{root, proctest.Build(t)}
	for surface, observe := range surfaces() {
		t.Run(surface, func(t *testing.T) {
			t.Parallel()
			want := promises(t, surface, append(releases(t), "corrections"))
			if len(want) == 0 {
				t.Fatal("no facts are recorded")
			}
			compare(t, want, observe(t, current, want))
		})
	}
}

func TestRecordRelease(t *testing.T) {
	if *record == "" {
		t.Skip("run by make compat-record")
	}
	earlier := releases(t)
	if i := slices.Index(earlier, *record); i >= 0 {
		earlier = earlier[:i]
	} else {
		writeFile(t, "testdata/releases.txt", strings.Join(append(earlier, *record), "\n")+"\n")
	}
	b := buildCommit(t, *record)
	for surface, observe := range surfaces() {
		t.Run(surface, func(t *testing.T) {
			known := promises(t, surface, earlier)
			added := observe(t, b, known)
			maps.DeleteFunc(added, func(name, value string) bool {
				old, ok := known[name]
				return ok && old == value
			})
			if len(added) > 0 {
				writeFacts(t, filepath.Join("testdata", *record, surface+".txt"), added)
			}
		})
	}
}

func compare(t *testing.T, want, got facts) {
	t.Helper()
	for _, name := range want.names() {
		if value, ok := got[name]; !ok {
			t.Errorf("missing: %s", name)
		} else if value != want[name] {
			t.Errorf("changed: %s\nreleased: %s\n     now: %s", name, want[name], value)
		}
	}
}

func (f facts) names() []string { return slices.Sorted(maps.Keys(f)) }

func releases(t *testing.T) []string { return strings.Fields(readFile(t, "testdata/releases.txt")) }

// promises merges the facts of releases. A later release wins.
func promises(t *testing.T, surface string, releases []string) facts {
	all := facts{}
	for _, release := range releases {
		if file := filepath.Join("testdata", release, surface+".txt"); exists(file) {
			maps.Copy(all, parseFacts(readFile(t, file)))
		}
	}
	maps.DeleteFunc(all, func(_, value string) bool { return value == "withdrawn" })
	return all
}

// parseFacts reads lines of a name, a tab and a value.
func parseFacts(text string) facts {
	f := facts{}
	for _, line := range lines(text) {
		name, value, _ := strings.Cut(line, "\t")
		f[name] = value
	}
	return f
}

func writeFacts(t *testing.T, file string, f facts) {
	var text strings.Builder
	for _, name := range f.names() {
		fmt.Fprintln(&text, strings.TrimSuffix(name+"\t"+f[name], "\t"))
	}
	writeFile(t, file, text.String())
}

// checkout extracts a commit from git history and returns its directory.
func checkout(t *testing.T, commit string) string {
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
	run(t, root, "git", "archive", "-o", archive, commit)
	run(t, dir, "tar", "xf", archive)
	return dir
}

func buildCommit(t *testing.T, commit string) build {
	b := build{checkout(t, commit), filepath.Join(t.TempDir(), "evald")}
	run(t, b.dir, "go", "build", "-pgo=off", "-buildvcs=false", "-o", b.bin, ".")
	return b
}

// run returns the standard output of a program that must succeed.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", program, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out)
}

// lines returns the lines that are neither empty nor comments.
func lines(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, fs.ErrNotExist)
}

func readFile(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	check(t, err)
	return string(text)
}

func writeFile(t *testing.T, file, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(file), 0o755))
	check(t, os.WriteFile(file, []byte(text), 0o644))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

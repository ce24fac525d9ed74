// Package mutations checks that each guarantee has a test that notices its removal.
//
// mutations.txt lists bugs, each with the test that must fail when the bug is planted. With -mutate, TestMutations plants each one
// through go test -overlay, which leaves the source files unchanged. Without it, the test only checks that the list matches the source.
// To try some of the bugs:
//
//	go test ./tests/mutations -v -run TestMutations/lease -args -mutate
package mutations

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

var mutate = flag.Bool("mutate", false, "plant each bug of mutations.txt, and run the test that must notice it")

const root = "../.."

// A mutation replaces the only occurrence of old in file. Paths are relative to the module's root.
type mutation struct {
	name, file, old, new string
	pkg, test            string // test may name a subtest
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func readMutations(t *testing.T) (list []mutation) {
	for entry := range strings.SplitSeq(read(t, "mutations.txt"), "\n\n") {
		if strings.HasPrefix(entry, "#") {
			continue
		}
		var m mutation
		if _, err := fmt.Sscanf(entry, "%s %s %s %s\n- %q\n+ %q", &m.name, &m.file, &m.pkg, &m.test, &m.old, &m.new); err != nil {
			t.Fatalf("mutations.txt: %v in:\n%s", err, entry)
		}
		list = append(list, m)
	}
	if len(list) == 0 {
		t.Fatal("mutations.txt has no entries, want at least one")
	}
	return list
}

// testSources returns the text of all test files of a package.
func testSources(t *testing.T, pkg string) string {
	files, err := filepath.Glob(filepath.Join(root, pkg, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	for _, file := range files {
		text.WriteString(read(t, file))
	}
	return text.String()
}

func TestMutations(t *testing.T) {
	tests := map[string]string{} // by package
	for _, m := range readMutations(t) {
		t.Run(m.name, func(t *testing.T) {
			source := read(t, filepath.Join(root, m.file))
			if got := strings.Count(source, m.old); got != 1 {
				t.Fatalf("%s has %q %d times, want once: update mutations.txt", m.file, m.old, got)
			}
			if tests[m.pkg] == "" {
				tests[m.pkg] = testSources(t, m.pkg)
			}
			if name, _, _ := strings.Cut(m.test, "/"); !strings.Contains(tests[m.pkg], "\nfunc "+name+"(") {
				t.Fatalf("%s has no %s: update mutations.txt", m.pkg, name)
			}
			if !*mutate {
				return
			}
			t.Parallel() // many tests notice a bug by waiting a minute for a reply
			// A test that fails anyway would seem to notice every bug. Go caches this run.
			if got, out := m.run(t, root); got != "passes" {
				t.Fatalf("without the bug, %s %s, want it to pass:\n%s", m.test, got, out)
			}
			if got, out := m.runMutant(t, strings.Replace(source, m.old, m.new, 1)); got != "fails" {
				t.Fatalf("with the bug, %s %s, want it to fail:\n%s", m.test, got, out)
			}
		})
	}
}

// runMutant runs the mutation's test with the mutated source. An overlay reaches neither the scaling sweep, which builds with -cover, nor
// the servers of tests/moves. So these get a copy of the checkout.
func (m mutation) runMutant(t *testing.T, source string) (outcome string, output []byte) {
	if m.pkg != "tests/sweep" && m.pkg != "tests/moves" {
		return m.run(t, root, "-count=1", "-overlay", m.overlay(t, source))
	}
	dir := t.TempDir()
	cmd := exec.Command("sh", "-c", `git ls-files -coz --exclude-standard | tar -cf - --null -T - | tar -xf - -C "$0"`, dir)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("copy the checkout: %v\n%s", err, out)
	}
	if err := os.WriteFile(filepath.Join(dir, m.file), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	return m.run(t, dir, "-count=1")
}

// overlay writes the mutated source, and returns the argument of -overlay.
func (m mutation) overlay(t *testing.T, source string) string {
	dir := t.TempDir()
	mutant, overlay := filepath.Join(dir, "mutant.go"), filepath.Join(dir, "overlay.json")
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{m.file: mutant}})
	if err != nil {
		t.Fatal(err)
	}
	for path, data := range map[string][]byte{mutant: []byte(source), overlay: replace} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return overlay
}

// run runs the mutation's test in a checkout, with further flags. Only its own verdict, or a runtime error while it runs, counts.
func (m mutation) run(t *testing.T, dir string, flags ...string) (outcome string, output []byte) {
	pattern := "^" + strings.ReplaceAll(m.test, "/", "$/^") + "$"
	args := append([]string{"test", "-vet=off", "-v", "-failfast", "-run", pattern}, flags...)
	cmd := exec.CommandContext(t.Context(), "go", append(args, "./"+m.pkg)...)
	cmd.Dir = dir
	output, err := cmd.CombinedOutput()
	switch {
	case bytes.Contains(output, []byte("--- FAIL: "+m.test+" (")):
		return "fails", output
	case bytes.Contains(output, []byte("--- PASS: "+m.test+" (")):
		return "passes", output
	case bytes.Contains(output, []byte("=== RUN   "+m.test+"\n")) && bytes.Contains(output, []byte("\npanic: runtime error: ")):
		return "fails", output // a panic on another goroutine leaves no verdict
	case bytes.Contains(output, []byte("[build failed]")):
		return "does not compile", output
	}
	return fmt.Sprintf("has no result (error: %v)", err), output
}

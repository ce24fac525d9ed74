package beside

import (
	"encoding/json"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/evald/evald/tests/testutil/testtier"
)

var plant = flag.Bool("planted", false, "build servers with a bug each, and see whether their histories tell")

// A bug is a server that breaks the promise in one place: wrong stands for right in a file.
type bug struct{ name, file, right, wrong string }

var bugs = []bug{
	{"a read of what a paused script has written", "engine/conflict.go",
		"f.wroteAll || f.keys[h] {", "f.wroteAll {"},
	{"a write of what a paused script has read", "engine/conflict.go",
		"if _, ok := f.keys[ks.keyHash(t.db, ks.span(t.name))]; ok {", "if f.keys[ks.keyHash(t.db, ks.span(t.name))] {"},
	{"the number of keys, to which a paused script has added", "engine/conflict.go",
		"if a.sets.wrote || a.sets.wroteAll {", "if a.sets.wroteAll {"},
	{"a row of an unfinished script is committed", "engine/conflict.go",
		"slices.Clone(ks.turn.arena[:u.arena])}\n\tfor i := range u.first {",
		"slices.Clone(ks.turn.arena)}\n\tfor i := range ks.turn.touches.Len() {"},
}

// TestPlantedBugs builds a server with each bug, and expects a history without a serial order.
func TestPlantedBugs(t *testing.T) {
	testtier.Slow(t)
	for _, b := range bugs {
		t.Run(b.name, func(t *testing.T) {
			path, source := b.plant(t)
			if !*plant {
				t.Skip("builds a server: make serial")
			}
			l := newLab(t, buildWith(t, path, source))
			l.planted = true
			for i := range 5000 {
				if result, _ := check(l.history(i, 3), *patience); result == porcupine.Illegal {
					t.Logf("found by history %d", i)
					return
				}
			}
			t.Error("not found")
		})
	}
}

// plant returns the path of the bug's file, and its source with the bug.
func (b bug) plant(t *testing.T) (path, source string) {
	path, err := filepath.Abs(filepath.Join("../..", b.file))
	if err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(string(data), b.right) != 1 {
		t.Fatalf("%s does not have this once: %s", b.file, b.right)
	}
	return path, strings.Replace(string(data), b.right, b.wrong, 1)
}

// buildWith builds the server with another source in place of the file at path. Only the compiler sees that.
func buildWith(t *testing.T, path, source string) string {
	dir := t.TempDir()
	changed, list := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{path: changed}})
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{changed: []byte(source), list: overlay} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// Not proctest.Build, which builds once for all tests of the process.
	bin := filepath.Join(dir, "evald")
	build := exec.Command("go", "build", "-pgo=off", "-overlay", list, "-o", bin, "github.com/evald/evald")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return bin
}

package diff

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

// A failure is a round that has found a difference.
type failure struct {
	peer     string
	seed     uint64
	commands [][]string
	problem  string
}

// report fails the test, and saves the failure in .failures at the root of the repository.
func (f failure) report(t *testing.T) {
	t.Helper()
	t.Error(f.describe(t.Name()))
	if dir, err := f.save("../../.failures", t.Name()); err != nil {
		t.Errorf("save the failure: %v", err)
	} else {
		t.Logf("saved in %s", filepath.Join(".failures", filepath.Base(dir)))
	}
}

func (f failure) describe(test string) string {
	return fmt.Sprintf("peer %s, seed %d: %s\nreplay: go test -count=1 -run '^%s$' ./tests/diff -args -seed %d -commands 1 -decisions 1\n",
		f.peer, f.seed, f.problem, test, f.seed)
}

// save writes report.txt and commands.txt, which redis-cli can read, into a new directory under root.
func (f failure) save(root, test string) (dir string, err error) {
	if err := os.MkdirAll(root, 0o755); err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp(root, fmt.Sprintf("diff-%s-%d-", f.peer, f.seed)); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dir, "report.txt"), []byte(f.describe(test)), 0o644); err != nil {
		return "", err
	}
	return dir, os.WriteFile(filepath.Join(dir, "commands.txt"), []byte(lines(f.commands)), 0o644)
}

func lines(commands [][]string) string {
	var text strings.Builder
	for _, args := range commands {
		text.WriteString(reply.Line(args) + "\n")
	}
	return text.String()
}

func TestFailureIsSaved(t *testing.T) {
	f := failure{"redis88", 42, [][]string{{"SET", "k", "a b"}, {"GET", "k"}}, "GET differs"}
	dir, err := f.save(filepath.Join(t.TempDir(), "new"), "TestX/redis88")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"commands.txt": "SET k \"a b\"\nGET k\n",
		"report.txt":   "peer redis88, seed 42: GET differs\nreplay: go test -count=1 -run '^TestX/redis88$' ./tests/diff -args -seed 42 ",
	} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); !strings.HasPrefix(string(got), want) {
			t.Errorf("%s = %q (%v), want the prefix %q", name, got, err, want)
		}
	}
}

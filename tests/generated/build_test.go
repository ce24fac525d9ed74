package generated

// This file builds the clients for TypeScript and Python, once for all tests.

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// prepared has a *preparation for each name that once has got.
var prepared sync.Map

type preparation struct {
	mu     sync.Mutex
	result any
	failed string // the test in which it failed
}

// once returns the first result of prepare for this name. If that has failed its test, the later tests fail too.
func once[T any](t *testing.T, name string, prepare func() T) T {
	t.Helper()
	entry, _ := prepared.LoadOrStore(name, &preparation{})
	p := entry.(*preparation)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failed != "" {
		t.Fatalf("%s is not available: see %s", name, p.failed)
	}
	defer func() {
		if p.result == nil && !t.Skipped() {
			p.failed = t.Name()
		}
	}()
	if p.result == nil {
		p.result = prepare()
	}
	return p.result.(T)
}

func clientDir(t *testing.T, language string) string {
	t.Helper()
	dir, err := filepath.Abs("../../clients/" + language)
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// buildTS builds clients/ts with its generated part, and returns its directory.
func buildTS(t *testing.T) string {
	t.Helper()
	return once(t, "clients/ts", func() string {
		dir := clientDir(t, "ts")
		proctest.InstallNodePackages(t, dir)
		if !builtTS(dir) {
			command(t, dir, nil, "npm", "run", "build")
		}
		return dir
	})
}

// builtTS reports whether clients/ts was built after the last change of its sources.
func builtTS(dir string) bool {
	built, err := os.Stat(filepath.Join(dir, "dist/cjs/package.json")) // the last file of a build
	if err != nil {
		return false
	}
	sources, _ := filepath.Glob(filepath.Join(dir, "src/*"))
	configs, _ := filepath.Glob(filepath.Join(dir, "*.json"))
	return !slices.ContainsFunc(append(sources, configs...), func(file string) bool {
		info, err := os.Stat(file)
		return err != nil || info.ModTime().After(built.ModTime())
	})
}

// pythons returns the interpreters that have the modules: of clients/python/.venv, of PATH, and of the system, whose packages
// may be others. If there is none the test is skipped.
func pythons(t *testing.T, modules string) []string {
	t.Helper()
	return once(t, "Python with "+modules, func() (list []string) {
		var why string
		for _, name := range []string{"../../clients/python/.venv/bin/python", "python3", "/usr/bin/python3"} {
			out, err := exec.Command(name, "-c", "import sys, "+modules+"; print(sys.executable)").CombinedOutput()
			if path := strings.TrimSpace(string(out)); err != nil {
				why += name + ": " + err.Error() + " " + string(out)
			} else if !slices.Contains(list, path) {
				list = append(list, path)
			}
		}
		if len(list) == 0 {
			t.Skipf("the client for Python needs an interpreter with %s\n%s", modules, why)
		}
		return list
	})
}

// buildPython writes the modules of clients/python that are made from others, and returns its directory.
func buildPython(t *testing.T, python string) string {
	t.Helper()
	return once(t, "clients/python", func() string {
		dir := clientDir(t, "python")
		command(t, dir, nil, python, "-c", "import hatch_build; hatch_build.write_synchronous()")
		return dir
	})
}

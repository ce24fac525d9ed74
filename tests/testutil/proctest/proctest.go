// Package proctest builds evald and runs its processes for a test.
package proctest

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// Binary is the flag -binary, which replaces the build of the working tree in every test. Most tests call Build instead of reading it.
var Binary = flag.String("binary", "", "the absolute `path` of the evald to run; default: the working tree is built")

// BuiltVariable names the environment variable in which make test passes its build of the working tree, so that the test packages
// do not each link the server. The path contains a hash of the executable, so go test does not reuse the results of another build.
const BuiltVariable = "PROCTEST_BUILD"

// Build copies the evald executable into the test's own directory and returns its path.
func Build(tb testing.TB) string {
	tb.Helper()
	source, err := Executable()
	if err != nil {
		tb.Fatal(err)
	}
	bin := filepath.Join(tb.TempDir(), "evald")
	// If this process wrote the copy, a concurrent fork could inherit the descriptor, and exec would fail with ETXTBSY.
	if out, err := exec.Command("cp", source, bin).CombinedOutput(); err != nil {
		tb.Fatalf("copy the executable: %v\n%s", err, out)
	}
	return bin
}

// Executable returns the path of the evald under test, and builds it if necessary. The file is shared, and must not be changed.
func Executable() (string, error) {
	if path := cmp.Or(*Binary, os.Getenv(BuiltVariable)); path != "" {
		return path, nil
	}
	return cachedExecutable()
}

// cachedExecutable builds evald and returns its path in Go's build cache.
// The build does without default.pgo, which changes no behaviour but would compile everything a second time.
var cachedExecutable = sync.OnceValues(func() (path string, err error) {
	// A go run that has to link uses a temporary file, and the next one uses the cache.
	for range 2 {
		var stderr strings.Builder
		cmd := exec.Command("go", "run", "-pgo=off", "-exec", "echo", "github.com/evald/evald")
		cmd.Env, cmd.Stderr = append(cmd.Environ(), "CGO_ENABLED=0"), &stderr
		out, runErr := cmd.Output()
		if runErr != nil {
			return "", fmt.Errorf("build: %w\n%s", runErr, &stderr)
		}
		path = strings.TrimSpace(string(out))
		if _, err = os.Stat(path); err == nil {
			return path, dependOnSources()
		}
	}
	return "", err
})

// dependOnSources makes go test run the calling test again when a source of the executable has changed. Its cache knows the files
// that a test looks at, but not those that a subprocess reads.
func dependOnSources() error {
	const format = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .SFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}
{{end}}{{.Module.GoMod}}
{{end}}`
	out, err := exec.Command("go", "list", "-deps", "-f", format, "github.com/evald/evald").Output()
	if err != nil {
		return fmt.Errorf("list the sources: %w", err)
	}
	for file := range strings.Lines(string(out)) {
		_, _ = os.Stat(strings.TrimSpace(file)) // the call is what counts
	}
	return nil
}

// Start runs the binary in memory, with extra arguments of `evald serve`, until the test ends and returns
// its address. A panic in its log fails the test.
func Start(tb testing.TB, bin string, args ...string) string {
	tb.Helper()
	return StartNode(tb, bin, append([]string{"--in-memory"}, args...)...).Addr
}

// ThreadsIf returns the arguments for I/O threads, or none, so that one test covers both. EVALD_IO_THREADS applies to the other servers.
func ThreadsIf(on bool) []string {
	if on {
		return []string{"--set", "io-threads=4"}
	}
	return nil
}

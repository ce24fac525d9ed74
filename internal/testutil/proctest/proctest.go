// Package proctest builds evald and runs its processes for a test.
package proctest

import (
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

// Build copies the evald executable into the test's own folder and returns its path.
// The build does without default.pgo, which changes no behaviour but would compile everything a second time.
func Build(tb testing.TB) string {
	tb.Helper()
	bin, source := filepath.Join(tb.TempDir(), "evald"), *Binary
	if source == "" {
		dependOnSources(tb)
		var err error
		if source, err = cachedExecutable(); err != nil {
			tb.Fatal(err)
		}
	}
	// If this process wrote the copy, a concurrent fork could inherit the descriptor, and exec would fail with ETXTBSY.
	if out, err := exec.Command("cp", source, bin).CombinedOutput(); err != nil {
		tb.Fatalf("copy the executable: %v\n%s", err, out)
	}
	return bin
}

// cachedExecutable builds evald and returns its path in Go's build cache.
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
			break
		}
	}
	return path, err
})

// dependOnSources makes go test run the calling test again when a source of the executable has changed. Its cache knows the files
// that a test looks at, but not those that a subprocess reads.
func dependOnSources(tb testing.TB) {
	const format = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .SFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}
{{end}}{{.Module.GoMod}}
{{end}}`
	sources.Do(func() {
		out, err := exec.Command("go", "list", "-deps", "-f", format, "github.com/evald/evald").Output()
		if err != nil {
			tb.Fatalf("list the sources: %v", err)
		}
		for file := range strings.Lines(string(out)) {
			_, _ = os.Stat(strings.TrimSpace(file)) // the call is what counts
		}
	})
}

var sources sync.Once

// Start runs the binary in memory, with extra arguments of `evald serve`, until the test ends and returns
// its address. A panic in its log fails the test.
func Start(tb testing.TB, bin string, args ...string) string {
	tb.Helper()
	return StartNode(tb, bin, append([]string{"--in-memory"}, args...)...).Addr
}

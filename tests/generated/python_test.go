package generated

// This file tests clients/python.

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// command runs a program in a folder, with more variables. It returns what the program printed.
func command(t *testing.T, dir string, env []string, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, args, err, out)
	}
	return string(out)
}

// TestPython runs the tests of clients/python in every interpreter, against evald and redis-server.
func TestPython(t *testing.T) {
	list := pythons(t, "redis, pytest")
	dir := buildPython(t, list[0])
	for server, start := range servers() {
		for _, python := range list {
			t.Run(server+" "+filepath.Base(filepath.Dir(filepath.Dir(python))), func(t *testing.T) {
				t.Parallel()
				t.Log(command(t, dir, []string{"REDIS_URL=redis://" + start(t)}, python, "-m", "pytest", "-q", "-p", "no:cacheprovider"))
			})
		}
	}
}

// TestPythonTypes makes sure that the client for Python and its types agree.
func TestPythonTypes(t *testing.T) {
	python := pythons(t, "redis, mypy")[0]
	command(t, buildPython(t, python), nil, python, "-m", "mypy", "--cache-dir", t.TempDir())
}

// TestWheel builds the package for Python, and runs the first example of its guide with nothing else.
func TestWheel(t *testing.T) {
	python := pythons(t, "redis, build, hatchling")[0]
	dir, wheels := buildPython(t, python), t.TempDir()
	command(t, dir, nil, python, "-m", "build", "--wheel", "--no-isolation",
		"--skip-dependency-check", "--outdir", wheels)
	list, err := filepath.Glob(wheels + "/*.whl")
	if err != nil || len(list) != 1 {
		t.Fatal(list, err)
	}
	example := blocks(t, "../../clients/python/README.md", "python")[0]
	got := runExample(t, wheels, []string{"PYTHONPATH=" + list[0]}, "python", example)
	want := "True\nbuilding the report with fence N\n[Row(rank=1, member='ann', score=1500.0, meta=None)]\n"
	if maskFences(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestPythonCluster runs an example with the client for a cluster.
func TestPythonCluster(t *testing.T) {
	python := pythons(t, "redis.cluster")[0]
	env := []string{"PYTHONPATH=" + filepath.Join(buildPython(t, python), "src")}
	example := blocks(t, "../../docs/build/clients.md", "python")[0]
	cluster := proctest.StartCluster(t, proctest.Build(t), 3)
	client := `__import__("redis.cluster").cluster.RedisCluster.from_url("redis://` + cluster.Addrs[1] + `")`
	got := command(t, ".", env, python, "-c", strings.Replace(example, "redis.Redis()", client, 1))
	// In between, redis-py 4 tells of an error after which the board is made.
	if !strings.HasPrefix(maskFences(got), "True 2\nonly one at a time, fence N\n") || !strings.HasSuffix(got, "\n1 ann 1500.0\n") {
		t.Error(got)
	}
}

package generated

import (
	"bytes"
	"flag"
	"path/filepath"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/proctest"
)

var release = flag.String("release", "", "run TestBesideRelease with the clients of this `commit`")

// TestBesideRelease lets the Python client of a release take turns with today's clients. Its load replaces the server's
// libraries with its own.
func TestBesideRelease(t *testing.T) {
	if *release == "" {
		t.Skip("needs git history: make upgrade")
	}
	dir, python := t.TempDir(), pythons(t, "redis, flask, fastapi, httpx")[0]
	command(t, "../..", nil, "git", "archive", "-o", dir+"/old.tar", *release, "clients/python", "tests/generated/runner")
	command(t, dir, nil, "tar", "xf", "old.tar")
	runner := filepath.Join(dir, "tests/generated/runner/main.py") // today's imports names that the release lacks
	dir = filepath.Join(dir, "clients/python")
	command(t, dir, nil, python, "-c", "import hatch_build; hatch_build.write_synchronous()")
	addr := proctest.Start(t, proctest.Build(t), "--set", "enable-debug-command=yes")
	rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
	defer rdb.Close()
	released := processRunner(t, python, "-B", runner, dir, addr, "python")
	old := func(t *testing.T, r request) []byte {
		r.Args = bytes.ReplaceAll(r.Args, []byte(`"`+client.Unnamed+`"`), []byte("null"))
		return released(t, r)
	}
	old(t, request{Op: "connect", As: "old", Args: []byte("{}")})
	for _, name := range []string{"go", "ts", "python"} {
		t.Run(name, func(t *testing.T) {
			if result := old(t, request{Op: "connect.load", Self: "old", Args: []byte("{}")}); string(result) != "null\n" {
				t.Fatalf("%s", result)
			}
			playFiles(t, rdb, "scenarios/unnamed.txt", old, startRunner(t, name, addr))
		})
	}
}

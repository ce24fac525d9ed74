// Tests of the command line: testscript runs the real command against a real redis-server or none; formatting and
// quoting are compared with redis-cli.
package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// TestMain lets testscript run this test binary as evald. Serve prints what it was given and fails as the server would.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"evald": func() {
			app := App{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Environ: os.Environ(), RedisVersion: "7.4.2", IsParameter: func(name string) bool {
				return name != "addr" && name != "maxmemori"
			}, Serve: func(_ context.Context, o ServeOptions) error {
				fmt.Printf("addr=%s unixsocket=%s dir=%s config=%s\n", o.Addr, o.UnixSocket, o.Dir, o.ConfigFile)
				if o.AsRedis {
					fmt.Printf("as redis-server: %q %q\n", o.Arguments, o.ConfigText)
				}
				if len(o.Unknown) > 0 {
					fmt.Printf("unknown: %q\n", o.Unknown)
				}
				if o.InMemory {
					fmt.Println("in memory")
				}
				for _, name := range slices.Sorted(maps.Keys(o.Config)) {
					fmt.Printf("%s=%s\n", name, o.Config[name])
				}
				if o.Addr == "busy" {
					return errors.Join(errors.New("listen on busy: address already in use"), errors.New("second line"))
				}
				return nil
			}}
			os.Exit(app.Run(context.Background(), os.Args))
		},
	})
}

// TestScripts runs testdata/*.txt, which need no server.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{Dir: "testdata", RequireExplicitExec: true, RequireUniqueNames: true})
}

// TestLiveScripts runs testdata/live/*.txt against a redis-server of their own, at $ADDR.
func TestLiveScripts(t *testing.T) {
	testtier.Slow(t)
	testscript.Run(t, testscript.Params{
		Dir: "testdata/live", RequireExplicitExec: true, RequireUniqueNames: true,
		Setup: func(e *testscript.Env) error {
			e.Setenv("ADDR", redistest.Start(e.T().(testing.TB)))
			return nil
		},
	})
}

func TestProgress(t *testing.T) {
	var b strings.Builder
	p := progress{w: termtext.NewWriter(&b)}
	p.show("get on a", 0, 100)
	p.show("get on a", 50, 100) // too soon after the first to be drawn
	p.show("get on a", 100, 100)
	p.clear()
	full := "[==============================] 100/100"
	if s := b.String(); strings.Contains(s, "50/100") || !strings.Contains(s, full) || !strings.HasSuffix(s, "\r\x1b[K") {
		t.Errorf("got %q", s)
	}
}

func TestAsRedis(t *testing.T) {
	for line, want := range map[string]bool{
		"evald": false, "evald --help": false, "evald serve --port 1": false, "evald version": false,
		"redis-server": true, "/usr/bin/valkey-server": true, "redis-server --help": true,
		"evald redis.conf": true, "evald /etc/redis": true, "evald --port 1": true, "evald -": true, "evald -v": true,
	} {
		if got := asRedis(strings.Fields(line)); got != want {
			t.Errorf("%s: %v", line, got)
		}
	}
}

// Tests of the whole program from outside: it serves, is killed, serves again, and names what keeps it from starting.
package app

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"evald": patientMain})
}

// patientMain is Main with a timeout for each Lua test that only guards against a hang.
func patientMain() {
	if len(os.Args) > 1 && os.Args[1] == "test" && !slices.Contains(os.Args, "--timeout") {
		os.Args = slices.Insert(os.Args, 2, "--timeout", testwait.Timeout.String())
	}
	Main()
}

// TestProgram runs testdata/*.txt with free addresses, $ADDR to $ADDR3, $BUS and $BUS2, and certificates in $CERTS. The
// command "ready ADDR" waits for a PONG. "hangup FILE" sends SIGHUP to the background process and waits for the
// file that it makes.
func TestProgram(t *testing.T) {
	testtier.SlowSubtests(t, "baseline", "bench", "breaking", "deploycluster", "importcluster", "includes")
	authority := certtest.New(t)
	authority.Issue("server", nil)
	authority.Issue("ann", nil)
	testscript.Run(t, testscript.Params{
		Dir: "testdata", RequireExplicitExec: true, RequireUniqueNames: true,
		Setup: func(e *testscript.Env) error {
			e.Setenv("CERTS", filepath.Dir(authority.CA))
			for _, name := range []string{"ADDR", "ADDR2", "ADDR3", "BUS", "BUS2"} {
				port, release, err := proctest.ReservePort()
				if err != nil {
					return err
				}
				e.Defer(release)
				e.Setenv(name, "127.0.0.1:"+port)
			}
			e.Defer(func() { endDaemons(e.WorkDir) })
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){"ready": ready, "hangup": hangup},
	})
}

// endDaemons ends the servers in the background that a failed script has left: their pidfiles are still there.
func endDaemons(dir string) {
	files, _ := filepath.Glob(filepath.Join(dir, "*pid"))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
	}
}

func hangup(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 || len(ts.BackgroundCmds()) != 1 {
		ts.Fatalf("usage: hangup FILE, while one process runs in the background")
	}
	ts.Check(ts.BackgroundCmds()[0].Process.Signal(syscall.SIGHUP))
	for range testwait.Polls() {
		if _, err := os.Stat(ts.MkAbs(args[0])); err == nil {
			return
		}
	}
	ts.Fatalf("there is no %s", args[0])
}

func ready(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: ready ADDR")
	}
	var err error
	for range testwait.Polls() {
		var c *respclient.Client
		c, err = respclient.Dial(context.Background(), args[0])
		if err == nil {
			_, err = c.Do("PING")
			c.Close()
		}
		if err == nil {
			return
		}
	}
	ts.Fatalf("no answer from %s: %v", args[0], err)
}

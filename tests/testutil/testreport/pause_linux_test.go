package main

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestPauseLeavesATestsOwnStop(t *testing.T) {
	for _, stoppedByTest := range []bool{false, true} {
		cmd := proctest.Command("sleep", "1000")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
		pid := cmd.Process.Pid
		if found := testProcesses(os.Getpid()); len(found) != 0 {
			t.Errorf("found %v, want nothing outside the test binaries that this process has started", found)
		}
		resume := suspend([]process{{pid: pid}})
		testwait.For(t, "the pause", func() bool { return readProcess(pid).stopped })
		if stoppedByTest {
			proctest.Suspend(pid)
		}
		if resume(); readProcess(pid).stopped != stoppedByTest {
			t.Errorf("after the pause, stopped = %v, want %v", !stoppedByTest, stoppedByTest)
		}
	}
}

// Each of these tests ends only when its process gets SIGCONT.
const awaitsResume = `package p
import ("os"; "os/exec"; "os/signal"; "syscall"; "testing"; "time")
func resumed() bool {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGCONT)
	select { case <-c: return true; case <-time.After(time.Minute): return false }
}
func init() { if os.Args[1] == "serve" { if resumed() { os.Exit(0) }; os.Exit(1) } }
` + "func TestItself(t *testing.T) { if !resumed() { t.Fail() } }\n" +
	`func TestServer(t *testing.T) { if exec.Command(os.Args[0], "serve").Run() != nil { t.Fail() } }; func TestNothing(*testing.T) {}`

func TestStressPauses(t *testing.T) {
	testtier.Slow(t)
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{"go.mod": {Data: []byte("module p\n")}, "p_test.go": {Data: []byte(awaitsResume)}}); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]error{"-run Itself -paused all": nil, "-run Server": nil, "-run Nothing": errNothingPaused} {
		var out strings.Builder
		if err := run(&out, strings.Fields("stress -rounds 1 -load 0 -pause 20ms "+args)); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v\n%s", args, err, want, &out)
		}
	}
}

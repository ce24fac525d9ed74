package proctest

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// ownVariable names the test for which a process was started.
const ownVariable = "PROCTEST_OWN_PROCESS"

// InOwnProcess serves a top-level test that depends on the state of the whole process, or changes it for good. It runs the test again in
// a new process with the package's flags, and reports true only there. The caller takes that run's verdict, and must return.
func InOwnProcess(t *testing.T) bool {
	t.Helper()
	if os.Getenv(ownVariable) == t.Name() {
		return true
	}
	args := []string{"-test.v", "-test.run=^" + t.Name() + "$"}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env, cmd.SysProcAttr = append(cmd.Environ(), ownVariable+"="+t.Name()), endsWithTest()
	out, err := cmd.CombinedOutput()
	reports := func(verdict string) bool { return strings.Contains(string(out), "--- "+verdict+": "+t.Name()+" ") }
	if err == nil && reports("SKIP") {
		t.Skipf("%s", out)
	}
	if err != nil || !reports("PASS") {
		t.Fatalf("the test did not pass in its own process (%v):\n%s", err, out)
	}
	return false
}

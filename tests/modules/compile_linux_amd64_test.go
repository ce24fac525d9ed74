//go:build !luaeager

package modules

import (
	"flag"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

var denyExecution = flag.Bool("deny-execution", false, "internal: be the child process of TestCompilerWithoutExecutableMemory")

// The restriction is that of systemd's MemoryDenyWriteExecute. It cannot be lifted, so the test runs in a child process.
func TestCompilerWithoutExecutableMemory(t *testing.T) {
	const setMDWE, refuseExecGain = 65, 1
	if !*denyExecution {
		child := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-deny-execution")
		out, err := child.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		if strings.Contains(string(out), "--- SKIP") {
			t.Skip("PR_SET_MDWE needs Linux 6.3")
		}
		return
	}
	if _, _, errno := syscall.Syscall6(syscall.SYS_PRCTL, setMDWE, refuseExecGain, 0, 0, 0, 0); errno != 0 {
		t.Skip(errno)
	}
	c := serve(t)
	c.Want("counting", "FUNCTION LOAD", counting)
	c.play(`FCALL count 0 5000 => 5000
		CONFIG SET lua-compile all => OK
		COUNT.TO k 5000 => 5000
		INFO => ...lua_compile_status:executable_memory_denied...lua_compile_traces:0...lua_compile_failures:0...`)
}

//go:build !luaeager

package modules

import (
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// The restriction is that of systemd's MemoryDenyWriteExecute. It cannot be lifted, so the test runs in a child process.
func TestCompilerWithoutExecutableMemory(t *testing.T) {
	const setMDWE, refuseExecGain = 65, 1
	if !proctest.InOwnProcess(t) {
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

	const reason = "the system denies executable memory"
	bin := proctest.Build(t)
	proctest.Tool(t, bin, "Lua loops are interpreted instead of compiled: "+reason, "version")
	proctest.StartNode(t, bin).AwaitLog(t, reason)
}

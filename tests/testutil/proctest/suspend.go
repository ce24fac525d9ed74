package proctest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/evald/evald/tests/testutil/testwait"
)

// Suspend sends SIGSTOP and waits until the process has stopped or ended. The signal alone is not enough: threads stop one by one,
// and on a busy machine the others can still acknowledge a write. Without /proc it does not wait.
func Suspend(pid int) error {
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	awaitStopped(pid)
	return nil
}

func awaitStopped(pid int) {
	if !testwait.Until(func() bool { return !hasRunningThread(pid) }) {
		panic(fmt.Sprintf("process %d still runs after SIGSTOP", pid))
	}
}

func hasRunningThread(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	return slices.ContainsFunc(threads, func(path string) bool {
		stat, err := os.ReadFile(path)
		if err != nil {
			return false
		}
		state := stat[bytes.LastIndexByte(stat, ')')+1:] // it follows the name, which is in parentheses
		return len(state) > 1 && !bytes.ContainsAny(state[1:2], "TtZX")
	})
}

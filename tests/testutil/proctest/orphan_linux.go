package proctest

import "syscall"

// endsWithTest makes the kernel kill a process when the one that started it ends.
func endsWithTest() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

//go:build !linux

package proctest

import "syscall"

func endsWithTest() *syscall.SysProcAttr { return nil }

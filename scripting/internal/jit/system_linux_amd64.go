package jit

// Executable memory, and the call into it.

import (
	"runtime"
	"syscall"
	_ "unsafe" // for go:linkname

	"golang.org/x/sys/cpu"
)

// Unavailable returns why this machine or build cannot run generated code, or "".
func Unavailable() string {
	if !cpu.X86.HasSSE41 {
		return "unsupported_platform"
	}
	if !isTested(runtime.Version()) {
		return "untested_go_version"
	}
	page, err := mapCode(syscall.Getpagesize())
	if err == nil {
		err = protect(page, false)
		unmapCode(page)
	}
	if err != nil {
		return "executable_memory_denied"
	}
	return ""
}

func mapCode(size int) ([]byte, error) {
	return syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
}

func unmapCode(code []byte) { _ = syscall.Munmap(code) } // a failure only wastes the pages

// protect makes code either writable or executable.
func protect(code []byte, writable bool) error {
	if writable {
		return syscall.Mprotect(code, syscall.PROT_READ|syscall.PROT_WRITE)
	}
	return syscall.Mprotect(code, syscall.PROT_READ|syscall.PROT_EXEC)
}

// The runtime keeps this variable's name and layout for other modules: go.dev/issue/67401.
//
//go:linkname writeBarrier runtime.writeBarrier
var writeBarrier struct {
	enabled bool
	_       [3]byte
	_       uint64
}

//lint:ignore U1000 assembly reaches the flag through it
var marking = &writeBarrier.enabled

// Paused reports whether the collector is marking, so that Run would probably refuse.
//
//go:norace
func Paused() bool { return writeBarrier.enabled }

// enter is Program.Run. It returns nil if the collector is marking. That check is in assembly, where Go does not preempt.
//
//go:noescape
func enter(p *Program, e Entry, stack *Value, steps *int64) (exit *Exit, used int)

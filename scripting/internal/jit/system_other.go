//go:build !linux || !amd64

package jit

import (
	"errors"
	"unsafe"
)

// Unavailable returns why this machine cannot run generated code.
func Unavailable() string { return "unsupported_platform" }

// Paused reports whether Run would refuse.
func Paused() bool { return true }

func mapCode(int) ([]byte, error) { return nil, errors.ErrUnsupported }
func unmapCode([]byte)            {}
func protect([]byte, bool) error  { return errors.ErrUnsupported }

func call(unsafe.Pointer, *Value, *uint64, int64) (exit int, left int64) { return -1, 0 }

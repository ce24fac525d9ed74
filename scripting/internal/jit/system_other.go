//go:build !linux || !amd64

package jit

import "errors"

// Unavailable returns why this machine cannot run generated code.
func Unavailable() string { return "unsupported_platform" }

// Paused reports whether Run would refuse.
func Paused() bool { return true }

func mapCode(int) ([]byte, error) { return nil, errors.ErrUnsupported }
func unmapCode([]byte)            {}
func protect([]byte, bool) error  { return errors.ErrUnsupported }

func enter(*Program, Entry, *Value, *int64) (exit *Exit, used int) { return nil, 0 }

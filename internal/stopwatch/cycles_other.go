//go:build !linux || !amd64

package stopwatch

func cycles() int64   { return 0 }
func hasCycles() bool { return false }

//go:build !linux

package stats

// CPUClocks returns zeros: it is implemented only for Linux.
func CPUClocks() (id int, thread, process int64) { return 0, 0, 0 }

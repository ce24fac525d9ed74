package stopwatch

import "os"

// cycles reads the time stamp counter, without waiting for earlier instructions as the kernel's clock does.
func cycles() int64

// hasCycles reports whether the kernel keeps time by that counter. It does so only if all processors count alike, at a constant rate.
func hasCycles() bool {
	source, err := os.ReadFile("/sys/devices/system/clocksource/clocksource0/current_clocksource")
	return err == nil && string(source) == "tsc\n"
}

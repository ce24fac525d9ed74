package clock

import "golang.org/x/sys/unix"

// suspended returns how many ns the machine has been suspended since it booted, or 0 if the kernel does not say. A pause between
// the two readings makes the result too small, never too large.
func suspended() int64 {
	var with, without unix.Timespec
	if unix.ClockGettime(withSleep, &with) != nil || unix.ClockGettime(withoutSleep, &without) != nil {
		return 0
	}
	return with.Nano() - without.Nano()
}

package clock

import "golang.org/x/sys/unix"

// The first of these clocks counts suspensions, and the second does not.
const withSleep, withoutSleep = unix.CLOCK_MONOTONIC_RAW, unix.CLOCK_UPTIME_RAW

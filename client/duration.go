package client

// This file converts durations to and from the milliseconds of the pattern library.

import (
	"math"
	"time"

	"github.com/evald/evald/scripts"
)

// ms converts a duration for a function: whole milliseconds, rounded up, so that a short time does not become 0.
func ms(d time.Duration) int64 {
	n := d.Milliseconds()
	if d%time.Millisecond > 0 {
		n++
	}
	return n
}

// ms reads a duration. Like time.Time.Sub, it gives the longest Duration for more than 292 years, such as the TTL of a lock that
// another program has set.
func (r *reply) ms() time.Duration {
	n := time.Duration(r.int())
	if n > math.MaxInt64/time.Millisecond {
		return math.MaxInt64
	}
	return n * time.Millisecond
}

// appendArgs appends the arguments of a call. go-redis would send a time.Duration as nanoseconds.
func appendArgs(cmd []any, params []scripts.Param, args []any) []any {
	for i, arg := range args {
		if d, ok := arg.(time.Duration); ok {
			if p, _, _ := scripts.At(params, i); p.Unit == "ms" {
				arg = ms(d)
			}
		}
		cmd = append(cmd, arg)
	}
	return cmd
}

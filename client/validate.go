package client

// This file checks a limit without a server, by the bounds of scripts/ratelimit.

import (
	"fmt"
	"math"
	"time"
)

const (
	maxUnits  = 1e9
	maxMillis = 315_360_000_000 // ten years

	maxDuration = maxMillis * time.Millisecond
)

func validate(limit Limit) error {
	algorithm, params := limit.describe()
	var p [3]float64
	for i, v := range params {
		n, _ := v.(int64)
		p[i] = float64(n)
	}
	problem := ""
	within := func(name string, value, most float64) {
		if problem == "" && (value < 1 || value > most) {
			problem = fmt.Sprintf("%s must be from 1 to %.0f", name, most)
		}
	}
	switch algorithm {
	case "gcra":
		within("burst", p[0]+1, maxUnits)
		within("period in ms", p[2], maxMillis)
		within("count", p[1], min(maxUnits, p[2]*1000))
		within("the time in us for the burst to drain", (p[0]+1)*math.Ceil(p[2]*1000/p[1]), maxMillis*1000)
	case "token_bucket":
		within("capacity", p[0], maxUnits)
		within("refill", p[1], maxUnits)
		within("interval in ms", p[2], maxMillis)
		within("the time in ms for the bucket to fill", math.Ceil(p[0]/p[1])*p[2], maxMillis)
	case "sliding_log":
		within("limit", p[0], 10_000)
		within("window in ms", p[1], maxMillis)
	default:
		within("limit", p[0], maxUnits)
		within("window in ms", p[1], maxMillis)
		if algorithm == "sliding_counter" {
			within("limit times window", p[0]*p[1], 1<<50)
		}
	}
	if problem != "" {
		return fmt.Errorf("invalid limit: %s", problem)
	}
	return nil
}

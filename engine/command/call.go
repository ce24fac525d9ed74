package command

import "math/bits"

// Call runs the handler and returns its error, which it also writes as the reply. It is the only route to a
// handler, for clients, EXEC, scripts and re-runs of blocked commands.
func Call(c *Ctx) error {
	s, env := c.Spec, c.Env
	start := env.Mark
	if start == 0 {
		start = env.Nanotime()
	}
	c.parked, c.Counted = false, false
	c.DB.Reclaim()
	away, do := env.Away, s.Do
	if c.HasID {
		do = env.CallWithID
	}
	err := do(c)
	env.Mark = env.Nanotime()
	nanos := env.Mark - start - (env.Away - away)
	if c.parked {
		return nil // it counts when it is finished
	}
	s.usage.Add(nanos)
	if s.After != nil {
		s.After(c, nanos)
	}
	if err != nil {
		s.usage.Failed++
		msg := err.Error()
		if env.OnError != nil && !c.Counted {
			env.OnError(msg)
		}
		c.Reply.Error(msg)
	}
	if env.AfterCall != nil {
		env.AfterCall(c, nanos)
	}
	return err
}

// Add counts a call of that duration.
func (u *Usage) Add(nanos int64) {
	u.Calls++
	u.Nanos += uint64(nanos)
	if u.Buckets == nil {
		u.Buckets = make([]uint32, latencyBuckets)
	}
	u.Buckets[latencyBucket(nanos)]++
}

// Latencies are counted in buckets: each power of two is split in four, from 1 ns to about 17 s.
const latencyBuckets = 35 * 4

func latencyBucket(nanos int64) int {
	if nanos < 4 {
		return 0
	}
	e := bits.Len64(uint64(nanos)|4) - 1 // the 4 and the 63 change nothing, but spare the compiler's checks
	b := e*4 + int(nanos>>((e-2)&63))&3
	return min(b, latencyBuckets-1)
}

// BucketLimit is the upper end, in ns, of latency bucket i.
func BucketLimit(i int) int64 {
	e, q := i/4, int64(i%4)
	if e < 2 {
		return 4
	}
	return (4+q+1)<<(e-2) - 1
}

// Percentile returns the duration in ns that percent of the calls did not exceed, rounded up to the end of
// its bucket. As in Redis, the rank is rounded to the nearest call.
func (u *Usage) Percentile(percent float64) int64 {
	rank, seen := uint64(percent/100*float64(u.Calls)+0.5), uint64(0)
	for i, n := range u.Buckets {
		if seen += uint64(n); n > 0 && seen >= rank {
			return BucketLimit(i)
		}
	}
	return 0
}

// ReplyHistogram replies a cumulative histogram: for each power of two in us, the number of calls that took at most
// that long. Rows that add no calls are left out.
func (u *Usage) ReplyHistogram(r Reply) {
	mark, rows := r.DeferMap(), 0
	total, shown, limit := int64(0), int64(0), int64(1)
	row := func() {
		if total > shown {
			r.Int(limit)
			r.Int(total)
			shown = total
			rows++
		}
	}
	for i, count := range u.Buckets {
		for micros := max(1, (BucketLimit(i)+999)/1000); limit < micros; limit *= 2 {
			row()
		}
		total += int64(count)
	}
	row()
	r.EndMap(mark, rows)
}

package bench

// This file decides when requests are sent and records their latency, for both drivers. Times are offsets from the
// start of the round. The portable driver calls these methods under a mutex.
//
// In an open loop, request i is due at i/rate, randomly around that, or as it was recorded, whatever the server does. It goes to the next
// free connection, and its latency counts from when it was due. A stall therefore shows in every request that it delays.

import (
	"math/rand/v2"
	"slices"
	"time"
)

// batch is the requests that one connection has in flight.
type batch struct {
	out     []byte
	src     numbers
	calls   []int // for a mix, each request's index in Options.Calls
	next    int   // index in the round of the first request without a reply
	waiting int   // replies outstanding
	sent    time.Duration
	freed   time.Duration // when the last reply arrived
}

// newBatch returns the state of the i-th connection.
func (d *driver) newBatch(i int) batch {
	return batch{out: append([]byte(nil), d.tmpl.bytes...),
		src: numbers{rng: rand.New(rand.NewPCG(d.seed, uint64(i))), counter: &d.counter}}
}

func (d *driver) openLoop() bool { return d.rate > 0 || d.paced != nil }

// due returns the intended start of request i, which is 0 in a closed loop.
func (d *driver) due(i int) time.Duration {
	if d.paced != nil {
		if i == d.requests { // the pause after the last request is not part of the round
			return d.end
		}
		return d.paced.due(i)
	}
	if d.rate == 0 {
		return 0
	}
	if n := len(d.arrivals); n > 0 {
		return time.Duration((float64(i-i%n) + d.arrivals[i%n]) * float64(time.Second) / float64(d.rate))
	}
	return time.Duration(i) * time.Second / time.Duration(d.rate)
}

// maxArrivals is the number of requests after which random arrivals repeat.
const maxArrivals = 1 << 16

// randomArrivals returns the starts of n requests, in mean intervals from 0 to n. Sorted uniform values are a Poisson process with
// exactly n arrivals, so the round keeps its rate and its length.
func randomArrivals(seed uint64, n int) []float64 {
	rng, starts := rand.New(rand.NewPCG(seed, 0)), make([]float64, n)
	for i := 1; i < n; i++ {
		starts[i] = rng.Float64() * float64(n)
	}
	slices.Sort(starts)
	return starts
}

// exhausted reports whether the round sends no more requests.
func (d *driver) exhausted(now time.Duration) bool {
	return d.issued == d.requests || d.cutoff > 0 && now >= d.cutoff && d.issued > 0
}

// issue assigns the requests that are due, up to a pipeline, to a free connection. It returns their bytes, or nil.
func (d *driver) issue(b *batch, now time.Duration) []byte {
	if d.exhausted(now) || d.due(d.issued) > now {
		return nil
	}
	n := min(d.tmpl.n, d.requests-d.issued)
	if d.openLoop() {
		n = d.pace(b, n, now)
	}
	b.next, b.waiting, b.sent = d.issued, n, now
	d.issued += n
	if d.mix == nil {
		d.tmpl.fill(b.out, n, &b.src)
		return d.tmpl.batch(b.out, n)
	}
	b.out, b.calls = b.out[:0], b.calls[:0]
	for range n {
		var call int
		b.out, call = d.mix.Append(b.out)
		b.calls = append(b.calls, call)
	}
	return b.out
}

// pace returns how many of the next limit requests are due, and attributes their delay. If the connection was free
// in time, the generator itself is late, for every request due by now. Other requests waited for a connection.
func (d *driver) pace(b *batch, limit int, now time.Duration) (n int) {
	if b.freed <= d.due(d.issued) {
		d.woke = now
	}
	for ; n < limit && d.due(d.issued+n) <= now; n++ {
		lag := d.woke - d.due(d.issued+n)
		if lag < 0 {
			d.queued++
		}
		record(d.lag, lag, 1)
	}
	return n
}

// complete records the next n replies of a batch.
func (d *driver) complete(b *batch, n int, now time.Duration) {
	d.done.Add(int64(n))
	step := n
	if d.openLoop() || d.calls != nil {
		step = 1
	}
	for ; n > 0; n -= step {
		start := b.sent
		if d.openLoop() {
			start = d.due(b.next)
		}
		d.observe(start, now, step)
		if d.calls != nil {
			record(d.calls[b.calls[len(b.calls)-b.waiting]], now-start, 1)
		}
		b.next, b.waiting, b.freed = b.next+step, b.waiting-step, now
	}
}

func (d *driver) observe(start, end time.Duration, n int) {
	record(d.hist, end-start, n)
	d.timeline.add(start, end-start, n)
	if d.observer != nil {
		d.observer(d.start, start, end-start)
	}
}

// abandon records the requests that an overloaded open loop never sent, with the time that they had waited at the
// end. Omitting them would hide the overload.
func (d *driver) abandon() (unsent int) {
	unsent = d.requests - d.issued
	for i, step := d.issued, 1+unsent/10_000; i < d.requests; i += step {
		d.observe(d.due(i), d.elapsed, min(step, d.requests-i))
	}
	return unsent
}

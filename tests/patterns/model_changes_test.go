package patterns

// Options that change at random. Two sets of options alternate on one key, as they do during a deploy, and now and then the
// newer one takes over and a third joins it.

import (
	"fmt"
	"testing"
)

// changingRule is a limit in units per window, with the calls that it has admitted.
type changingRule struct {
	units, window int64
	admitted      []int64 // us, one for each unit
}

// args returns the three parameters of the rule for an algorithm. Each admits the units at once, and again per window.
func (r *changingRule) args(algorithm string) []any {
	switch algorithm {
	case "gcra":
		return []any{algorithm, r.units - 1, r.units, r.window}
	case "token_bucket":
		return []any{algorithm, r.units, r.units, r.window}
	}
	return []any{algorithm, r.units, r.window, 0}
}

func (r *changingRule) since(us int64) (units int64) {
	for _, at := range r.admitted {
		if at > us {
			units++
		}
	}
	return units
}

func TestModelChangedLimits(t *testing.T) {
	for _, algorithm := range []string{"gcra", "fixed", "sliding_log", "sliding_counter", "token_bucket"} {
		t.Run(algorithm, func(t *testing.T) {
			models(t, func(m *modeler) func() {
				random := func() *changingRule {
					return &changingRule{units: pick[int64](m, 1, 3, 10), window: pick[int64](m, 30, 70, 1000, 86_400_000)}
				}
				rules := []*changingRule{random(), random()}
				return func() {
					if m.rng.IntN(60) == 0 {
						rules[0], rules[1] = rules[1], random()
						rules[0].admitted = nil // with a third rule, a count may be that of the second
						checkLooser(m, algorithm, rules[0], rules[1])
					}
					m.sometimes(4, 40)
					i := m.rng.IntN(2)
					stepChanged(m, algorithm, rules[i], rules[1-i])
				}
			})
		})
	}
}

// checkLooser leaves a count by the old rule alone. A looser rule must find at least as many units free.
func checkLooser(m *modeler, algorithm string, old, next *changingRule) {
	key := keys("rl:{m}:looser")
	m.rdb.Del(ctx, key...)
	for range m.rng.IntN(12) {
		m.call("rl_multi", key, append(old.args(algorithm), 1)...)
		m.sometimes(3, 20)
	}
	if next.units >= old.units && next.window <= old.window {
		before, after := m.ints("rl_peek", key, old.args(algorithm)...), m.ints("rl_peek", key, next.args(algorithm)...)
		if after[2] < before[2] {
			m.t.Fatalf("%v finds %v, and the looser %v finds %v", old.args(algorithm), before, next.args(algorithm), after)
		}
	}
}

func stepChanged(m *modeler, algorithm string, r, other *changingRule) {
	take := func() []int64 { return m.ints("rl_multi", keys("rl:{m}"), append(r.args(algorithm), 1)...)[2:] }
	reply, longest := take(), r.window+1
	switch algorithm {
	case "gcra":
		longest = r.window/r.units + 1
	case "sliding_counter":
		longest = 2 * r.window
	}
	if reply[0] == 1 {
		if reply[3] < 1 || reply[3] > longest {
			m.t.Fatalf("%v beside %v: %v, but the longest wait is %d", r.args(algorithm), other.args(algorithm), reply, longest)
		}
		if reply[3] > 100 || m.rng.IntN(4) > 0 {
			return
		}
		m.pass(reply[3])
		if again := take(); again[0] == 1 {
			m.t.Fatalf("%v beside %v: %v, and after that wait %v", r.args(algorithm), other.args(algorithm), reply, again)
		}
	}
	// If the other rule reset the count, this one would admit more than it can alone within a window.
	now := m.now()
	r.admitted = append(r.admitted, now)
	window, most := r.window, 2*r.units
	if algorithm == "fixed" { // a shorter window also ends with the longer one
		most = 3 * r.units
	}
	if n := r.since(now - window*1000); n > most {
		m.t.Fatalf("%v beside %v has admitted %d", r.args(algorithm), other.args(algorithm), n)
	}
}

// Two buckets with random options alternate. Each behaves as it would alone, if it also paid for the other's calls.
func TestModelChangedBuckets(t *testing.T) {
	models(t, func(m *modeler) func() {
		var buckets [2]*bucketModel
		key, steps := keys("rl:{m}"), 0
		return func() {
			i, first := m.rng.IntN(2), steps%50 == 0
			if first {
				m.rdb.Del(ctx, key...)
				for j := range buckets {
					n := 2 + int64(j) + 2*m.rng.Int64N(10)
					buckets[j] = &bucketModel{capacity: n, refill: m.rng.Int64N(n) + 1, interval: pick[int64](m, 30, 70, day), tokens: n}
				}
			}
			if steps%50 < 2 { // both rules become known
				i = steps % 2
			} else if m.sometimes(4, 40); m.rdb.Exists(ctx, key...).Val() == 0 {
				steps = 0
				return
			}
			steps++
			b := buckets[i]
			got, now := m.timed("rl_token_bucket", key, b.capacity, b.refill, b.interval, 1)
			limited := int64(1)
			if b.allowed(now, 1) {
				limited = 0
				for _, charged := range buckets {
					if charged.allowed(now, 1) {
						charged.take(now, 1)
					}
				}
			}
			m.check(got.([]any)[:3], fmt.Sprint([]int64{limited, b.capacity, b.left(now)}), *buckets[0], *buckets[1])
		}
	})
}

// once runs exactly when the ttl of this call has passed since the last run, or the longest ttl that ran has.
func TestModelChangedOnce(t *testing.T) {
	models(t, func(m *modeler) func() {
		var ran, expires int64
		return func() {
			m.sometimes(2, 15)
			ttl := pick[int64](m, 5, 20, 100)
			m.pass(0)
			began := m.now() / 1000
			if expires-began == ttl {
				return // this looks like a countdown to the mark's end
			}
			got, now := m.timed("once", keys("once:{m}"), ttl)
			if m.server.clock == 0 && now/1000 != began { // once reads no TIME, so the millisecond that it saw is unknown
				m.rdb.Del(ctx, "once:{m}")
				ran, expires = 0, 0
				return
			}
			want := fmt.Sprintf("[0 %d]", min(ran+ttl, expires)-now/1000+1)
			if now /= 1000; now > min(ran+ttl, expires) {
				want, ran, expires = "[1 0]", now, max(expires, now+ttl)
			}
			m.check(got, want, "once", ttl)
		}
	})
}

// An id is known for the shortest ttl in use. Once only one is in use, it is forgotten after three times that.
func TestModelChangedBloom(t *testing.T) {
	models(t, func(m *modeler) func() {
		added, ttls, since := map[string]int64{}, []int64{3_600_000, 20}, int64(0)
		return func() {
			m.sometimes(2, 10)
			if m.rng.IntN(100) == 0 {
				ttls = pick(m, []int64{3_600_000, 20}, []int64{20}, []int64{20, 50})
				since = m.now() / 1000
			}
			id := fmt.Sprint("id", m.rng.IntN(20))
			got, now := m.timed("bloom_add", keys("b:{m}:a", "b:{m}:b"), 10_000, 7, pick(m, ttls...), id)
			now /= 1000
			if now-added[id] < 20 {
				m.check(got, "[0]", id, ttls)
			} else if len(ttls) == 1 && now-max(added[id], since) > 60 {
				m.check(got, "[1]", id, ttls)
			}
			if text(got) == "[1]" {
				added[id] = now
			}
		}
	})
}

// No accepted call waits longer than max_delay, no denied one longer than a place takes, and the slower rate keeps its pace.
func TestModelChangedLeaky(t *testing.T) {
	models(t, func(m *modeler) func() {
		last := map[int64]int64{} // us at which the last call of each period may run
		return func() {
			m.sometimes(3, 30)
			period := pick[int64](m, 10, 200)
			got, now := m.timed("rl_leaky", keys("rl:{m}"), 1, period, 2*period, 1)
			reply := got.([]any)
			delay := reply[1].(int64)
			if reply[0] == int64(1) {
				if delay > period {
					m.t.Fatalf("period %d: %s", period, text(got))
				}
				return
			}
			if at := now + delay*1000; delay > 2*period || at-last[period] < period*1000-1000 {
				m.t.Fatalf("period %d: %s, %d us after the call before", period, text(got), at-last[period])
			}
			last[period] = now + delay*1000
		}
	})
}

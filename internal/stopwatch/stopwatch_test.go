package stopwatch

import (
	"math/rand/v2"
	"testing"
	"time"
)

// machine is a simulated clock and counter. Every reading takes time.
type machine struct {
	nanos, reads int64
	cycles, rate float64
}

func (m *machine) pass(nanos int64) {
	m.nanos, m.cycles = m.nanos+nanos, m.cycles+m.rate*float64(nanos)
}

func TestFollowsTheClock(t *testing.T) {
	for name, disturb := range map[string]func(*machine){
		"steady":        func(*machine) {},
		"idle":          func(m *machine) { m.pass(int64(time.Hour)) },
		"counter jumps": func(m *machine) { m.cycles += 1e12 },
		"counter reset": func(m *machine) { m.cycles = 0 },
		"faster":        func(m *machine) { m.rate *= 1.1 },
		"slower":        func(m *machine) { m.rate *= 0.9 },
	} {
		m, random := &machine{rate: 3}, rand.New(rand.NewPCG(1, 2))
		s := &stopwatch{
			cycles: func() int64 { m.pass(10); return int64(m.cycles) },
			clock: func() int64 {
				m.reads++
				now := m.nanos
				if random.IntN(1000) == 0 { // the thread is interrupted
					m.pass(int64(time.Millisecond))
				}
				return now
			},
		}
		const calls = 100_000
		last, checks := int64(0), int64(0)
		for i := range 3 * calls {
			if i == calls {
				disturb(m)
			} else if i == 2*calls {
				checks = m.reads
			}
			m.pass(random.Int64N(4000))
			before, tolerance := m.nanos, trusted/100
			if name != "steady" && i >= calls {
				tolerance = trusted
			}
			now := s.now(s.cycles())
			if now < last || now < before-tolerance || now > m.nanos+tolerance {
				t.Fatalf("%s, call %d: time = %d after %d, want about %d", name, i, now, last, before)
			}
			last = now
		}
		if checks = m.reads - checks; checks > calls/20 {
			t.Errorf("%s: %d of the last %d calls read the clock, want few", name, checks, calls)
		}
	}
}

func TestRealTime(t *testing.T) {
	outer := time.Now()
	now := New(false)
	inner := time.Now()
	for least, last := int64(0), int64(0); least < 2*calibration; {
		least = int64(time.Since(inner))
		got := now()
		if most := int64(time.Since(outer)); got < last || got < least-trusted || got > most+trusted {
			t.Fatalf("time = %d after %d, want %d to %d", got, last, least, most)
		}
		last = got
	}
}

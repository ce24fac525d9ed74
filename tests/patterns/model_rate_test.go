// The sustained rate of each limiter, for a caller that always wants more. The other models say what one call replies.
package patterns

import (
	"fmt"
	"math"
	"testing"
)

// greedy takes all that a limit has at each of 40 steps, first some single units, and returns the units after the first step.
// take returns whether a cost is admitted, and how many units remain.
func (c *caller) greedy(stepMicros int64, take func(cost int64) (bool, int64)) (units int64) {
	for step := range 41 {
		_, left := take(0)
		for _, cost := range []int64{1, 1, 1, left - 3, 1} {
			if ok, _ := take(max(cost, 0)); ok && step > 0 {
				units += max(cost, 0)
			}
		}
		c.tick(stepMicros)
	}
	return units
}

func TestModelSteadyRates(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		m := newModeler(t, c)
		rates := [][2]int64{{40_000_000, 60}, {900_000, 1}, {999_999, 1}, {1_000_000, 1}, {30_001, 60}, {29_999, 60}}
		for range 4 {
			rates = append(rates, [2]int64{int64(math.Pow(7e6, 0.4+0.6*m.rng.Float64())), 7})
		}
		for _, rate := range rates {
			const burst = 2000
			count, seconds := rate[0], rate[1]
			interval := float64(seconds) * 1e6 / float64(count)
			step := int64(500 * interval)
			check := func(name string, interval float64, take func(cost int64) (bool, int64)) {
				c.rdb.Del(ctx, "k")
				// The bucket need not be exactly full at both ends, which is worth one unit.
				if got, want := float64(c.greedy(step, take)), float64(40*step)/interval; got > want+1 || got < want*0.9995-1 {
					t.Errorf("%s, %d in %d s: got %.0f units, want %.1f", name, count, seconds, got, want)
				}
			}
			check("rl_gcra", interval, func(cost int64) (bool, int64) {
				r := c.ints("rl_gcra", keys("k"), burst, count, seconds*1000, cost)
				return r[0] == 0, r[2]
			})
			check("rl_at_most", interval, func(cost int64) (bool, int64) {
				r := c.ints("rl_at_most", keys("k"), burst, count, seconds*1000, cost)
				return r[0] == cost, r[3]
			})
			check("two rules in turn", interval, func(cost int64) (bool, int64) {
				r := c.ints("rl_gcra", keys("k"), burst, count, seconds*1000, 0)
				return cost <= r[2] && c.ints("rl_gcra", keys("k"), burst+m.rng.IntN(2), count, seconds*1000, cost)[0] == 0, r[2]
			})
			check("rl_leaky", interval, func(cost int64) (bool, int64) {
				r := c.ints("rl_leaky", keys("k"), count, seconds*1000, day, cost)
				return r[0] == 0, burst - r[2]
			})
			if c.server.name != "evald" || interval >= 2000 { // TestNativeGCRA has the longer intervals
				continue
			}
			native := func(command ...any) (bool, int64) {
				r, err := c.rdb.Do(ctx, command...).Int64Slice()
				if err != nil {
					t.Fatal(command, err)
				}
				return r[0] == 0, r[2]
			}
			check("GCRA", math.Round(interval), func(cost int64) (bool, int64) { return native("GCRA", "k", burst, count, seconds, "TOKENS", cost) })
			check("CL.THROTTLE", float64(seconds*1e9/count)/1000, func(cost int64) (bool, int64) {
				return native("CL.THROTTLE", "k", burst, count, seconds, cost)
			})
		}
	})
}

// These are the figures of the guide, for a caller that waits as long as each denial says.
func TestModelWindowRates(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		const window, windows = 60_000, 4
		for _, limit := range []int{1, 2, 5, 10, 100} {
			for name, want := range map[string]int{"rl_fixed": windows * limit, "rl_sliding_log": windows * limit,
				"rl_token_bucket": windows * limit, "rl_sliding_counter": max(windows*(limit-1), windows/2)} {
				args := []any{limit, window, 1}
				if name == "rl_token_bucket" {
					args = []any{limit, limit, window, 1}
				}
				got := 0
				for elapsed := int64(0); elapsed < (2+windows)*window; {
					if r := c.ints(name, keys(fmt.Sprint(name, limit)), args...); r[0] == 1 {
						elapsed += r[3]
						c.tick(r[3] * 1000)
					} else if elapsed >= 2*window {
						got++
					}
				}
				if got != want {
					t.Errorf("%s with a limit of %d: got %d calls in %d windows, want %d", name, limit, got, windows, want)
				}
			}
		}
	})
}

// Meters with and without fractions of a microsecond are readable in both directions.
func TestMetersOfOtherReleases(t *testing.T) {
	stopped(t, func(_ *testing.T, c *caller) {
		c.rdb.Set(ctx, "0.5.0", fmt.Sprint(c.now()+800_000, "\x00800000 2 2000000 "), 0) // 400,000 units of 2 us
		c.want("[0 1000000 599999 -1 601]", "rl_gcra", keys("0.5.0"), 999_999, 40_000_000, 60_000, 1)
		c.want("[0 1000000 599998 -1 601]", "rl_gcra", keys("0.5.0"), 999_999, 40_000_000, 60_000, 1)

		c.call("rl_gcra", keys("new"), 999_999, 40_000_000, 60_000, 400_001)
		if got, want := text(c.release()("rl_gcra", keys("new"), 999_999, 40_000_000, 60_000, 0)), "[0 1000000 699999 -1 601]"; got != want {
			c.t.Errorf("0.2.0: got %s, want %s", got, want)
		}
	})
}

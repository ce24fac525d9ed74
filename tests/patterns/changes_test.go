package patterns

// Changed options, repeated job ids, and keys that the functions of 0.2.0 share with today's.

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

const day = 86_400_000

// stopped runs f on the servers whose clock the tests move.
func stopped(t *testing.T, f func(t *testing.T, c *caller)) {
	each(t, func(t *testing.T, c *caller) {
		if c.server.clock == 0 {
			t.Skip("not applicable: the replies depend on the clock")
		}
		c.pass(0) // to a whole millisecond
		f(t, c)
	})
}

func TestShorterDurations(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		penalty, bloom := keys("s:{a}", "b:{a}"), keys("f:{a}:a", "f:{a}:b")
		c.want("[0 0 0]", "rl_leaky", keys("leaky"), 3, day, 0, 3)
		c.want("[1 334 1]", "rl_leaky", keys("leaky"), 3, 1000, 0, 1)
		c.want("[1 1 86400000]", "rl_penalty", penalty, 1, day, day, day)
		c.want("[1 1 1000]", "rl_penalty", penalty, 1, day, 1000, 1000, 0)
		c.want("[1 0]", "once", keys("once"), day)
		c.want("[0 1001]", "once", keys("once"), 1000)
		for i := range 200 {
			c.call("bloom_add", bloom, 100, 3, day, fmt.Sprint("old", i))
		}
		c.pass(2001)
		c.want("[0 0 0]", "rl_leaky", keys("leaky"), 3, 1000, 0, 1)
		c.want("[0 1 -1]", "rl_penalty", penalty, 1, day, 1000, 1000, 0)
		c.want("[1 0]", "once", keys("once"), 1000)
		for i := range 40 {
			c.want("[1]", "bloom_add", bloom, 100, 3, 1000, fmt.Sprint("new", i))
			c.pass(1000)
		}
	})
}

// A caller that passes the time until midnight has not changed its rule, although its clock is a little off.
func TestDurationCountsDown(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		c.call("once", keys("once"), day)
		c.call("rl_fixed", keys("f"), 2, day, 1)
		c.pass(day - 3_600_000)
		c.want("[0 3600001]", "once", keys("once"), 3_599_500)
		c.want("[0 2 0 -1 3600000]", "rl_fixed", keys("f"), 2, 3_599_500, 1)
	})
}

// A small bucket's key would expire early, and the large bucket would then be full.
func TestSmallerBucketKeepsTheKey(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		c.call("rl_token_bucket", keys("b"), 100, 1, 1000, 100)
		c.pass(1000)
		c.want("[0 1 0 -1 1000]", "rl_token_bucket", keys("b"), 1, 1, 1000, 1)
		c.pass(2000)
		c.want("[0 100 2 -1 98000]", "rl_token_bucket", keys("b"), 100, 1, 1000, 0)
	})
}

func TestAlternatingBuckets(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		take := func(key string, units int64) int64 {
			return 1 - c.ints("rl_token_bucket", keys(key), units, units, 3_600_000, 1)[0]
		}
		for key, rules := range map[string][2]int64{"loose first": {100, 3}, "tight first": {3, 100}} {
			admitted := map[int64]int64{}
			for i := range 240 {
				admitted[rules[i%2]] += take(key, rules[i%2])
			}
			if admitted[3] > 2 || admitted[3]+admitted[100] != 100 {
				t.Errorf("%s: admitted %v, want 100 in all", key, admitted)
			}
		}
	})
}

func TestHeadersStateChanges(t *testing.T) {
	for _, f := range allFunctions() {
		duration := slices.ContainsFunc(f.Args, func(p scripts.Param) bool { return p.Unit == "ms" })
		if duration && f.Change == "" {
			t.Errorf("%s takes a duration, but has no @change", f.Name)
		}
	}
}

var queueKeys = keys("q:{a}:r", "q:{a}:d", "q:{a}:l", "q:{a}:b", "q:{a}:x")

// stall pushes a job whose first try runs out, and whose second is acknowledged.
func (c *caller) stall(id string) {
	c.want("1", "queue_push", queueKeys, id, 0, 0, 2, "p")
	c.want("["+id+" p 1]", "queue_claim", queueKeys, 1, 1)
	c.pass(2)
	c.want("[1 0]", "queue_reap", queueKeys, 1)
	c.want("["+id+" p 2]", "queue_claim", queueKeys, 1, day)
	c.want("1", "queue_ack", queueKeys, id, 2)
}

func TestLateAckByTry(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		c.stall("sync-7")
		c.want("1", "queue_push", queueKeys, "sync-7", 0, 0, 2, "p")
		c.want("[sync-7 p 3]", "queue_claim", queueKeys, 1, day)
		c.want("0", "queue_ack", queueKeys, "sync-7", 2)
		c.want("0", "queue_ack", queueKeys, "sync-7", 1)
		c.want("[0 0]", "queue_nack", queueKeys, "sync-7", 1, 0)
		c.want("[0 0]", "queue_extend", queueKeys, "sync-7", 1, day)
		c.want("[1 0]", "queue_nack", queueKeys, "sync-7", 3, 0) // it still has two tries
		c.want("[sync-7 p 4]", "queue_claim", queueKeys, 1, day)
		c.want("[1 1]", "queue_nack", queueKeys, "sync-7", 4, 0)
		c.want("1", "queue_add", queueKeys, "sync-7", 0, 0, 2, "p", 1)
		c.want("[sync-7 p 5]", "queue_claim", queueKeys, 1, day)
	})
}

func TestEvictedPayloads(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		for _, id := range []string{"running", "a", "b", "c"} {
			c.call("queue_add", queueKeys, id, 0, 0, 2, "p")
		}
		c.call("queue_lease", queueKeys, 1, 1)
		c.rdb.Del(ctx, queueKeys[3])
		c.pass(2)
		c.want("[0 1]", "queue_reap", queueKeys, 1)
		c.call("queue_add", queueKeys, "healthy", 0, 1, 2, "p")
		if got := text(c.call("queue_lease", queueKeys, 2, day)); !matches("[healthy p 1 *]", got) {
			t.Errorf("leased %s", got)
		}
		if n := c.rdb.Exists(ctx, queueKeys[0], queueKeys[4]).Val(); n != 0 {
			t.Error("jobs without a payload are still ready or dead")
		}

		behind := keys("wb:{a}", "wb:{a}:dirty")
		c.call("cache_wb_put", behind, "a", "v", 0)
		c.rdb.Del(ctx, behind[0])
		c.call("cache_wb_put", behind, "b", "v", 0)
		c.want("[b v 1]", "cache_wb_take", behind, 2, day)
	})
}

func TestStalledTriesAreForgotten(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		c.stall("a")
		c.pass(day)
		c.stall("a")
		size := c.rdb.HLen(ctx, queueKeys[3]).Val()
		c.rdb.HIncrBy(ctx, queueKeys[3], "stalled", 999) // once around the ring
		c.stall("b")
		if after := c.rdb.HLen(ctx, queueKeys[3]).Val(); after != size {
			t.Errorf("%d fields, then %d", size, after)
		}
	})
}

// release loads the libraries of 0.2.0 beside today's, and returns a function that calls them.
func (c *caller) release() func(name string, keys []string, args ...any) any {
	return c.releaseOf("0.2.0", "ratelimit", "leaderboard", "util", "session", "cache")
}

// releaseOf does so for some libraries of any release in testdata.
func (c *caller) releaseOf(version string, libraries ...string) func(name string, keys []string, args ...any) any {
	for _, library := range libraries {
		source, err := exec.Command("gzip", "-dc", "testdata/"+version+"/"+library+".lua.gz").Output() // from evald scripts show
		if err != nil {
			c.t.Fatal(err)
		}
		renamed := strings.NewReplacer("#!lua name=", "#!lua name=old_", "function_name = '", "function_name = 'old_").Replace(string(source))
		if err := c.rdb.FunctionLoadReplace(ctx, renamed).Err(); err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { c.rdb.FunctionDelete(ctx, "old_"+library) })
	}
	return func(name string, keys []string, args ...any) any {
		c.t.Helper()
		v, err := c.rdb.FCall(ctx, "old_"+name, keys, args...).Result()
		if err != nil {
			c.t.Fatal(name, args, err)
		}
		return v
	}
}

// With the same options, any mixture of both releases replies as 0.2.0 does alone.
func TestMixedReleases(t *testing.T) {
	eachServer(t, func(t *testing.T, c *caller) {
		old, m := c.release(), newModeler(t, c)
		const queue = "r d l b x | "
		calls := []string{"rl_gcra g | 4 5 W 1", "rl_gcra g receipt# | 4 5 W 2", "rl_refund g receipt# | gcra 4 5 W",
			"rl_at_most g | 4 5 W 3", "rl_fixed f | 5 W 1", "rl_fixed f op# | 5 W 1", "rl_refund f op# | fixed 5 W",
			"rl_sliding_log s | 5 W 1", "rl_sliding_counter c | 5 W 1", "rl_token_bucket t | 5 2 W 1", "rl_leaky k | 5 W W 1",
			"rl_penalty p q | 2 W W W", "once o | W", "bloom_add ba bb | 1000 3 W id#", "lb_submit z i | m# #", "lb_top z i | 5",
			"queue_push " + queue + "j# 0 # 3 p", "queue_claim " + queue + "1 86400000", "queue_ack " + queue + "j# 1",
			"queue_nack " + queue + "j# 1 0", "queue_ack " + queue + "j# 2", "queue_redrive " + queue + "1 1"}
		window, compared := "300", 5
		if c.server.clock == 0 { // nothing may expire, and times differ
			window, compared = "315360000", 1
		}
		call := func(by func(string, []string, ...any) any, tag, line string) string {
			names, values, _ := strings.Cut(line, " | ")
			words := strings.Fields(names)
			for i := 1; i < len(words); i++ {
				words[i] = tag + words[i]
			}
			var args []any
			for value := range strings.FieldsSeq(values) {
				args = append(args, value)
			}
			reply := strings.Fields(text(by(words[0], words[1:], args...)))
			return fmt.Sprint(reply[:min(compared, len(reply))])
		}
		call(old, "{alone}", "lb_create z i | desc")
		call(old, "{mixed}", "lb_create z i | desc")
		for range 1000 {
			m.tick(m.rng.Int64N(8000))
			line := strings.NewReplacer("W", window, "#", fmt.Sprint(m.rng.IntN(5))).Replace(pick(m, calls...))
			if want, got := call(old, "{alone}", line), call(pick(m, old, c.call), "{mixed}", line); got != want {
				t.Fatalf("%s: %s, 0.2.0 alone says %s", line, got, want)
			}
		}
	})
}

func TestChangedOptionsAfterRelease(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		old := c.release()
		old("rl_gcra", keys("g"), 9, 10, day, 1)
		old("rl_fixed", keys("f"), 3, day, 3)
		old("rl_sliding_counter", keys("c"), 3, day, 3)
		old("once", keys("o"), day)
		c.pass(2000)
		c.want("[0 10 0 -1 8640]", "rl_gcra", keys("g"), 9, 100_000, day, 1)
		c.want("[1 10 0 864 8640]", "rl_gcra", keys("g"), 9, 100_000, day, 1)
		c.want("[0 3 2 -1 1000]", "rl_fixed", keys("f"), 3, 1000, 1)
		c.want("[0 3 1 -1 1000]", "rl_fixed", keys("f"), 3, 1000, 1)
		c.call("rl_sliding_counter", keys("c"), 3, 1000, 1)
		c.want("[1 0]", "once", keys("o"), 1000)
		for want, reply := range map[string]any{
			"[0 10 9 ": old("rl_gcra", keys("g"), 9, 10, day, 0),
			"[1 3 0 ":  old("rl_fixed", keys("f"), 3, day, 1),
			"[1 3 0":   old("rl_sliding_counter", keys("c"), 3, day, 1),
			"[0 ":      old("once", keys("o"), day),
		} {
			if !strings.HasPrefix(text(reply), want) {
				t.Errorf("0.2.0 finds %s, want %s...", text(reply), want)
			}
		}
	})
}

// The functions of 0.2.0 know no lease numbers, but one must not outlive its try.
func TestLeaseBesideRelease(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		old := c.release()
		old("queue_push", queueKeys, "j", 0, 7, 3, "p")
		lease := c.call("queue_lease", queueKeys, 1, 1).([]any)[3]
		c.pass(2)
		old("queue_reap", queueKeys, 1)
		if score := c.rdb.ZScore(ctx, queueKeys[0], "j").Val(); int64(score)>>44 != 7 {
			t.Errorf("score %v, want priority 7", score)
		}
		old("queue_claim", queueKeys, 1, day)
		c.want("0", "queue_ack", queueKeys, "j", lease)
		c.want("1", "queue_ack", queueKeys, "j", 2)
		old("queue_push", queueKeys, "j", 0, 0, 3, "p")
		old("queue_claim", queueKeys, 1, day)
		c.want("0", "queue_ack", queueKeys, "j", lease)
	})
}

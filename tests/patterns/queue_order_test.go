package patterns

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

// counted calls a function, and also returns how many commands it ran.
func (c *caller) counted(name string, keys []string, args ...any) (reply any, commands int64) {
	c.t.Helper()
	f, _, _ := scripts.LookupFunction(name)
	_, rest, _ := strings.Cut(f.Script, "\n")
	source := "#!lua\nlocal commands = 0\nlocal function counting(...) commands = commands + 1 return redis.call(...) end\n" +
		"local function main()\n" + strings.ReplaceAll(rest, "redis.call(", "counting(") + "\nend\nreturn {main(), commands}"
	v, err := c.rdb.Eval(ctx, source, keys, args...).Slice()
	if err != nil {
		c.t.Fatal(err)
	}
	return v[0], v[1].(int64)
}

// addMany adds the jobs job-1 to job-n by a function of today or, with the prefix old_, of an earlier release.
func (c *caller) addMany(function string, n int, delay func(i int) int, prio int) {
	c.t.Helper()
	pipe := c.rdb.Pipeline()
	for i := 1; i <= n; i++ {
		pipe.FCall(ctx, function, queueKeys, fmt.Sprint("job-", i), delay(i), prio, 2, "p")
		if i%1000 == 0 || i == n {
			if _, err := pipe.Exec(ctx); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

// leasedIDs returns the ids in a reply of queue_lease.
func leasedIDs(reply any) (ids []string) {
	for job := range slices.Chunk(reply.([]any), 4) {
		ids = append(ids, job[0].(string))
	}
	return ids
}

func eachStoppedServer(t *testing.T, f func(t *testing.T, c *caller)) {
	eachServer(t, func(t *testing.T, c *caller) {
		if c.server.clock == 0 {
			t.Skip("not applicable: the replies depend on the clock")
		}
		c.pass(0) // to a whole millisecond
		f(t, c)
	})
}

func TestUrgentJobRunsFirst(t *testing.T) {
	for _, n := range []int{999, 100_000} {
		for shape, delay := range map[string]func(int) int{"tied": func(int) int { return 10 }, "spread": func(i int) int { return 10 + i }} {
			t.Run(fmt.Sprint(shape, n), func(t *testing.T) {
				eachStoppedServer(t, func(t *testing.T, c *caller) {
					c.addMany("queue_add", n, delay, 200)
					c.call("queue_add", queueKeys, "urgent", delay(n), 0, 2, "p")
					c.call("queue_add", queueKeys, "early", day, 0, 2, "p")
					c.pass(int64(delay(n)))
					c.call("queue_add", queueKeys, "immediate", 0, 200, 2, "p")
					reply, commands := c.counted("queue_lease", queueKeys, 4, day)
					if got := fmt.Sprint(leasedIDs(reply)); got != "[urgent job-1 job-2 job-3]" || commands > 5000 {
						t.Errorf("leased %s with %d commands", got, commands)
					}
				})
			})
		}
	}
}

// Jobs whose ids sort otherwise keep their order when they fall due, expire, die and are redriven, each in one millisecond.
func TestJobsKeepTheirOrder(t *testing.T) {
	eachStoppedServer(t, func(t *testing.T, c *caller) {
		const n = 950
		c.addMany("queue_add", n, func(int) int { return 10 }, 7)
		leaseAll := func(when string) {
			t.Helper()
			for next := 1; next <= n; {
				ids := leasedIDs(c.call("queue_lease", queueKeys, 95, 10))
				if len(ids) != 95 {
					t.Fatalf("%s: %d jobs", when, len(ids))
				}
				for _, id := range ids {
					if id != fmt.Sprint("job-", next) {
						t.Fatalf("%s: %s is number %d", when, id, next)
					}
					next++
				}
			}
			c.pass(10)
		}
		c.pass(10)
		leaseAll("due")
		leaseAll("expired")
		for range 10 {
			c.want("[0 95]", "queue_reap", queueKeys, 95)
		}
		c.want(fmt.Sprintf("[job-2 p 2 %d]", c.now()/1000), "queue_dead", queueKeys, 1, 1)
		for range 10 {
			c.want("95", "queue_redrive", queueKeys, 95, 1)
		}
		leaseAll("redriven")
		c.wantTimers(0)
	})
}

// wantTimers checks that the timers have at most so many fields.
func (c *caller) wantTimers(most int) {
	c.t.Helper()
	fields := slices.DeleteFunc(c.rdb.HKeys(ctx, queueKeys[3]).Val(), func(f string) bool { return !strings.HasPrefix(f, "h:") })
	if len(fields) > most {
		c.t.Errorf("the timers have %d fields, want at most %d", len(fields), most)
	}
}

func TestUrgentJobStoredByRelease(t *testing.T) {
	eachStoppedServer(t, func(t *testing.T, c *caller) {
		old := c.releaseOf("0.7.0", "util")
		c.addMany("old_queue_add", 999, func(int) int { return 10 }, 200)
		old("queue_add", queueKeys, "urgent", 10, 0, 2, "p")
		c.pass(10)
		if got := leasedIDs(c.call("queue_lease", queueKeys, 1, day)); got[0] != "urgent" {
			t.Errorf("leased %s", got)
		}
		c.want("[999 0 1 0 0]", "queue_inspect", queueKeys)
	})
}

// Workers that run the scripts of 0.7.0 leave the entries of the timers behind. Today's producers remove them.
func TestTimersShrinkBesideRelease(t *testing.T) {
	eachStoppedServer(t, func(_ *testing.T, c *caller) {
		old := c.releaseOf("0.7.0", "util")
		for i := range 200 {
			c.call("queue_add", queueKeys, i, 5, 0, 1, "p")
			c.pass(5)
			old("queue_lease", queueKeys, 1, day)
			c.want("1", "queue_ack", queueKeys, i, 1)
		}
		c.wantTimers(2)
	})
}

package patterns

import (
	"regexp"
	"slices"
	"testing"

	"github.com/evald/evald/scripts"
)

// Functions that end, renew or hand out what is stored work above maxmemory. All other writers are refused.
func TestContractAtMaxmemory(t *testing.T) {
	drains := regexp.MustCompile(`_(release|extend|refresh|renew|resign|cancel|abort|abandon|commit|settle|refund|reset|n?ack|reap|` +
		`invalidate|remove|trim|destroy|retire|pop|down)(_many|_all)?$|^queue_(lease|claim|retry|redrive|cap_dead)$|^cache_wb_take$|` +
		`^sess_(get|read|touch|list|count)$`)
	functions(t, func(t *testing.T, c *caller, fn scripts.Function, e example) {
		if err := c.rdb.ConfigSet(ctx, "maxmemory", "1").Err(); err != nil {
			t.Fatal(err)
		}
		defer c.rdb.ConfigSet(ctx, "maxmemory", "0")
		if drains.MatchString(fn.Name) || slices.Contains(fn.Flags, "no-writes") {
			c.call(fn.Name, e.keys, e.args...)
		} else {
			c.wantError("OOM", fn.Name, e.keys, e.args...)
		}
	})
}

func TestInterruptedTryIsReplacedOnce(t *testing.T) {
	each(t, func(_ *testing.T, c *caller) {
		c.want("1", "queue_add", queueKeys, "j", 0, 0, 1, "p")
		c.call("queue_lease", queueKeys, 1, 60000)
		c.want("[1 0]", "queue_nack", queueKeys, "j", 1, 0, 1)
		c.call("queue_lease", queueKeys, 1, 60000)
		c.want("[0 0]", "queue_nack", queueKeys, "j", 1, 0, 1)
		c.want("[1 1]", "queue_nack", queueKeys, "j", 2, 0)
	})
}

func TestSettleInDebtAndAfterExpiry(t *testing.T) {
	each(t, func(_ *testing.T, c *caller) {
		const hour = 3600000
		k := keys("bucket", "holds", "costs")
		c.call("rl_reserve", k, "late", 5, 10, 1, hour, 10)
		c.pass(20)
		c.unchanged("settling an expired hold", func() { c.want("[0 0 10]", "rl_settle", k, "late", 8, 10, 1, hour) })

		c.call("rl_reserve", k, "a", 5, 10, 1, hour, hour)
		c.call("rl_reserve", k, "b", 5, 10, 1, hour, hour)
		c.want("[1 -3 0]", "rl_settle", k, "a", 8, 10, 1, hour)
		c.want("[1 5 2]", "rl_settle", k, "b", 0, 10, 1, hour) // the debt was 3
	})
}

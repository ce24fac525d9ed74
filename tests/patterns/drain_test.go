package patterns

import (
	"regexp"
	"slices"
	"testing"

	"github.com/evald/evald/scripts"
)

// Functions that end, renew or hand out what is stored work above maxmemory. All other writers are refused.
func TestContractAtMaxmemory(t *testing.T) {
	drains := regexp.MustCompile(`_(release|extend|refresh|renew|resign|cancel|abort|abandon|commit|complete|settle|refund|reset|n?ack|reap|` +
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

package patterns

import (
	"fmt"
	"slices"
	"testing"
)

func TestDeadJobsAreKeptUnlessCapped(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		// kill lets n more jobs die, by a failure or an expired lease.
		next := 0
		kill := func(n int, expire bool) {
			for range n {
				id := fmt.Sprintf("j%04d", next)
				next++
				c.call("queue_add", queueKeys, id, 0, 0, 1, "p")
				c.call("queue_lease", queueKeys, 1, 1)
				if expire {
					c.pass(2)
					c.want("[0 1]", "queue_reap", queueKeys, 1)
				} else {
					c.want("[1 1]", "queue_nack", queueKeys, id, 1, 0)
				}
			}
		}
		wantDead := func(n int, oldest string) {
			t.Helper()
			c.want(fmt.Sprintf("[0 0 0 %d -1]", n), "queue_inspect", queueKeys)
			if got := text(c.call("queue_dead", queueKeys, 0, 1)); !matches("["+oldest+" p 1 *]", got) {
				t.Errorf("the oldest dead job is %s, want %s", got, oldest)
			}
		}
		kill(1100, false)
		wantDead(1100, "j0000")

		c.want("1000", "queue_cap_dead", queueKeys, 2)
		c.want("98", "queue_cap_dead", queueKeys, 2)
		kill(1, false)
		kill(1, true)
		wantDead(2, "j1100")
		c.want("0", "queue_cap_dead", queueKeys, -1)
		kill(1, false)
		wantDead(3, "j1100")

		c.want("3", "queue_cap_dead", queueKeys, 0)
		kill(1, false)
		c.want("[0 0 0 0 -1]", "queue_inspect", queueKeys)
		if n := c.rdb.HLen(ctx, queueKeys[3]).Val(); n > 10 {
			t.Errorf("the deleted jobs leave %d fields", n)
		}
	})
}

func TestCapRefusesWhatNeedsForgottenScores(t *testing.T) {
	each(t, func(_ *testing.T, c *caller) {
		capped, open, sum := c.board("c", "desc", "ordinal", "name", 2), c.board("c"), c.board("c", "desc", "ordinal", "name", 2)
		both := slices.Concat(open, capped)
		c.want("[1 1 1]", "lb_submit_many", both, "best", 1, "ann", 1, 2, "ann", 1, 2, "bob", 1)
		c.unchanged("a refused call", func() {
			for _, op := range []string{"incr", "worst"} {
				c.wantError("CAPPED", "lb_submit", capped, "cid", 1, op)
				c.wantError("CAPPED", "lb_submit_many", both, op, 1, "cid", 1, 2, "cid", 1)
			}
			c.wantError("CAPPED", "lb_merge", slices.Concat(sum, both), "sum", 1, 1)
			c.wantError("CAPPED", "lb_merge", slices.Concat(sum, both), "min", 1, 1)
			c.wantError("CAPPED", "lb_merge", slices.Concat(sum, both), "max", 1, -1)
		})
		c.want("[1]", "lb_submit_many", both, "incr", 1, "ann", 1)
		c.want("2", "lb_merge", slices.Concat(sum, both), "max", 1, 1)
		c.want("2", "lb_merge", slices.Concat(sum, capped), "sum", 1)

		c.call("lb_create", capped)
		c.want("[1 5 1 -1 3]", "lb_submit", capped, "cid", 5, "incr")
		c.want("2", "lb_merge", slices.Concat(sum, both), "sum", 1, 1)
	})
}

package patterns

// What the models of budgets and balances leave out: many holds, large amounts, memory and earlier releases.

import (
	"fmt"
	"testing"
)

// slowBucket holds 1,000 tokens, and gains none in a test.
func slowBucket(args ...any) []any { return append(args, 1000, 1000, 365*day) }

func TestSettleAfterManyExpiredHolds(t *testing.T) {
	stopped(t, func(_ *testing.T, c *caller) {
		k := keys("bucket", "holds", "costs")
		for i := range 350 {
			c.call("rl_reserve", k, append(slowBucket(i, 2), 10+i)...)
		}
		c.pass(1000)
		c.want("[1 -5 497 2]", "rl_settle", k, slowBucket(349, 5)...) // 100 holds and its own come back
		c.call("rl_reserve", k, append(slowBucket(348, 2), day)...)
		c.want("[1 -5 892 2]", "rl_settle", k, slowBucket(0, 5)...)
		c.want("[1 -3 985 1]", "rl_settle", k, slowBucket(348, 5)...)
		c.unchanged("a repeat", func() { c.want("[0 0 985 0]", "rl_settle", k, slowBucket(349, 5)...) })
	})
}

func TestExpiredHoldIsNotRefundedToARefilledBucket(t *testing.T) {
	stopped(t, func(_ *testing.T, c *caller) {
		k := keys("bucket", "holds", "costs")
		c.call("rl_reserve", k, "a", 8, 10, 10, 1000, 100)
		c.pass(5000)
		c.want("[0 10 0 -1 1000]", "rl_token_bucket", k[:1], 10, 10, 1000, 10)
		c.want("[1 10 0 1000 1000]", "rl_reserve", k, "b", 8, 10, 10, 1000, 100)
		c.want("[1 -3 0 2]", "rl_settle", k, "a", 3, 10, 10, 1000)
	})
}

func TestRecordsOfHoldsAreBounded(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		budget, balance := keys("bucket", "holds", "costs"), keys("account", "account:holds", "account:costs")
		c.call("balance_top_up", balance[:1], "payment", 1000)
		for i := range 300 {
			c.pass(budgetRetention / 10)
			c.call("rl_reserve", budget, i, 1, 10, 10, 1000, 1000)
			c.call("rl_settle", budget, i, 1, 10, 10, 1000)
			c.call("balance_reserve", balance, i, 1, 1000)
			c.call("balance_settle", balance, i, 1, budgetRetention)
		}
		for _, k := range [][]string{budget, balance} {
			if holds, costs := c.rdb.ZCard(ctx, k[1]).Val(), c.rdb.HLen(ctx, k[2]).Val(); holds != 10 || costs != 10 {
				t.Errorf("%s keeps %d and %d entries, want the 10 of its retention", k[0], holds, costs)
			}
		}
		c.pass(budgetRetention + 1)
		c.want("0", "balance_reap", balance)
		if left := c.rdb.Keys(ctx, "*").Val(); fmt.Sprint(left) != "[account]" {
			t.Errorf("the keys %v are left, want only the account", left)
		}
		c.pass(400 * day)
		c.want("[0 700]", "balance_top_up", balance[:1], "payment", 1000)
	})
}

func TestBalanceWithManyExpiredHolds(t *testing.T) {
	stopped(t, func(_ *testing.T, c *caller) {
		k := keys("account", "holds", "costs")
		c.call("balance_top_up", k[:1], "payment", 700)
		for i := range 700 {
			c.call("balance_reserve", k, i, 1, 10+i)
		}
		c.pass(1000)
		c.want("[700 600 100 600]", "balance_get", k)
		c.unchanged("a denied hold", func() { c.want("[0 100 600]", "balance_reserve", k, "large", 690, day) })
		c.want("200", "balance_reap", k)
		c.want("[2 690]", "balance_settle", k, 699, 10)
		c.want("[1 0 0]", "balance_reserve", k, "large", 690, day)
	})
}

func TestBalanceIsExactToItsLimit(t *testing.T) {
	each(t, func(_ *testing.T, c *caller) {
		const most = 1_000_000_000_000_000
		k := keys("account", "holds", "costs")
		c.want("[1 999999999999999]", "balance_top_up", k[:1], "a", most-1)
		c.want("[1 1 0]", "balance_reserve", k, "x", most-2, day)
		c.unchanged("a refused call", func() {
			c.wantError("OVERFLOW", "balance_top_up", k[:1], "b", 2)
			for _, amount := range []any{most + 1, "999999999999999.01", "1e3", "0x10", -1} {
				c.wantError("BADARG", "balance_top_up", k[:1], "b", amount)
				c.wantError("BADARG", "balance_settle", k, "x", amount)
			}
			c.wantError("BADARG", "balance_reserve", k, "\x00record\x00x", 1, day)
		})
		c.call("balance_reserve", k, "y", 1, day)
		c.want("[1 -1]", "balance_settle", k, "x", most)
		c.unchanged("a refused call", func() { c.wantError("OVERFLOW", "balance_settle", k, "y", most) })
		c.want("[1 -1000000000000000]", "balance_settle", k, "y", most-1)
		c.want("[1 0]", "balance_top_up", k[:1], "b", most)
	})
}

// 0.7.0 stores and reads holds as 0.2.0 does. A client in script mode runs those functions on the keys of today's.
func TestHoldsOfAnEarlierRelease(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		old, k := c.release(), keys("bucket", "holds", "costs")
		wantOld := func(want, name string, args ...any) {
			t.Helper()
			if got := text(old(name, k, args...)); !matches(want, got) {
				t.Fatalf("the earlier %s %v = %s, want %s", name, args, got, want)
			}
		}
		for _, id := range []string{"a", "b", "c"} {
			old("rl_reserve", k, append(slowBucket(id, 100), 1000)...)
		}
		c.want("1", "rl_extend", k, append(slowBucket("b"), 5000)...)
		c.want("[1 90 790 1]", "rl_settle", k, slowBucket("a", 10)...)
		wantOld("[0 0 790]", "rl_settle", slowBucket("a", 10)...)
		c.pass(2000)
		c.call("rl_reserve", k, append(slowBucket("d", 100), 1000)...) // c leaves a record
		wantOld("[1 80 870]", "rl_settle", slowBucket("b", 20)...)
		c.want("[0 0 870 -1]", "rl_settle", k, slowBucket("b", 20)...)
		c.pass(2000)
		wantOld("[0 1000 870 -1 *]", "rl_reserve", append(slowBucket("a", 100), 1000)...) // d leaves no record
		c.want("[1 -30 840 2]", "rl_settle", k, slowBucket("c", 30)...)
		c.want("[0 0 840 -1]", "rl_settle", k, slowBucket("d", 40)...)
		c.want("[1 50 890 1]", "rl_settle", k, slowBucket("a", 50)...)
	})
}

func TestHoldersOfAHoldAreBounded(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		k := keys("account", "holds", "costs")
		c.call("balance_top_up", k[:1], "payment", 10)
		for i := range 100 {
			c.want("[1 2 0]", "balance_reserve", k, "a", 8, 1000, i)
		}
		if size := len(c.rdb.HGet(ctx, k[2], "a").Val()); size > 300 {
			t.Errorf("the hold takes %d bytes", size)
		}
		for i := range 99 {
			c.want("0", "balance_cancel", k, "a", i)
		}
		c.want("[1 2]", "balance_settle", k, "a", 8, day, 99)
	})
}

func TestRefundsAreForgottenWithTheirCharge(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		k := keys("account", "holds", "costs")
		c.call("balance_top_up", k[:1], "payment", 10)
		for range 2 {
			c.want("[1 2 2 0]", "balance_charge", k, "a", 8, day)
			c.pass(day - 1)
			c.want("[1 8 10]", "balance_refund", k, "a", 8, "part")
			c.pass(1)
			c.want("[-1 0 10]", "balance_refund", k, "a")
		}
		c.want("0", "balance_reap", k)
		if left := c.rdb.Keys(ctx, "*").Val(); fmt.Sprint(left) != "[account]" {
			t.Errorf("the keys %v are left, want only the account", left)
		}
	})
}

func TestLapsedAttemptOutlastsARetryThatFails(t *testing.T) {
	stopped(t, func(_ *testing.T, c *caller) {
		k := keys("account", "holds", "costs")
		c.call("balance_top_up", k[:1], "payment", 10)
		c.want("[1 2 0]", "balance_reserve", k, "a", 8, 1000, "first")
		c.pass(1000)
		c.want("[1 2 0]", "balance_reserve", k, "a", 8, 1000, "retry")
		c.want("1", "balance_cancel", k, "a", "retry")
		c.want("[10 0 10 0]", "balance_get", k)
		c.want("[2 2]", "balance_settle", k, "a", 8, day, "first")
	})
}

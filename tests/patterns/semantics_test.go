// What single functions promise beyond the rules and the models: each on a case that tells right from wrong.
package patterns

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/evald/evald/scripts"
)

// A cost of 0 looks: whatever the state, nothing is written.
func TestCostZeroWritesNothing(t *testing.T) {
	functions(t, func(t *testing.T, c *caller, fn scripts.Function, e example) {
		for i, p := range fn.Args {
			look := p.Name == "cost" || p.Name == "most" || p.Name == "weight" || p.Name == "estimate" || p.Name == "by" || fn.Name == "stock_reserve" && p.Name == "n"
			if !look {
				continue
			}
			args := append([]any{}, e.args...)
			for len(args) <= i {
				args = append(args, "") // an optional argument that the example leaves out
			}
			for at := range args {
				if q, _, _ := scripts.At(fn.Args, at); q == p {
					args[at] = 0
				}
			}
			for range 2 { // of nothing, then of what the example leaves
				c.unchanged("cost 0", func() { c.call(fn.Name, e.keys, args...) })
				c.call(fn.Name, e.keys, e.args...)
			}
		}
	})
}

// Leaky bucket: delays grow by one interval per unit, and a denied call is told when it would be taken.
func TestModelLeaky(t *testing.T) {
	models(t, func(m *modeler) func() {
		const unit, most = 3334, 12 // us per call of 3 in 10 ms, longest delay in ms
		free := int64(0)
		return func() {
			m.sometimes(5, 8)
			cost := m.rng.Int64N(3)
			got, now := m.timed("rl_leaky", keys("q:{m}"), 3, 10, most, cost)
			wait := max(0, free-now)
			want := fmt.Sprintf("[0 %d %d]", (wait+999)/1000, (wait+unit-1)/unit)
			if wait > most*1000 {
				want = fmt.Sprintf("[1 %d %d]", (wait-most*1000+999)/1000, (wait+unit-1)/unit)
			} else if cost > 0 {
				free = max(free, now) + cost*unit
			}
			m.check(got, want, "leaky", cost)
		}
	})
}

// Concurrency: the calls in progress never exceed the maximum, retry_after is the end of a lease.
func TestModelConcurrency(t *testing.T) {
	models(t, func(m *modeler) func() {
		calls := map[string]int64{}
		return func() {
			m.sometimes(5, 8)
			id, lease := fmt.Sprint("c", m.rng.IntN(6)), m.rng.Int64N(12)+1
			got, now := m.timed("rl_concurrency", keys("c:{m}"), id, 3, lease)
			ms, first, last := now/1000, int64(math.MaxInt64), now/1000
			for k, until := range calls {
				if until <= ms {
					delete(calls, k)
					continue
				}
				first, last = min(first, until), max(last, until)
			}
			if _, mine := calls[id]; !mine && len(calls) == 3 {
				m.check(got, fmt.Sprintf("[1 3 0 %d %d]", first-ms, last-ms), "concurrency", id)
				return
			}
			calls[id] = max(calls[id], ms+lease)
			m.check(got, fmt.Sprintf("[0 3 %d -1 %d]", 3-len(calls), max(last, calls[id])-ms), "concurrency", id)
		}
	})
}

// Penalties: blocks double up to the maximum, and a call during one changes nothing.
func TestPenalty(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		k := keys("s:{a}", "b:{a}")
		for i, want := range []int64{0, 0, 6, 12, 20, 20} {
			v := c.ints("rl_penalty", k, 3, 60000, 6, 20)
			if blocked := want > 0; v[0] == 1 != blocked || v[1] != int64(i+1) || blocked && v[2] != want {
				t.Fatalf("strike %d: %v, want a block of %d ms", i+1, v, want)
			}
			c.pass(want + 1)
		}
		if v := c.ints("rl_penalty", k, 3, 60000, 6, 20, 0); v[0] != 0 || v[1] != 6 {
			t.Fatal(v)
		}
	})
}

// XFetch: with the random number given, the decision is the formula's.
func TestXFetch(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		k := keys("c:{a}")
		c.want("[nil 0 1 0]", "cache_get_xfetch", k, 1)
		c.call("cache_get_or_lease", k, "me", 60000)
		c.call("cache_fill", k, "me", "v", 60000, 0, 0, 30000)
		for _, x := range []struct {
			beta, random float64
			refresh      int64
		}{{1, 1, 0}, {1, 0.5, 0}, {1, 0.1, 1}, {0, 0.0001, 0}, {4, 0.5, 1}} { // 30 s * beta * -ln(random) against 60 s
			if v := c.call("cache_get_xfetch", k, x.beta, x.random).([]any); v[0] != "v" || v[2] != x.refresh {
				t.Errorf("%+v: %v", x, v)
			}
		}
		refreshes := 0
		for range 300 {
			if c.call("cache_get_xfetch", k, 2).([]any)[2] == int64(1) {
				refreshes++
			}
		}
		if refreshes < 50 || refreshes > 170 { // e^-1 of 300 is 110
			t.Errorf("%d of 300 were told to refresh", refreshes)
		}
	})
}

func TestIdempotencyStates(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		k := keys("i:{a}")
		c.want("[started 0  ]", "idem_begin", k, "t1", "p", 60000)
		c.want("[started 0  ]", "idem_begin", k, "t1", "p", 60000)
		c.want("[mismatch 0  ]", "idem_begin", k, "t2", "q", 60000)
		if v := c.call("idem_begin", k, "t2", "p", 60000).([]any); v[0] != "in_flight" || v[1].(int64) < 59000 {
			t.Fatal(v)
		}
		c.want("0", "idem_complete", k, "t2", "200", "x", 1000)
		c.want("0", "idem_abort", k, "t2")
		c.want("1", "idem_complete", k, "t1", "200", "body", 60000)
		c.want("1", "idem_complete", k, "t1", "500", "again", 60000)
		c.want("0", "idem_abort", k, "t1")
		c.want("[done 0 200 body]", "idem_begin", k, "t3", "p", 60000)
		c.want("[started 0  ]", "idem_begin", keys("j:{a}"), "t1", "p", 5)
		c.pass(7)
		c.want("[started 0  ]", "idem_begin", keys("j:{a}"), "t2", "p", 60000)
		c.want("0", "idem_complete", keys("j:{a}"), "t1", "200", "late", 1000)
		c.want("1", "idem_abort", keys("j:{a}"), "t2")
	})
}

func TestOnceAndDecay(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		c.want("[1 0]", "once", keys("o:{a}"), 10)
		if v := c.ints("once", keys("o:{a}"), 10); v[0] != 0 || v[1] < 1 || v[1] > 11 {
			t.Fatal(v)
		}
		c.pass(11)
		c.want("[1 0]", "once", keys("o:{a}"), 10)
		c.want("[1 0]", "once", keys("q:{a}"), 60000, "quiet")
		c.want("[0 60001]", "once", keys("q:{a}"), 60000, "quiet")

		start := c.now()
		c.want("8", "counter_decay", keys("d:{a}"), 8, 20)
		added := c.now() // on a busy machine some milliseconds after start
		c.pass(20)
		before := c.now()
		v, _ := strconv.ParseFloat(c.call("counter_decay", keys("d:{a}"), 0, 20).(string), 64)
		after := c.now()
		low, high := 8*math.Exp2(-float64(after-start+1000)/20000), 8*math.Exp2(-float64(before-added-1000)/20000)
		if v < low || v > high {
			t.Fatalf("8 is %g after %d ms with a half-life of 20 ms, want %g to %g", v, (after-start)/1000, low, high)
		}
	})
}

// Merging boards with parts builds metadata, dense ranks and the order of ties anew.
func TestMerge(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		o := []any{"desc", "dense", "first"}
		a, b, sum := c.board("x", o...), c.board("x", o...), c.board("x", o...)
		for i, m := range []string{"ann", "bob", "cid"} {
			c.call("lb_submit", a, m, []int{5, 7, 7}[i], "set", "from a")
		}
		c.call("lb_submit", b, "ann", 1, "set", "from b")
		c.call("lb_submit", b, "dan", 3.5)
		c.call("lb_submit", sum, "old", 99)
		all := slices.Concat(sum, a, b)
		if n := c.int("lb_merge", all, "sum", 1, 2); n != 4 {
			t.Fatal(n)
		}
		c.want("[4 1 bob 7 from a 1 cid 7 from a 1 ann 7 from a 1 dan 7 nil]", "lb_top", sum)
		if n := c.int("lb_merge", all, "max", 1, 2); n != 4 {
			t.Fatal(n)
		}
		c.want("[4 1 bob 7 from a 1 cid 7 from a 1 dan 7 nil 2 ann 5 from a]", "lb_top", sum)
		old := keys("lb:{x}:o", "lb:{x}:o:info", "lb:{x}:o:scores")
		c.want("[1 3]", "lb_rollover", slices.Concat(a, old), 60000)
		c.call("lb_submit", a, "eve", 1)
		c.unchanged("a second rollover", func() {
			c.wantError("EXISTS", "lb_rollover", slices.Concat(a, old), 60000)
		})
		// Boards without more than a sorted set are merged by one command, whatever their order.
		x, y, plain := c.board("x"), c.board("x", "asc", "competition"), c.board("x", "asc")
		c.call("lb_submit_many", slices.Concat(x, y), "best", 1, "ann", 5, 2, "ann", 7, 2, "bob", 1)
		c.want("2", "lb_merge", slices.Concat(plain, x, y), "sum", 1, 1)
		c.want("[2 1 bob 1 nil 2 ann 12 nil]", "lb_top", plain)
	})
}

// A board keeps its options: whoever reads or writes it need not know them, and cannot mangle it.
func TestBoardOptions(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		b := c.board("o", "asc", "dense", "first", 3)
		for i, m := range []string{"ann", "bob", "cid", "dan", "eve"} {
			c.call("lb_submit", b, m, []int{5, 7, 7, 9, 1}[i])
		}
		c.want("[3 1 eve 1 nil 2 ann 5 nil 3 bob 7 nil]", "lb_top", b)
		c.wantError("BADARG", "lb_top", b[:2])                                 // its third key is missing
		c.wantError("BADARG", "lb_top", append(c.board("o"), "lb:{o}:scores")) // one has no third key
		c.wantError("CONFLICT", "lb_create", b, "desc", "dense", "first")      // its members are stored in this order
		c.wantError("CONFLICT", "lb_create", b[:2], "asc", "ordinal", "first") // the third key would be left behind
		c.want("0", "lb_create", b, "asc", "dense", "first", 0)
		c.want("[1 7 4 -1 4]", "lb_submit", b, "dan", 7)
		c.wantError("NOBOARD", "lb_submit", keys("lb:{o}:none", "lb:{o}:none:info"), "ann", 1)
		c.want("[0]", "lb_top", keys("lb:{o}:none", "lb:{o}:none:info"))

		plain := keys("lb:{o}:plain", "lb:{o}:plain:info")
		c.rdb.Do(ctx, "ZADD", plain[0], 1, "a", 2, "b")
		c.wantError("NOBOARD", "lb_top", plain)
		c.wantError("CONFLICT", "lb_create", plain, "desc", "ordinal", "first")
		c.want("1", "lb_create", plain, "asc")
		c.want("[2 1 a 1 nil 2 b 2 nil]", "lb_top", plain)
	})
}

// An archive that keeps the first rows has all that belongs to them, and nothing else is left of the season.
func TestRolloverTop(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		b := c.board("t", "desc", "dense", "first", 100)
		options := c.rdb.HGetAll(ctx, b[1]).Val()
		var archive []string
		for _, k := range b {
			archive = append(archive, k+":old")
		}
		for i, m := range []string{"ann", "bob", "cid", "dan", "eve"} {
			c.call("lb_submit", b, m, []int{5, 7, 7, 9, 1}[i], "set", "of "+m)
		}
		c.want("[1 3]", "lb_rollover", slices.Concat(b, archive), 60000, 3)
		if left := c.rdb.HGetAll(ctx, b[1]).Val(); c.rdb.Exists(ctx, b[0], b[2]).Val() != 0 || !maps.Equal(left, options) {
			t.Fatalf("%v is left of the season, want its options %v", left, options)
		}
		c.want("[3 1 dan 9 of dan 2 bob 7 of bob 2 cid 7 of cid]", "lb_top", archive)
		for _, k := range archive {
			if ttl := c.rdb.PTTL(ctx, k).Val(); ttl <= 0 {
				t.Errorf("%s lives %v", k, ttl)
			}
		}
		// The archive is a board like another: a new tie comes last.
		c.call("lb_submit", archive, "fay", 7)
		c.want("[4 1 dan 9 of dan 2 bob 7 of bob 2 cid 7 of cid 2 fay 7 nil]", "lb_top", archive)

		low, old := c.board("u", "asc"), keys("lb:{u}:old", "lb:{u}:old:info")
		c.rdb.Do(ctx, "ZADD", low[0], 1, "a", 2, "b", 3, "c")
		c.want("[1 2]", "lb_rollover", slices.Concat(low, old), 0, 2)
		c.want("[2 1 a 1 nil 2 b 2 nil]", "lb_top", old)
		c.wantError("BADARG", "lb_rollover", slices.Concat(low, old), 0, 1001)
	})
}

// A board of a season expires as a whole, whenever its parts came to be.
func TestBoardExpires(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		at := c.now()/1000 + 60000
		b := c.board("e", "desc", "dense", "first", 0, at)
		c.call("lb_submit", b, "ann", 1)
		c.call("lb_submit", b, "bob", 1, "set", "meta comes late")
		for _, k := range b {
			if got, _ := c.rdb.Do(ctx, "PEXPIRETIME", k).Int64(); got != at {
				t.Errorf("%s expires at %d, want %d", k, got, at)
			}
		}
		c.call("lb_trim", b, 0, 10)
		c.call("lb_submit", b, "cid", 1) // the sorted set is a new one
		if got, _ := c.rdb.Do(ctx, "PEXPIRETIME", b[0]).Int64(); got != at {
			t.Errorf("the new set expires at %d, want %d", got, at)
		}
		c.wantError("BADARG", "lb_create", b, "desc", "dense", "first", 0, 1)
		// An archive for ever outlives the season's end.
		archive := keys("lb:{e}:old", "lb:{e}:old:info", "lb:{e}:old:scores")
		c.want("[1 1]", "lb_rollover", slices.Concat(b, archive), 0)
		for _, k := range archive {
			if ttl := c.rdb.PTTL(ctx, k).Val(); ttl != -1 {
				t.Errorf("%s lives %v", k, ttl)
			}
		}
	})
}

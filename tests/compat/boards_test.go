package compat

// Leaderboards and sessions of the first release: their data is served, and their calls are refused.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
)

func newClient(t *testing.T, addr string) *client.Client {
	rdb := redis.NewClient(&redis.Options{Addr: addr})
	t.Cleanup(func() { rdb.Close() })
	c := client.New(rdb, client.Options{})
	check(t, c.Ensure(t.Context()))
	return c
}

func (k boardKind) options() client.BoardOptions {
	return client.BoardOptions{Ascending: k.order == "asc", Ranks: client.Ranks(k.ranks), FirstCome: k.has("f")}
}

// adopting runs the recorded reads of a fixture. It replaces a legacy lb_top by lb_create and today's call, whose rows have a column
// for metadata even if the board has none.
func adopting(c *proctest.Conn) func(line string) reply.Value {
	return func(line string) reply.Value {
		for _, kind := range boardKinds() {
			if top := kind.top("a"); line == top.legacy {
				c.Do(kind.create()[0])
				rows := c.Do(top.current)
				if !kind.has("m") {
					rows.Elems = slices.DeleteFunc(rows.Elems, func(v reply.Value) bool { return text(v) == "nil" })
				}
				return rows
			}
		}
		return try(c, line)
	}
}

// The Go client reads the same from the boards of the first release as from those of format 4.
func TestClientOnLegacyBoards(t *testing.T) {
	bin := proctest.Build(t)
	use := func(f fixture) facts {
		p, _ := f.open(t, bin, f.extract(t), time.Hour)
		c, ctx, results := newClient(t, p.Addr), t.Context(), facts{}
		for _, kind := range boardKinds() {
			note := func(values ...any) {
				err, _ := values[len(values)-1].(error)
				check(t, err)
				results[fmt.Sprint(kind, len(results))] = fmt.Sprintln(values...)
			}
			board := func(name string) *client.Board { return client.NewBoard(c, kind.parts, name, kind.options()) }
			a := board("a")
			note(a.Top(ctx, 10))
			note(a.Submit(ctx, "al", 1, client.Best, ""))
			note(client.SubmitAll(ctx, []*client.Board{a, board("b")}, "di", 2, client.Increment))
			note(a.Page(ctx, 1, 3))
			note(a.Rank(ctx, "bob"))
			note(a.Around(ctx, "bob", 1, 1))
			note(a.RanksOf(ctx, "m", "cy"))
			note(a.ByScore(ctx, 1, 2, 10))
			note(a.Percentile(ctx, 2))
			note(a.ScoreAt(ctx, 75))
			note(board("sum").MergeFrom(ctx, client.Sum, nil, a, board("b")))
			note(board("sum").Top(ctx, 10))
			note(a.Remove(ctx, "cy"))
			note(a.Trim(ctx, 3))
			note(a.RolloverTop(ctx, "x", time.Hour, 2))
			note(board("x").Top(ctx, 10))
		}
		return results
	}
	compare(t, use("store-4"), use("store-1"))
}

// After lb_create, a history has the same replies on the boards of the first release as on those of format 4.
func TestHistoriesOnLegacyBoards(t *testing.T) {
	bin := proctest.Build(t)
	use := func(f fixture) facts {
		_, c := f.open(t, bin, f.extract(t), time.Hour)
		var scenario []string
		for seed, kind := range slices.Repeat(boardKinds(), 3) {
			for _, line := range kind.create() {
				c.Do(line)
			}
			for _, call := range kind.history(uint64(seed)) {
				// Each history needs archives of its own.
				scenario = append(scenario, strings.NewReplacer("}:x", fmt.Sprint("}:x", seed), "}:y", fmt.Sprint("}:y", seed)).Replace(call.current))
			}
		}
		return play(c, scenario, unchanged)
	}
	compare(t, use("store-4"), use("store-1"))
}

func TestLegacyCallsAreRefused(t *testing.T) {
	f := fixture("store-1")
	_, c := f.open(t, proctest.Build(t), f.extract(t), time.Hour)
	calls := []string{
		"FCALL sess_create 2 sess:idx sess:77aa 77aa 60000 90000 5 oldest name Ann",
		"FCALL sess_create 2 sess:{u1}:idx sess:{u1}:1 1 60000 90000 5 oldest", // both keys contain the id
		"FCALL sess_create 2 index session id 60000 90000 5 oldest",
		"FCALL lb_remove 2 z z:meta m ann", "FCALL_RO lb_rank 2 z z:meta m ann desc ordinal",
	}
	for seed, kind := range boardKinds() {
		calls = append(calls, kind.call("FCALL_RO lb_around", "a", "", "P 7 1 1 O R").legacy) // a member that is a number
		for _, call := range kind.history(uint64(seed)) {
			calls = append(calls, call.legacy)
		}
	}
	wantRefusals := func(boards string) {
		before := c.Do("DEBUG DIGEST").Text
		for _, call := range calls {
			for _, line := range []string{call, bySHA(call)} {
				if got := try(c, line); got.Kind != '-' {
					t.Errorf("%s boards: %s = %s, want an error", boards, line, text(got))
				}
			}
		}
		if c.Do("DEBUG DIGEST").Text != before {
			t.Errorf("%s boards: a refused call has changed the data", boards)
		}
	}
	c.Do("ZADD z 1 ann 2 order")
	c.Do("HSET z:meta ann Ann order Order") // a member that is named like an option
	wantRefusals("old")
	for _, kind := range boardKinds() {
		c.Do(kind.create()[0])
	}
	wantRefusals("adopted")
	c.Do("FLUSHALL")
	wantRefusals("missing")
}

func TestAdoptedBoards(t *testing.T) {
	addr := start(t, proctest.Build(t), "--in-memory", "--dir", t.TempDir()).Addr
	stopClock(proctest.Dial(t, addr), 0)
	for name, steps := range map[string][]string{
		"the expiry stays": {
			"ZADD @ 1 9007199254740990:ann", `HSET @:stamps "" 1 ann 9007199254740990:ann`,
			"PEXPIREAT @ 3471292900000", "PEXPIREAT @:stamps 3471292900000",
			"FCALL lb_create 2 @ @:info desc ordinal first",
			"PEXPIRETIME @:stamps => 3471292900000", "PEXPIRETIME @:info => 3471292900000",
		},
		"other ties are refused": {
			"ZADD @ 1 9007199254740990:ann", `HSET @:stamps "" 1 ann 9007199254740990:ann`,
			"FCALL lb_create 2 @ @:info => -CONFLICT",
		},
		"options that were stored without the parts": {
			"ZADD @ 2 ann 1 bob", "HSET @:meta ann old bob old",
			"HSET @:info order desc ranks ordinal ties name cap 0 expire_at 0 meta 1 m:bob new",
			"FCALL lb_create 2 @ @:info", `FCALL lb_top 2 @ @:info => [2 1 "ann" "2" "old" 2 "bob" "1" "new"]`,
			"FCALL lb_remove 2 @ @:info ann bob", "EXISTS @:meta => 0",
		},
		"a hash next to an ordinary sorted set is left alone": {
			"ZADD z 1 ann", "HSET z:meta ann mine", "FCALL lb_create 2 z z:info", "FCALL lb_remove 2 z z:info ann",
			"HLEN z:meta => 1",
		},
		"the only score of a dense board changes": {
			"FCALL lb_create 3 @ @:info @:scores desc dense name 0 3471292900000",
			"FCALL lb_submit 3 @ @:info @:scores ann 1", "FCALL lb_submit 3 @ @:info @:scores ann 2",
			"PEXPIRETIME @:scores => 3471292900000",
		},
		"permissions for the named keys suffice": {
			"ACL SETUSER narrow on nopass +@all ~lb:{g}:b ~lb:{g}:b:info", "AUTH narrow any",
			"ZADD @ 1 ann", "FCALL lb_create 2 @ @:info", "FCALL lb_submit 2 @ @:info ann 2", "ACL LOG => []",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := proctest.Dial(t, addr)
			c.Do("FLUSHALL")
			for _, step := range steps {
				line, want, checked := strings.Cut(strings.ReplaceAll(step, " @", " lb:{g}:b"), " => ")
				if !checked {
					c.Do(line)
				} else if got := text(try(c, line)); got != want {
					t.Errorf("%s: got %s, want %s", line, got, want)
				}
			}
		})
	}
}

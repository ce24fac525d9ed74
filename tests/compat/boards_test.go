package compat

// Leaderboards that legacy calls and today's calls share.

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/redistest"
)

func newClient(t *testing.T, addr string) *client.Client {
	rdb := redis.NewClient(&redis.Options{Addr: addr})
	t.Cleanup(func() { rdb.Close() })
	c := client.New(rdb, client.Options{})
	check(t, c.Ensure(t.Context()))
	return c
}

func (k boardKind) options(deprecated bool) client.BoardOptions {
	o := client.BoardOptions{Ascending: k.order == "asc", Ranks: client.Ranks(k.ranks), FirstCome: k.has("f")}
	if deprecated {
		//lint:ignore SA1019 these options are under test
		o.Meta, o.Dense = k.has("m"), k.has("d")
	}
	return o
}

// The Go client reads the same from the boards of the first release as from those of format 4, with either options.
func TestClientOnLegacyBoards(t *testing.T) {
	bin := proctest.Build(t)
	use := func(f fixture, deprecated bool) facts {
		p, _ := f.open(t, bin, f.extract(t), time.Hour)
		c, ctx, results := newClient(t, p.Addr), t.Context(), facts{}
		for _, kind := range boardKinds() {
			note := func(values ...any) {
				err, _ := values[len(values)-1].(error)
				check(t, err)
				results[fmt.Sprint(kind, len(results))] = fmt.Sprintln(values...)
			}
			board := func(name string) *client.Board { return client.NewBoard(c, kind.parts, name, kind.options(deprecated)) }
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
	want := use("store-4", false)
	compare(t, want, use("store-1", false))
	compare(t, want, use("store-1", true))
	compare(t, want, use("store-4", true))
}

// A history begins with legacy calls. After lb_create it mixes both forms. Each call must reply as in a history that
// has only its form.
func TestMixedBoardCalls(t *testing.T) {
	t.Run("evald", func(t *testing.T) { mixBoardCalls(t, proctest.Start(t, proctest.Build(t))) })
	t.Run("redis", func(t *testing.T) { mixBoardCalls(t, redistest.Start(t)) })
}

func mixBoardCalls(t *testing.T, addr string) {
	newClient(t, addr)
	c := proctest.Dial(t, addr)
	for seed, kind := range slices.Repeat(boardKinds(), 6) {
		calls, r := kind.history(uint64(seed)), rand.New(rand.NewPCG(uint64(seed), 2))
		play := func(createAt int, legacy func(i int) bool) (replies []string) {
			c.Do("FLUSHALL")
			for i, call := range calls {
				if i == createAt {
					for _, line := range kind.create() {
						c.Do(line)
					}
				}
				replies = append(replies, text(c.Do(call.form(legacy(i)))))
			}
			return replies
		}
		want := map[bool][]string{true: play(-1, func(int) bool { return true }), false: play(0, func(int) bool { return false })}
		createAt, legacy := r.IntN(len(calls)/2-1), map[int]bool{}
		for i := range calls {
			legacy[i] = i < createAt || r.IntN(2) == 0
		}
		for i, got := range play(createAt, func(i int) bool { return legacy[i] }) {
			if got != want[legacy[i]][i] {
				t.Fatalf("seed %d, %s: got %s, want %s", seed, calls[i].form(legacy[i]), got, want[legacy[i]][i])
			}
		}
	}
}

func TestAdoptedBoards(t *testing.T) {
	addr := start(t, proctest.Build(t), "--in-memory", "--dir", t.TempDir()).Addr
	stopClock(proctest.Dial(t, addr), 0)
	for name, steps := range map[string][]string{
		"the expiry stays": {
			"FCALL lb_submit 2 @ @:stamps f ann 1 set desc 0 3471292900000",
			"FCALL lb_create 2 @ @:info desc ordinal first",
			"PEXPIRETIME @:stamps => 3471292900000", "PEXPIRETIME @:info => 3471292900000",
		},
		"other ties are refused": {
			"FCALL lb_submit 2 @ @:stamps f ann 1 set desc 0 0", "FCALL lb_create 2 @ @:info => -CONFLICT",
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
			"ACL SETUSER narrow on nopass +@all ~lb:{g}:b", "AUTH narrow any", "FCALL lb_submit 1 @ - ann 1 set desc 0 0",
			"ACL LOG => []",
		},
		"bad legacy calls write nothing": {
			"FCALL lb_submit 1 @ - ann 1 set up 0 0 => -BADARG", "FCALL lb_submit 1 @ - ann 1 set desc 0 0 Ann => -BADARG",
			"FCALL lb_submit 1 @ - ann 1 set desc 0 5 => -BADARG", "FCALL lb_submit 1 @ m ann 1 set desc 0 0 => -BADARG",
			"FCALL lb_top 1 @ - desc dense 10 => -BADARG", "FCALL lb_rollover 2 @ @ - 0 => -BADARG",
			"FCALL lb_merge 0 - desc sum 1 => -BADARG", "DBSIZE => 0",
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

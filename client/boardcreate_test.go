package client

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testseed"
)

func TestMissingBoardLeavesOthersAlone(t *testing.T) {
	both(t, func(t *testing.T, c *Client) {
		ctx, group := t.Context(), name()
		month := NewBoard(c, group, "month", BoardOptions{Ranks: Competition, Cap: 100, ExpireAt: time.Now().Add(time.Hour)})
		for i := range 50 {
			if _, err := month.Submit(ctx, fmt.Sprint(i), float64(i), Best, ""); err != nil {
				t.Fatal(err)
			}
		}
		want := c.rdb.HGetAll(ctx, month.keys[1]).Val()
		board := func(name string) *Board { return NewBoard(c, group, name, BoardOptions{Cap: 10}) }
		_, submitErr := SubmitAll(ctx, []*Board{board("day"), board("month")}, "ann", 99, Best)
		merged, mergeErr := board("year").MergeFrom(ctx, Max, nil, board("month"), board("missing"))
		_, total, err := month.Page(ctx, 0, 1)
		if err := errors.Join(submitErr, mergeErr, err); err != nil || total != 51 || merged != 10 {
			t.Errorf("got %d members in the month and %d in the year (%v), want 51 and 10", total, merged, err)
		}
		got, ttl := c.rdb.HGetAll(ctx, month.keys[1]).Val(), c.rdb.TTL(ctx, month.keys[0]).Val()
		if !maps.Equal(got, want) || ttl <= 0 {
			t.Errorf("got the options %v and the TTL %v, want %v and about an hour", got, ttl, want)
		}
		if c.rdb.Exists(ctx, board("missing").keys...).Val() != 0 {
			t.Error("the merge has made its missing source")
		}
	})
}

func TestOnlyScoresMakeBoards(t *testing.T) {
	c, ctx := dial(t, Options{}), t.Context()
	b := newBoard(c)
	for what, call := range map[string]func() (int64, error){
		"Remove":    func() (int64, error) { return b.Remove(ctx, "ann") },
		"Trim":      func() (int64, error) { return b.Trim(ctx, 1) },
		"Rollover":  func() (int64, error) { return b.Rollover(ctx, name(), 0) },
		"MergeFrom": func() (int64, error) { return b.MergeFrom(ctx, Sum, nil, newBoard(c)) },
	} {
		n, err := call()
		if made := c.rdb.Del(ctx, b.keys...).Val(); n != 0 || err != nil || made != 0 {
			t.Errorf("%s: got %d, %v and %d keys, want 0 and no key", what, n, err, made)
		}
	}
	if _, err := SubmitAll(ctx, []*Board{b}, "ann", math.NaN(), Best); err == nil || c.rdb.Exists(ctx, b.keys...).Val() != 0 {
		t.Errorf("a bad score: got %v, want an error and no board", err)
	}
}

// A week and three days, each with or without dense ranks, and each day played or not.
func TestMergeWithMissingDays(t *testing.T) {
	c, ctx := dial(t, Options{}), t.Context()
	for bits := range 1 << 7 {
		var boards []*Board
		group, want := name(), int64(0)
		for i := range 4 {
			b := NewBoard(c, group, name(), BoardOptions{Ranks: []Ranks{Ordinal, Dense}[bits>>i&1]})
			boards = append(boards, b)
			var err error
			if i == 0 {
				err = b.Create(ctx)
			} else if bits>>(3+i)&1 == 1 {
				want++
				_, err = b.Submit(ctx, name(), 1, Best, "")
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if got, err := boards[0].MergeFrom(ctx, Sum, nil, boards[1:]...); got != want || err != nil {
			t.Fatalf("case %07b: got %d members (%v), want %d", bits, got, err, want)
		}
	}
}

// A key that is empty for a moment loses its TTL. With two members, that happens often.
func TestBoardKeepsItsExpiry(t *testing.T) {
	c, ctx, r := dial(t, Options{}), t.Context(), rand.New(rand.NewPCG(testseed.First(), 0))
	for bits := range 8 {
		o := BoardOptions{Ranks: []Ranks{Ordinal, Dense}[bits&1], FirstCome: bits&2 != 0, Cap: int64(bits / 4),
			ExpireAt: time.Now().Add(time.Hour)}
		b := NewBoard(c, name(), name(), o)
		for step := range 60 {
			var err error
			switch member := fmt.Sprint(r.IntN(2)); r.IntN(8) {
			case 0:
				_, err = b.Remove(ctx, member)
			case 1:
				_, err = b.Trim(ctx, r.Int64N(2))
			case 2:
				_, err = b.Rollover(ctx, name(), time.Minute)
			default:
				_, err = b.Submit(ctx, member, float64(r.IntN(3)), Set, "")
			}
			for _, key := range b.keys {
				if ttl := c.rdb.TTL(ctx, key).Val(); err != nil || ttl == -1 {
					t.Fatalf("%+v, step %d: got %v and the TTL %d for %s, want an expiry", o, step, err, ttl, key)
				}
			}
		}
	}
}

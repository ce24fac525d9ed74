package rebalance

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

func randomLayout(rng *rand.Rand) (l *Layout, drain []int) {
	l = &Layout{Shards: slices.Sorted(slices.Values(rng.Perm(12)[:1+rng.IntN(9)]))}
	owner, run := l.Shards[0], 1<<rng.IntN(15)
	for slot := range l.Owner {
		if rng.IntN(run) == 0 {
			owner = l.Shards[rng.IntN(len(l.Shards))]
		}
		l.Owner[slot], l.Bytes[slot] = owner, rng.Int64N(100<<10)
	}
	l.Bytes[rng.IntN(slots.Count)] = 2 * MoveBytes
	for _, i := range rng.Perm(len(l.Shards))[:rng.IntN(2)*rng.IntN(len(l.Shards))] {
		drain = append(drain, l.Shards[i])
	}
	return l, drain
}

func counts(l *Layout) (has [12]int) {
	for _, n := range &l.Owner {
		has[n]++
	}
	return has
}

// fewest is the naive planner: one slot at a time, from the fullest shard to the emptiest.
func fewest(l *Layout, drain []int) (moved int) {
	has := counts(l)
	for _, n := range drain {
		moved += has[n]
	}
	for order := func(a, b int) int { return has[a] - has[b] }; drain == nil; moved++ {
		from, to := slices.MaxFunc(l.Shards, order), slices.MinFunc(l.Shards, order)
		if has[from]-has[to] <= 1 {
			break
		}
		has[from]--
		has[to]++
	}
	return moved
}

// The plan is made again after every wave, of which random moves fail.
func TestPlanProperties(t *testing.T) {
	for seed := range testseed.Range(uint64(60)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		l, drain := randomLayout(rng)
		before := counts(l)
		for left := fewest(l, drain); ; {
			want, _ := Even(drain...)(l)
			plan := Plan(l, want)
			if got := sum(plan).Slots.Len(); got != left {
				t.Fatalf("seed %d: the plan moves %d slots, want %d", seed, got, left)
			} else if left == 0 {
				break
			}
			var busy []int
			for i, m := range wave(plan) {
				if m.Bytes > MoveBytes && m.Slots.Len() > 1 || slices.Contains(busy, m.From) || slices.Contains(busy, m.To) {
					t.Fatalf("seed %d: %v is too large, or one of %v is in two moves", seed, m, busy)
				}
				busy = append(busy, m.From, m.To)
				fails := i > 0 && rng.IntN(3) == 0
				for slot := range l.Owner {
					if !fails && m.Slots.Has(slot) && l.Owner[slot] == m.From {
						l.Owner[slot], left = m.To, left-1
					}
				}
			}
		}
		has := counts(l)
		for _, a := range l.Shards {
			for _, b := range l.Shards {
				drained := slices.Contains(drain, b)
				if drained && has[b] > 0 || !drained && (drain == nil || has[a] > before[a]) && has[a] > has[b]+1 {
					t.Fatalf("seed %d: %v became %v, draining %v", seed, before, has, drain)
				}
			}
		}
	}
}

// scripted has two shards. Each move has the next of its fates; the last one repeats.
type scripted struct {
	split int // the first slot of shard 1
	fates []string
	moves []remote.Move
	upAt  time.Time
	began time.Time // the last move
}

func (c *scripted) Survey(context.Context) ([]remote.State, error) {
	if time.Now().Before(c.upAt) {
		return nil, errors.New("no leader")
	}
	if len(c.moves) > 0 && c.moves[0].State == "connecting" { // it waits for the clocks, and fails after 10 s
		c.moves = []remote.Move{{State: "connecting", Message: "the clocks differ by " + time.Since(c.began).String()}}
		if time.Since(c.began) > testwait.Virtual(10*time.Second) {
			c.moves[0].State = "failed"
		}
	}
	list := []remote.State{{Addr: "first", Moves: c.moves}, {Addr: "second"}}
	list[0].Slots = slots.Of(slots.Range{Last: c.split - 1})
	list[1].Number, list[1].Slots = 1, slots.All().Without(list[0].Slots)
	return list, nil
}

func (c *scripted) Do(_ context.Context, addr string, args ...string) (v resp.Value, err error) {
	if args[1] == "SLOT-STATS" {
		rows, usage := make([]resp.Value, 0, slots.Count), resp.ArrayValue(make([]resp.Value, 4))
		for slot := range slots.Count {
			if slot < c.split == (addr == "first") {
				rows = append(rows, resp.ArrayValue([]resp.Value{resp.IntegerValue(slot), usage}))
			}
		}
		return resp.ArrayValue(rows), nil
	}
	c.began = time.Now()
	switch fate := c.fates[0]; fate {
	case "unanswered":
		c.split, _ = strconv.Atoi(args[3])
		err = io.EOF
	case "failover":
		c.upAt, c.moves = time.Now().Add(testwait.Virtual(10*time.Second)), nil
	case "outage":
		c.upAt = time.Now().Add(time.Hour)
	default:
		c.moves = []remote.Move{{State: fate, Message: "the reason"}}
	}
	c.fates = c.fates[min(1, len(c.fates)-1):]
	return v, err
}

func TestRefusedMovesAreNoProgress(t *testing.T) {
	for _, limit := range []time.Duration{3 * time.Second, 25 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c, began := &scripted{split: slots.Count, fates: []string{"connecting"}}, time.Now()
			err := (&Job{Cluster: c, Goal: Even(), Out: io.Discard, Timeout: limit}).Run(t.Context())
			if took := time.Since(began); err == nil || !strings.Contains(err.Error(), "clocks") || took < limit || took > limit+time.Second {
				t.Errorf("--timeout %v: %v after %v", limit, err, took)
			}
		})
	}
}

func TestOnlyTheWholeJobSucceeds(t *testing.T) {
	for fates, want := range map[string]string{"failed failover unanswered": "", "failed": "the reason", "outage": "no leader",
		"cancelled unanswered": "cancelled", "copying": "no progress", "success": "different goal"} {
		synctest.Test(t, func(t *testing.T) {
			c := &scripted{split: slots.Count, fates: strings.Fields(fates)}
			err := (&Job{Cluster: c, Goal: Even(), Out: io.Discard, Timeout: time.Minute}).Run(t.Context())
			if (err == nil) != (want == "") || (err == nil) != (c.split == slots.Count/2) || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v with %d slots on shard 0, want %q", fates, err, c.split, want)
			}
		})
	}
}

package fair

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

type item struct {
	user  string
	size  int64
	claim Claim[*item]
}

func holdings(items []*item) (held map[string]int64, most, total int64) {
	held = map[string]int64{}
	for _, it := range items {
		held[it.user] += it.size
		most, total = max(most, held[it.user]), total+it.size
	}
	return held, most, total
}

// The model is a list of all items in the order of their age.
func TestPoolAgainstAList(t *testing.T) {
	const limit = 200
	for _, users := range []int{1, 3, 1000} {
		r, displaced := rand.New(rand.NewPCG(1, uint64(users))), 0
		var p Pool[*item]
		var items []*item
		for step := range 3000 {
			if i := r.IntN(4*len(items) + 1); i < len(items) {
				p.Release(&items[i].claim)
				items = slices.Delete(items, i, i+1)
			}
			next := &item{user: strconv.Itoa(r.IntN(1 + r.IntN(users))), size: 1 + r.Int64N(20)}
			promised := next.size <= p.Room(next.user, limit)
			fits := p.MakeRoom(next.user, next.size, limit, func(victim *item) {
				held, most, total := holdings(items)
				oldest := slices.IndexFunc(items, func(it *item) bool { return it.user == victim.user })
				if items[oldest] != victim || held[victim.user] != most || most <= held[next.user]+next.size || total+next.size <= limit {
					t.Fatalf("step %d: %v gives way to %v among %v", step, victim, next, held)
				}
				items, displaced = slices.Delete(items, oldest, oldest+1), displaced+1
			})
			if held, most, total := holdings(items); fits {
				next.claim.Item, items = next, append(items, next)
				p.Set(&next.claim, next.user, next.size)
			} else if promised || total+next.size <= limit || most > held[next.user]+next.size {
				t.Fatalf("step %d: %v is refused among %v", step, next, held)
			}
			held, _, total := holdings(items)
			sizes, top := slices.Sorted(maps.Values(held)), p.Top(5)
			if total != p.Total() || total > limit || len(top) != min(5, len(held)) || len(p.All()) > 2*limit+64 {
				t.Fatalf("step %d: %d in %d shares with the top %v, want %v", step, p.Total(), len(p.All()), top, held)
			}
			for i, h := range top {
				if h.Held != held[h.User] || h.Held != sizes[len(sizes)-1-i] {
					t.Fatalf("step %d: the top of %v is %v", step, held, top)
				}
			}
		}
		if (displaced > 0) != (users > 1) {
			t.Errorf("%d users have displaced %d items", users, displaced)
		}
	}
}

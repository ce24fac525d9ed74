package pitr

import (
	"math/rand/v2"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/tests/testutil/testseed"
)

// TestCut moves a slot among three shards whose clocks differ, as package move does, and cuts around every step. The owner at
// the cut must have the slot's data as the previous owner released it.
func TestCut(t *testing.T) {
	moved, rewound, completed := slots.Of(slots.Range{First: 0, Last: 0}), 0, 0
	for seed := range testseed.Range(uint64(50)) {
		r := rand.New(rand.NewPCG(seed, 1))
		shards, skew := make([][]change, 3), make([]int64, 3)
		whole := map[[2]int]bool{{0, 0}: true} // by shard and change: it has the slot's data
		for i := range shards {
			shards[i], skew[i] = []change{{own: engine.Ownership{Shard: i}}}, r.Int64N(maxSkew/2)>>r.IntN(8)
		}
		shards[0][0].own.Slots = slots.All()
		now, times := int64(10*maxRewind), []int64{}
		save := func(i int, hasData bool, f func(*engine.Ownership)) {
			now += 1 + r.Int64N(maxRewind)>>r.IntN(14)
			own := shards[i][len(shards[i])-1].own
			f(&own)
			whole[[2]int{i, len(shards[i])}] = hasData
			shards[i], times = append(shards[i], change{now + skew[i], own}), append(times, now+skew[i])
		}
		for id, source := uint64(1), 0; id < 5; id++ {
			target := (source + 1 + r.IntN(2)) % 3
			in, out := &engine.Handover{ID: id, Peer: source, Slots: moved}, &engine.Handover{ID: id, Peer: target, Slots: moved}
			save(target, false, func(o *engine.Ownership) { o.Prepared = in })
			if r.IntN(4) == 0 {
				save(target, false, func(o *engine.Ownership) { o.Prepared = nil })
				continue
			}
			save(target, true, func(*engine.Ownership) {}) // the source has thawed, and sent more
			save(source, false, func(o *engine.Ownership) {
				o.Slots, o.Released, out.Time = o.Slots.Without(moved), out, now+skew[source]
			})
			now = max(now, out.Time-skew[target])
			save(target, true, func(o *engine.Ownership) { o.Slots, o.Prepared = o.Slots.With(moved), nil })
			save(source, false, func(o *engine.Ownership) { o.Released = nil })
			source = target
		}
		for _, at := range times {
			for _, until := range []int64{at, at + 1} {
				before := make([][]change, 3)
				for i, changes := range shards {
					for _, c := range changes {
						if c.time < until {
							before[i] = append(before[i], c)
						}
					}
				}
				instant, owners, err := cut(before, until-maxRewind, until)
				if err != nil || instant > until {
					t.Fatalf("seed %d, until %d: %d, %v", seed, until, instant, err)
				}
				count := 0
				for i, o := range owners {
					n := len(before[i]) - 1
					for before[i][n].time >= instant {
						n--
					}
					if count += o.Slots.Len(); o.Slots.Has(0) && !whole[[2]int{i, n}] || o.Prepared != nil || o.Released != nil {
						t.Fatalf("seed %d, until %d: shard %d lacks the slot's data, or is still moving it", seed, until, i)
					}
					if o.Slots != before[i][n].own.Slots {
						completed++
					}
				}
				if count != slots.Count {
					t.Fatalf("seed %d, until %d: %d slots are owned", seed, until, count)
				}
				if instant < until {
					rewound++
				}
			}
		}
	}
	if (rewound == 0 || completed == 0) && testseed.AtLeast(50) {
		t.Errorf("%d cuts went back, and %d completed a move", rewound, completed)
	}
}

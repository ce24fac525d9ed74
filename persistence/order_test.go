package persistence

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

// TestOrderedKeepsTheEffect uses keys that share long prefixes and differ only in trailing zeros.
func TestOrderedKeepsTheEffect(t *testing.T) {
	tables := &Tables{applier: applier{sorted: new(pebble.Batch)}}
	effect := func(b *pebble.Batch) (state map[string]string, ascending bool) {
		state, ascending = map[string]string{}, true
		last := ""
		tables.eachRow(b, func(r orderedRow) {
			key := string(r.key)
			if r.kind == pebble.InternalKeyKindRangeDelete {
				maps.DeleteFunc(state, func(k, _ string) bool { return key <= k && k < string(r.value) })
				last = ""
				return
			}
			state[key] = r.kind.String() + string(r.value)
			ascending, last = ascending && last < key, key
		})
		return state, ascending
	}
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 1))
		key := func() []byte {
			k := []byte(strings.Repeat("p", []int{1, 6, 14, 70, 126}[rng.IntN(5)]))
			for range rng.IntN(5) {
				k = append(k, "\x00a\xff"[rng.IntN(3)])
			}
			return k
		}
		b := new(pebble.Batch)
		for i := range 3000 {
			switch n := rng.IntN(1000); {
			case n == 0:
				_ = b.DeleteRange(key(), key(), nil)
			case n < 200:
				_ = b.Delete(key(), nil)
			default:
				_ = b.Set(key(), []byte(strconv.Itoa(i)), nil)
			}
		}
		want, _ := effect(b)
		if got, ascending := effect(tables.ordered(b)); !ascending || !maps.Equal(got, want) {
			t.Fatalf("seed %d: ascending %v, %d rows, want %d with the same values", seed, ascending, len(got), len(want))
		}
	}
}

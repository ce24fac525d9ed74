package engine

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A collection that is stored at once must equal one that has grown element by element, also in its encoding.
func TestStoreEqualsAdding(t *testing.T) {
	testtier.Slow(t)
	r := rand.New(rand.NewPCG(1, 2))
	grown, stored := []byte("grown"), []byte("stored")
	for round := range 4000 {
		ks := New(Options{Random: r.Uint64})
		l := &ks.Limits
		l.SetMaxIntsetEntries, l.SetMaxListpackEntries, l.SetMaxListpackValue = r.IntN(12), r.IntN(12), 6+r.IntN(20)
		l.ZSetMaxListpackEntries, l.ZSetMaxListpackValue = r.IntN(12), 6+r.IntN(20)
		l.HashMaxListpackEntries, l.HashMaxListpackValue = r.IntN(12), 6+r.IntN(20)
		l.ListMaxListpackSize = []int{-1, 0, 5}[r.IntN(3)]
		items, ints := make([][]byte, 1+r.IntN(1<<r.IntN(10))), r.IntN(16)
		for i, v := range r.Perm(len(items)) {
			items[i] = fmt.Append(nil, (v*2-5)<<(8*r.IntN(5)))
			if i >= ints && r.IntN(4) > 0 {
				items[i] = fmt.Append(nil, strings.Repeat("m", 1+r.IntN(12)), v)
			}
		}
		ks.BeginTurn(1_000_000)
		ks.Begin(true)
		db := ks.DB(0)
		v, absent := rdb.Value{Kind: []rdb.Kind{rdb.List, rdb.Set, rdb.ZSet, rdb.Hash}[round%4]}, value{db: db, key: grown}
		list, set, zset, hash := List{absent}, Set{absent}, ZSet{absent}, Hash{absent}
		for i, item := range items {
			switch v.Kind {
			case rdb.List:
				list.PushTail(item)
				v.Items = items
			case rdb.Set:
				set.Add(item)
				v.Items = items
			case rdb.ZSet:
				v.Members = append(v.Members, rdb.Member{Name: item, Score: float64(r.IntN(9)-4) / 2})
				zset.Set(item, v.Members[i].Score)
			case rdb.Hash:
				v.Fields = append(v.Fields, rdb.Field{Name: item, Value: items[r.IntN(len(items))]})
				hash.Set(item, v.Fields[i].Value)
			}
		}
		way := r.IntN(3)
		if way > 0 {
			slices.SortFunc(v.Members, func(a, b rdb.Member) int { return cmp.Or(cmp.Compare(a.Score, b.Score), bytes.Compare(a.Name, b.Name)) })
		}
		if v.Kind == rdb.ZSet && way == 2 {
			db.StoreZSet(stored, len(items), func(i int) ([]byte, float64) { return v.Members[i].Name, v.Members[i].Score })
		} else {
			db.Restore(stored, v)
		}
		a, b := db.find(grown), db.find(stored)
		var sumA, sumB ValueSum
		db.ValueDigest(grown, &sumA)
		db.ValueDigest(stored, &sumB)
		if reportedKind(a) != reportedKind(b) || sumA != sumB || !reportedKind(a).big() && !bytes.Equal(entryValue(a), entryValue(b)) {
			t.Fatalf("round %d: kinds %d and %d, or the values, differ for %q with %+v", round, entryKind(a), entryKind(b), items, *l)
		}
		if round%3 == 0 {
			if ks.Rollback(); db.find(stored) != nil {
				t.Fatalf("round %d: the value has survived a rollback", round)
			}
		} else {
			ks.End()
		}
		ks.EncodeTurn(nil)
		if errs := ks.Check(); errs != nil {
			t.Fatalf("round %d: %v", round, errs)
		}
	}
}

// Only the small encoding drops the sign of a zero score. The member that rules it out may come last in the payload.
func TestRestoreKeepsTheSignOfZero(t *testing.T) {
	for _, longest := range []int{64, 65, 5000} {
		for _, medium := range []int{maxMedium, 0} {
			ks := New(Options{Databases: 1, Random: rand.New(rand.NewPCG(1, 2)).Uint64})
			ks.MaxMedium = medium
			ks.Begin(true)
			v := rdb.Value{Kind: rdb.ZSet}
			for _, name := range []string{"z", "y", strings.Repeat("a", longest)} {
				v.Members = append(v.Members, rdb.Member{Name: []byte(name), Score: math.Copysign(0, -1)})
			}
			ks.DB(0).Restore([]byte("k"), v)
			z, _ := ks.DB(0).ZSet([]byte("k"))
			for _, m := range v.Members {
				if score, ok := z.Score(m.Name); !ok || math.Signbit(score) != (longest > 64) {
					t.Errorf("MaxMedium %d, longest member of %d bytes: %.1s has the score %v", medium, longest, m.Name, score)
				}
			}
			ks.End()
		}
	}
}

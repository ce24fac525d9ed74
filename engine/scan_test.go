package engine_test

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/tests/testutil/testseed"
)

// withSecret returns the empty keyspace of a store with this secret and format.
func withSecret(secret uint64, newest byte) *engine.Keyspace {
	ks := withMedium(true)
	ks.MaxFormat = newest
	ks.NewLoader().UseSecret(secret)
	return ks
}

// page scans about count elements of theKey, or keys if there is no such key.
func page(ks *engine.Keyspace, cursor uint64, count int) (next uint64, names []string) {
	db, note := ks.DB(0), func(name []byte) { names = append(names, string(name)) }
	next = ks.ScanPage(cursor, func(position uint64) (uint64, bool) {
		if !db.Has(theKey) {
			position = db.Scan(position, func(key []byte, _ engine.Type) { note(key) })
		} else if h, err := db.Hash(theKey); err == nil {
			position = h.ScanCount(position, count, func(field, _ []byte) { note(field) })
		} else if s, err := db.Set(theKey); err == nil {
			position = s.ScanCount(position, count, note)
		} else {
			z, _ := db.ZSet(theKey)
			position = z.ScanCount(position, count, func(member []byte, _ float64) { note(member) })
		}
		return position, len(names) >= count
	})
	return next, names
}

func addKeys(ks *engine.Keyspace, n int) {
	withUndo(ks, func() {
		for i := range n {
			ks.DB(0).SetString(fmt.Append(nil, i), nil, engine.NoTTL)
		}
	})
}

// Each page comes from another keyspace with the same secret, whose collection has another size and layout.
func TestCursorHoldsInEveryTable(t *testing.T) {
	const always = 200
	for seed := range testseed.Range(uint64(5)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		for kind, add := range []func(ks *engine.Keyspace, n int){
			addKeys,
			func(ks *engine.Keyspace, n int) { setOf("m").add(ks, 0, n) },
			func(ks *engine.Keyspace, n int) { sortedSetOf("m").add(ks, 0, n) },
			func(ks *engine.Keyspace, n int) { hashOf(1, false).add(ks, 0, n+320) },
		} {
			var nodes []*engine.Keyspace
			for _, n := range []int{always, always + 20, 3 * always, 20 * always} {
				ks := withSecret(seed, []byte{storeformat.V10, storeformat.Current}[rng.IntN(2)])
				add(ks, n)
				nodes = append(nodes, ks)
			}
			seen, pages := map[string]int{}, 0
			for cursor := uint64(0); pages == 0 || cursor != 0; pages++ {
				var names []string
				cursor, names = page(nodes[rng.IntN(len(nodes))], cursor, 1+rng.IntN(20))
				for _, name := range names {
					seen[name]++
				}
				if pages > 20*always {
					t.Fatalf("seed %d, kind %d: the scan does not end", seed, kind)
				}
			}
			_, all := page(nodes[0], 0, 1e6)
			for _, name := range all {
				if seen[name] == 0 || pages < 5 {
					t.Fatalf("seed %d, kind %d: %d pages had %q %d times", seed, kind, pages, name, seen[name])
				}
			}
		}
	}
}

func TestForeignCursorStartsAgain(t *testing.T) {
	ours, theirs := withSecret(1, storeformat.Current), withSecret(2, storeformat.Current)
	addKeys(ours, 5000)
	addKeys(theirs, 5000)
	_, first := page(ours, 0, 10)
	cursor, theirFirst := page(theirs, 0, 10)
	if slices.Equal(first, theirFirst) {
		t.Fatalf("two secrets give the same order, so a client could choose keys that collide: %v", first)
	}
	foreign := []uint64{1, 48, 1<<30 + 100, 1<<64 - 1} // as Redis and store format 10 have them
	for ; cursor != 0; cursor, _ = page(theirs, cursor, 10) {
		foreign = append(foreign, cursor)
	}
	for _, cursor := range foreign {
		if _, got := page(ours, cursor, 10); !slices.Equal(got, first) {
			t.Fatalf("cursor %d gives %v, want the first page %v", cursor, got, first)
		}
	}
}

func TestCursorsFitTheirReaders(t *testing.T) {
	for newest, fits := range map[byte]func(cursor uint64) bool{
		storeformat.V11: func(cursor uint64) bool { return cursor < 1e14 },
		storeformat.V10: func(cursor uint64) bool { return cursor < 1<<53 && cursor%(1<<23) == 0 },
	} {
		// The steps are those of a table with more buckets than a cursor has positions.
		ks, want := withSecret(1, newest), uint64(0)
		for cursor, pages := uint64(0), 0; pages < 50; pages++ {
			cursor = ks.ScanPage(cursor, func(position uint64) (uint64, bool) {
				if position != want {
					t.Fatalf("format %d: a step begins at %#x, want %#x", newest, position, want)
				}
				want = bits.Reverse64(bits.Reverse64(position) + 1<<(64-28))
				return want, true
			})
			if cursor == 0 || !fits(cursor) {
				t.Fatalf("format %d: cursor %d", newest, cursor)
			}
		}
	}
}

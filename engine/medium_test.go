package engine_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
)

func withUndo(ks *engine.Keyspace, f func()) {
	ks.Begin(true)
	f()
	ks.End()
}

// withMedium returns a keyspace with the default limits. Without medium collections, it has the layout of store format 9.
func withMedium(medium bool) *engine.Keyspace {
	ks := engine.New(engine.Options{Databases: enginetest.Databases, Random: rand.New(rand.NewPCG(1, 2)).Uint64})
	if !medium {
		ks.MaxMedium = 0
	}
	ks.BeginTurn(1e15)
	return ks
}

// The same units give the same values and encodings with and without medium collections. Halfway, the older store is converted, as seen by
// its leader, a follower and a restart.
func TestMediumCollectionsActAsBigOnes(t *testing.T) {
	converted := 0
	for seed := range testseed.Range(uint64(10)) {
		older, newer, follower, stored := enginetest.New(seed), enginetest.New(seed), enginetest.New(seed), &enginetest.Rows{}
		older.MaxMedium = 0
		loads := []*enginetest.Workload{enginetest.NewWorkload(older, seed), enginetest.NewWorkload(newer, seed)}
		applier, feed := follower.NewApplier(), older.NewFeed()
		for turn := range 100 {
			for _, w := range loads {
				w.Turn()
				withUndo(w.KS, func() { w.KS.ExpireDue(math.MaxInt) })
			}
			if turn == 50 {
				older.MaxMedium = newer.MaxMedium
			}
			if turn >= 50 && older.Repacking() {
				withUndo(older, func() {
					converted += older.Repack()
					older.Touched(0, func(_ int, key []byte) { t.Errorf("seed %d: WATCH sees the conversion of %s", seed, key) })
					if feed.Read(0); len(feed.Keys) > 0 {
						t.Errorf("seed %d: the feed has the conversion of %s", seed, feed.Keys[0].Key)
					}
				})
			}
			var e entry
			older.EncodeTurn(both{&e, stored})
			newer.EncodeTurn(nil)
			err := errors.Join(e.apply(applier), errors.Join(older.Check()...), errors.Join(newer.Check()...))
			if turn%10 == 0 {
				err = errors.Join(err, stored.Verify(older), stored.Verify(follower), errors.Join(follower.Check()...))
			}
			if diff := enginetest.Diff(older, newer); err != nil || diff != "" {
				t.Fatalf("seed %d, turn %d: %v\n%s", seed, turn, err, diff)
			}
		}
	}
	if converted < 10 && testseed.AtLeast(10) {
		t.Errorf("only %d keys were converted", converted)
	}
}

// A shape adds element i to the key "k".
type shape func(db *engine.DB, i int)

var theKey, defaultMedium = []byte("k"), withMedium(true).MaxMedium

func hashOf(valueBytes int, expires bool) shape {
	return func(db *engine.DB, i int) {
		h, _ := db.HashForUpdate(theKey)
		if h.Set(fmt.Append(nil, i), bytes.Repeat([]byte("v"), valueBytes)); expires {
			h.SetExpire(fmt.Append(nil, i), 2e12)
		}
	}
}

func setOf(prefix string) shape {
	return func(db *engine.DB, i int) {
		s, _ := db.SetForUpdate(theKey)
		s.Add(fmt.Append(nil, prefix, i))
	}
}

func sortedSetOf(prefix string) shape {
	return func(db *engine.DB, i int) {
		z, _ := db.ZSetForUpdate(theKey)
		z.Set(fmt.Append(nil, prefix, i), float64(i))
	}
}

func (s shape) add(ks *engine.Keyspace, from, to int) {
	withUndo(ks, func() {
		for i := from; i < to; i++ {
			s(ks.DB(0), i)
		}
	})
}

// elementRows counts the rows of elements and chunks.
func elementRows(r *enginetest.Rows) (n int) {
	_ = r.Scan([]byte("n"), []byte("p"), func(_, _ []byte) error { n++; return nil })
	return n
}

func TestLayoutAtTheLimits(t *testing.T) {
	long := strings.Repeat("m", 64)
	for name, c := range map[string]struct {
		shape    shape
		n        int
		encoding string
		oneRow   bool
	}{
		"hash, long value":           {hashOf(65, false), 3, "hashtable", true},
		"hash, many fields":          {hashOf(1, false), 513, "hashtable", true},
		"hash, expiries":             {hashOf(5, true), 3, "listpackex", true},
		"hash, long value, expiry":   {hashOf(65, true), 3, "hashtable", true},
		"hash, too many bytes":       {hashOf(1400, false), 3, "hashtable", false},
		"hash, too many expiries":    {hashOf(5, true), 129, "listpackex", false},
		"set, long member":           {setOf(long), 3, "hashtable", true},
		"set, many members":          {setOf("m"), 129, "hashtable", true},
		"set, many integers":         {setOf(""), 513, "hashtable", true},
		"set, too many members":      {setOf("m"), 257, "hashtable", false},
		"set, too many integers":     {setOf(""), 1025, "hashtable", false},
		"set, too many bytes":        {setOf(long), 64, "hashtable", false},
		"sorted set, long member":    {sortedSetOf(long), 3, "skiplist", true},
		"sorted set, many members":   {sortedSetOf("player:"), 200, "skiplist", true},
		"sorted set, too many":       {sortedSetOf("m"), 257, "skiplist", false},
		"sorted set, too many bytes": {sortedSetOf(long), 64, "skiplist", false},
	} {
		var dumpTypes []byte
		for _, medium := range []bool{false, true} {
			ks, stored := withMedium(medium), &enginetest.Rows{}
			db := ks.DB(0)
			c.shape.add(ks, 0, c.n)
			withUndo(ks, func() {
				db.Copy(theKey, db, []byte("copy"))
				payload, _ := db.Dump(theKey)
				dumpTypes = append(dumpTypes, payload[0])
				v, _ := ks.Codecs.Decode(bytes.Clone(payload))
				db.Restore([]byte("restored"), v)
			})
			ks.EncodeTurn(stored)
			if oneRow := elementRows(stored) == 0; oneRow != (c.oneRow && medium) {
				t.Errorf("%s, medium %v: %d rows of elements", name, medium, elementRows(stored))
			}
			ks = withMedium(true)
			if err := stored.Load(ks); err != nil {
				t.Fatal(err)
			}
			withUndo(ks, func() {
				for ks.Repacking() {
					ks.Repack()
				}
			})
			if ks.EncodeTurn(stored); c.oneRow != (elementRows(stored) == 0) || c.oneRow && ks.Format() != storeformat.V10 {
				t.Errorf("%s, converted from medium %v: %d rows of elements in format %d", name, medium, elementRows(stored), ks.Format())
			}
			for _, key := range []string{"k", "copy", "restored"} {
				if in, _ := ks.DB(0).Inspect([]byte(key)); in.Encoding != c.encoding || in.Len != c.n {
					t.Errorf("%s, converted from medium %v: %s is a %s of %d", name, medium, key, in.Encoding, in.Len)
				}
			}
		}
		if dumpTypes[0] != dumpTypes[1] {
			t.Errorf("%s: the type of its DUMP depends on the layout: %v", name, dumpTypes)
		}
	}
}

func TestConversionDeletesTheRowOfAFieldThatWasJustRemoved(t *testing.T) {
	ks, stored := withMedium(false), &enginetest.Rows{}
	hashOf(65, false).add(ks, 0, 3)
	ks.EncodeTurn(stored)
	withUndo(ks, func() {
		h, _ := ks.DB(0).HashForUpdate(theKey)
		h.Delete([]byte("1"))
	})
	ks.MaxMedium = defaultMedium
	withUndo(ks, func() { ks.Repack() })
	if ks.EncodeTurn(stored); elementRows(stored) != 0 {
		t.Errorf("%d rows of elements are left", elementRows(stored))
	}
}

func TestMediumSortedSetKeepsTheSignOfZero(t *testing.T) {
	ks := withMedium(true)
	sortedSetOf("m").add(ks, 0, 128)
	withUndo(ks, func() {
		z, _ := ks.DB(0).ZSetForUpdate(theKey)
		z.Set([]byte("zero"), math.Copysign(0, -1))
		if score, _ := z.Score([]byte("zero")); !math.Signbit(score) {
			t.Error("-0 has become 0")
		}
	})
}

// A scan comes in steps, and misses nothing if the collection changes its layout on the way.
func TestScanAcrossLayouts(t *testing.T) {
	scan := func(db *engine.DB, cursor uint64, f func([]byte)) uint64 {
		if h, err := db.Hash(theKey); err == nil {
			return h.Scan(cursor, func(field, _ []byte) { f(field) })
		}
		if s, err := db.Set(theKey); err == nil {
			return s.Scan(cursor, f)
		}
		z, _ := db.ZSet(theKey)
		return z.Scan(cursor, func(member []byte, _ float64) { f(member) })
	}
	for n, s := range map[int]shape{520: hashOf(1, false), 200: setOf("m"), 600: setOf(""), 201: sortedSetOf("m")} {
		for _, change := range []string{"none", "growth", "conversion"} {
			ks, seen, steps := withMedium(true), map[string]bool{}, 0
			if change == "conversion" {
				ks.MaxMedium = 0
			}
			s.add(ks, 0, n)
			for cursor := uint64(0); steps == 0 || cursor != 0; steps++ {
				cursor = scan(ks.DB(0), cursor, func(name []byte) { seen[strings.TrimPrefix(string(name), "m")] = true })
				if ks.MaxMedium = defaultMedium; steps == 4 && change == "growth" {
					s.add(ks, n, 3*n)
				} else if steps == 4 {
					withUndo(ks, func() { ks.Repack() })
				}
			}
			for i := range n {
				if !seen[fmt.Sprint(i)] || steps < n/20 {
					t.Fatalf("%d elements, %s: %d steps; element %d seen: %v", n, change, steps, i, seen[fmt.Sprint(i)])
				}
			}
		}
	}
}

// The heap of hashes must follow their blocks through defragmentation.
func TestFieldsExpireAfterCompaction(t *testing.T) {
	ks := withMedium(true)
	db := ks.DB(0)
	withUndo(ks, func() {
		for i := range 8000 {
			hashOf(5, true)(db, 0)
			db.Rename(theKey, fmt.Append(nil, i))
		}
		for i := 0; i < 8000; i += 2 {
			db.Delete(fmt.Append(nil, i))
		}
	})
	if ks.EncodeTurn(nil); !ks.Compacting() {
		t.Fatal("nothing is defragmented")
	}
	for ks.Compacting() {
		ks.Compact()
	}
	if err := errors.Join(ks.Check()...); err != nil || db.FieldExpires() != 4000 {
		t.Fatalf("%d hashes: %.300v", db.FieldExpires(), err)
	}
	ks.BeginTurn(3e15)
	if withUndo(ks, func() { ks.ExpireDue(math.MaxInt) }); db.Len() != 0 || ks.NextExpire() != 0 {
		t.Errorf("%d keys are left", db.Len())
	}
}

// A trigger sees the expiry of a field apart from the write that has found it.
func TestVersionBetweenAnExpiryAndAWrite(t *testing.T) {
	ks := withMedium(true)
	hashOf(5, true).add(ks, 0, 1)
	hashOf(5, false).add(ks, 1, 2)
	ks.BeginTurn(3e15)
	withUndo(ks, func() {
		hashOf(5, false)(ks.DB(0), 2)
		h := ks.NewHistory()
		h.Watch = func(int, []byte) int { return 1 }
		h.Open(0)
		h.Read()
		key, v, fields := h.Key(ks.DB(0), theKey), new(engine.Version), ""
		expiry, _ := h.Next(key, 0)
		v.Set(h, key, expiry.To)
		for name := range v.Each {
			fields += string(name)
		}
		if expiry.Cause != engine.ByExpiry || fields != "1" {
			t.Errorf("after the step %+v the fields are %q, want 1", expiry, fields)
		}
	})
}

// A Redis replica gets only the changed elements.
func TestFeedOfMediumCollections(t *testing.T) {
	for _, s := range []shape{hashOf(5, true), hashOf(65, false), setOf(strings.Repeat("m", 64)), sortedSetOf(strings.Repeat("m", 64))} {
		ks := withMedium(true)
		s.add(ks, 10, 30)
		withUndo(ks, func() {
			s(ks.DB(0), 5)
			feed := ks.NewFeed()
			feed.Read(0)
			c := &feed.Keys[0]
			if c.Whole || c.Header || len(c.Elements) != 1 || c.Elements[0].Had || !bytes.HasSuffix(c.Elements[0].Name, []byte("5")) {
				t.Errorf("%s: whole %v, header %v, elements %v", c.Type(), c.Whole, c.Header, c.Elements)
			}
		})
	}
}

// rowBytes is a RowWriter that counts.
type rowBytes int

func (n *rowBytes) Set(key, value []byte)       { *n += rowBytes(len(key) + len(value)) }
func (n *rowBytes) Delete(key []byte)           { *n += rowBytes(len(key)) }
func (n *rowBytes) DeleteRange(from, to []byte) { *n += rowBytes(len(from) + len(to)) }

// BenchmarkMediumBound changes a score in one of 4,000 sorted sets, as one block and in pages.
func BenchmarkMediumBound(b *testing.B) {
	for _, n := range []int{128, 256, 512, 1024} {
		for _, limit := range []int{n, 0} {
			b.Run(fmt.Sprintf("members=%d/block=%v", n, limit > 0), func(b *testing.B) {
				ks, rng, names := withMedium(true), rand.New(rand.NewPCG(1, 2)), make([][]byte, 4000)
				ks.Limits.ZSetMaxListpackEntries = limit
				for i := range names {
					names[i] = fmt.Append(nil, "player:", i)
				}
				for _, key := range names {
					withUndo(ks, func() { ks.DB(0).StoreZSet(key, n, func(i int) ([]byte, float64) { return names[i], float64(i) }) })
					ks.EncodeTurn(nil)
				}
				var written rowBytes
				for b.Loop() {
					withUndo(ks, func() {
						z, _ := ks.DB(0).ZSetForUpdate(names[rng.IntN(len(names))])
						z.Set(names[rng.IntN(n)], float64(rng.IntN(n)))
					})
					ks.EncodeTurn(&written)
				}
				b.ReportMetric(float64(written)/float64(b.N), "row-B/op")
				b.ReportMetric(float64(ks.UsedMemory())/float64(len(names)), "B/key")
			})
		}
	}
}

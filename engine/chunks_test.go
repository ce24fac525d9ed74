package engine_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A collection adds, changes or removes its element number i, or some element if it has no names for them.
type collection func(db *engine.DB, key []byte, i int, add bool)

func collections() map[string]collection {
	text := func(i int) []byte { return fmt.Appendf(nil, "element %0200d", i) }
	return map[string]collection{
		"hash": func(db *engine.DB, key []byte, i int, add bool) {
			if h, _ := db.HashForUpdate(key); add {
				h.Set(text(i), fmt.Append(nil, h.Len()))
			} else {
				h.Delete(text(i))
			}
		},
		"set": func(db *engine.DB, key []byte, i int, add bool) {
			if s, _ := db.SetForUpdate(key); add {
				s.Add(text(i))
			} else {
				s.Remove(text(i))
			}
		},
		"sorted set": func(db *engine.DB, key []byte, i int, add bool) {
			if z, _ := db.ZSetForUpdate(key); add {
				z.Set(text(i), float64(z.Len()%7))
			} else {
				z.Remove(text(i))
			}
		},
		"list": func(db *engine.DB, key []byte, i int, add bool) {
			if l, _ := db.ListForUpdate(key); add {
				l.Insert(min(i, l.Len()), text(i))
			} else {
				l.Pop(i%2 == 0, nil)
			}
		},
		"stream": func(db *engine.DB, key []byte, i int, add bool) {
			s, _ := db.StreamForUpdate(key)
			if !add {
				s.Delete(stream.ID{Ms: uint64(i + 1)})
				return
			}
			id := stream.ID{Ms: 1}
			if !s.Exists() {
				s.Create()
			} else {
				id.Ms += s.Data().Meta().LastID.Ms
			}
			s.Add(id, [][]byte{[]byte("f"), text(i)})
			s.CreateGroup([]byte("group"), stream.ID{}, 0)
		},
	}
}

// countRows returns how many stored rows begin with prefix.
func countRows(rows *enginetest.Rows, prefix byte) (n int) {
	for i := range rows.Len() {
		if key, _ := rows.Row(i); key[0] == prefix {
			n++
		}
	}
	return n
}

// TestChunks: a new collection takes a few rows, each later change is small, and removals finally replace the chunks. Store and
// follower agree with the leader after every turn, also across restarts and failovers.
func TestChunks(t *testing.T) {
	testtier.Slow(t)
	const n = 300
	key := []byte("c")
	for name, change := range collections() {
		r, rng := newReplicated(t), rand.New(rand.NewPCG(1, 2))
		r.turn(func(db *engine.DB) {
			for i := range n {
				change(db, key, i, true)
			}
		})
		if chunks, elements := countRows(&r.stored, 'n'), countRows(&r.stored, 'o'); chunks < 2 || chunks > 4 || elements > 2 {
			t.Errorf("%s: %d chunks and %d element rows", name, chunks, elements)
		}
		for turn := 0; countRows(&r.stored, 'n') > 0; turn++ {
			switch turn {
			case 10:
				r.leader = enginetest.New(3)
				if err := r.stored.Load(r.leader); err != nil {
					t.Fatal(err)
				}
			case 20:
				r.leader, r.follower = r.follower, r.leader
			case n:
				t.Fatalf("%s: the chunks stay", name)
			}
			if size := r.turn(func(db *engine.DB) {
				change(db, key, rng.IntN(n), false)
				change(db, key, rng.IntN(n), true)
			}); size > 8000 {
				t.Fatalf("%s: two changes write %d bytes", name, size)
			}
		}
		r.leader, r.follower = r.follower, r.leader
		r.turn(func(db *engine.DB) {
			for i := range 20 {
				change(db, key, i, false)
			}
		})
		if left := countRows(&r.stored, 'n'); left > 0 {
			t.Errorf("%s: %d tombstones without chunks", name, left)
		}
	}
}

func TestChunksGoWithTheirKey(t *testing.T) {
	from, to := []byte("from"), []byte("to")
	for name, remove := range map[string]func(ks *engine.Keyspace){
		"DEL":      func(ks *engine.Keyspace) { ks.DB(0).Delete(to) },
		"FLUSHALL": func(ks *engine.Keyspace) { ks.FlushAll() },
		"MOVE and FLUSHDB": func(ks *engine.Keyspace) {
			ks.DB(0).Move(to, ks.DB(1))
			ks.DB(1).Flush()
		},
	} {
		r := newReplicated(t)
		minChunked := r.leader.MinChunked
		r.leader.MinChunked = math.MaxInt
		r.turn(func(db *engine.DB) {
			for i := range 50 {
				collections()["set"](db, from, i, true)
			}
		})
		if countRows(&r.stored, 'n') > 0 {
			t.Fatal("chunks below MinChunked")
		}
		r.leader.MinChunked = minChunked
		if r.turn(func(db *engine.DB) { db.Copy(from, db, to) }); countRows(&r.stored, 'n') != 1 {
			t.Fatal("a copy is not one chunk")
		}
		if r.turn(func(*engine.DB) { remove(r.leader) }); countRows(&r.stored, 'n') > 0 {
			t.Errorf("%s leaves a chunk", name)
		}
	}
}

// A load takes the element rows singly or in bulk, depending on how many there are. Either way they replace those of the chunks.
func TestCollectionOutgrowsItsChunks(t *testing.T) {
	const n = 300
	key := []byte("c")
	for name, change := range collections() {
		r := newReplicated(t)
		for turn := range 6 {
			r.turn(func(db *engine.DB) {
				for i := range n {
					change(db, key, turn*n+i, true)
				}
				change(db, key, turn, true)
				change(db, key, 10+turn, false)
			})
			loaded := enginetest.New(3)
			if err := r.stored.Load(loaded); err != nil || loaded.Digest() != r.leader.Digest() || loaded.Check() != nil {
				t.Fatalf("%s, turn %d: the store differs: %v, %v", name, turn, err, loaded.Check())
			}
			r.leader = loaded // it does not know how long the collection was when it got its chunks
		}
		if countRows(&r.stored, 'n') == 0 {
			t.Errorf("%s: there are no chunks", name)
		}
	}
}

func TestGrowingCollectionLosesItsChunks(t *testing.T) {
	for name, change := range collections() {
		r := newReplicated(t)
		for turn := range 4 {
			r.turn(func(db *engine.DB) {
				for i := range 300 {
					change(db, []byte("c"), turn*300+i, true)
				}
			})
			if chunked := countRows(&r.stored, 'n') > 0; chunked != (turn < 2) {
				t.Errorf("%s, turn %d: it has chunks: %v", name, turn, chunked)
			}
		}
	}
}

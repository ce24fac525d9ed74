package engine_test

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/enginetest"
)

// BenchmarkFollow compares the time that units take on the node that runs them with the time that their rows take on
// another node. A unit changes one of 100,000 keys or elements.
func BenchmarkFollow(b *testing.B) {
	value := []byte("a value of forty bytes, more or less ...")
	name := func(i int) []byte { return strconv.AppendInt([]byte("key:"), int64(i*7919%100_000), 10) }
	for _, c := range []struct {
		name string
		do   func(db *engine.DB, i int)
	}{
		{"string", func(db *engine.DB, i int) { db.SetString(name(i), value, engine.NoTTL) }},
		{"lock", func(db *engine.DB, i int) {
			db.SetString(name(i), value, 1e13+int64(i))
			db.Delete(name(i - 50))
		}},
		{"small hash", func(db *engine.DB, i int) {
			h, _ := db.HashForUpdate(name(i))
			h.Set([]byte("field"), value[:12])
			h.Finish(engine.EventHash, "hset", 1)
		}},
		{"big hash", func(db *engine.DB, i int) {
			h, _ := db.HashForUpdate([]byte("hash"))
			h.Set(name(i), value)
			h.Finish(engine.EventHash, "hset", 1)
		}},
		{"big sorted set", func(db *engine.DB, i int) {
			z, _ := db.ZSetForUpdate([]byte("zset"))
			z.Set(name(i), float64(i))
			z.Finish(engine.EventZSet, "zadd", 1)
		}},
	} {
		leader, follower := enginetest.New(1), enginetest.New(2)
		a, now, n := follower.NewApplier(), int64(1e15), 0
		turn := func(w engine.RowWriter) {
			now += 100
			leader.BeginTurn(now)
			for range 16 {
				leader.Begin(true)
				c.do(leader.DB(0), n)
				leader.End()
				n++
			}
			leader.EncodeTurn(w)
		}
		fill := func(turns int) []entry {
			list := make([]entry, turns)
			for i := range list {
				turn(&list[i])
			}
			return list
		}
		apply := func(list []entry) {
			for _, e := range list {
				if err := e.apply(a); err != nil {
					b.Fatal(err)
				}
			}
		}
		apply(fill(100_000 / 16))
		b.Run(fmt.Sprint(c.name, "/run"), func(b *testing.B) {
			var rows discard
			for i := 0; i < b.N; i += 16 {
				turn(&rows)
			}
		})
		b.Run(fmt.Sprint(c.name, "/apply"), func(b *testing.B) {
			list := fill(b.N/16 + 1)
			b.ResetTimer()
			apply(list)
		})
	}
}

// discard is a RowWriter that copies the rows to a buffer, as a store does.
type discard struct{ buf []byte }

func (d *discard) Set(key, value []byte)       { d.buf = append(append(d.buf[:0], key...), value...) }
func (d *discard) Delete(key []byte)           { d.buf = append(d.buf[:0], key...) }
func (d *discard) DeleteRange(from, to []byte) { d.buf = append(append(d.buf[:0], from...), to...) }

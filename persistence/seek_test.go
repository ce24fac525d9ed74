package persistence

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

// A deposedLeader is a keyspace whose committed turns are in real tables.
type deposedLeader struct {
	t          testing.TB
	tables     *Tables
	ks         *engine.Keyspace
	db         *engine.DB
	divergence engine.Divergence
}

func newDeposedLeader(t testing.TB, fs vfs.FS, dir string) *deposedLeader {
	o := testOptions(t, fs)
	o.Dir, o.MemTableSize, o.WillLoad = dir, 0, true // without a Load, no compaction removes the tombstones
	tables, err := OpenTables(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tables.Close() })
	ks := engine.New(engine.Options{Random: rand.New(rand.NewPCG(1, 2)).Uint64})
	ks.RaiseFormat()
	l := &deposedLeader{t: t, tables: tables, ks: ks, db: ks.DB(0)}
	l.commit(func() {})
	return l
}

func (l *deposedLeader) turn(change func(), w engine.RowWriter) {
	l.ks.BeginTurn(1_700_000_000_000_000)
	l.ks.Begin(false)
	change()
	l.ks.Prepare(math.MaxInt64) // as the server does: a large removal then leaves the chunks and its tombstones in place
	l.ks.End()
	l.ks.EncodeTurn(w)
}

// commit gives a turn tables of its own, so that its deletions are tombstones above the rows of earlier turns.
func (l *deposedLeader) commit(change func()) {
	b := newBatch()
	l.turn(change, b)
	index, _ := l.tables.Applied()
	l.tables.Apply(index+1, 1, b.Batch())
	if !l.tables.Persist(index + 1) {
		l.t.Fatal("the tables were not flushed")
	}
}

// repair runs a turn that is not committed, undoes it, and returns what that has cost Pebble.
func (l *deposedLeader) repair(change func()) (stats pebble.IteratorStats) {
	want := l.ks.Digest()
	l.turn(change, &l.divergence)
	l.divergence.Committed()
	rows := l.tables.snapshot()
	defer rows.Close()
	s := l.tables.newSeeker(rows)
	defer s.close()
	a := l.ks.NewApplier()
	a.Begin()
	if err := errors.Join(a.Repair(&l.divergence, s.scan), a.End(), errors.Join(l.ks.Check()...)); err != nil {
		l.t.Fatal(err)
	}
	if l.ks.Digest() != want {
		l.t.Error("the repaired keyspace differs from the committed one")
	}
	for _, it := range s.cursors {
		stats.Merge(it.Stats())
	}
	return stats
}

func numbered(prefix string, i int) []byte { return fmt.Appendf(nil, "%s%07d", prefix, i) }

// edit adds or removes the elements from <= i < to of a collection. A list grows at its tail, and shrinks at its head.
func (l *deposedLeader) edit(kind string, key []byte, add bool, from, to int) {
	for i := from; i < to; i++ {
		element := numbered("an element that is too long for the small encodings of collections: ", i)
		switch kind {
		case "set":
			if s, _ := l.db.SetForUpdate(key); add {
				s.Add(element)
			} else {
				s.Remove(element)
			}
		case "hash":
			if h, _ := l.db.HashForUpdate(key); add {
				h.Set(element, element)
			} else {
				h.Delete(element)
			}
		case "zset":
			if z, _ := l.db.ZSetForUpdate(key); add {
				z.Set(element, float64(i))
			} else {
				z.Remove(element)
			}
		case "list":
			if list, _ := l.db.ListForUpdate(key); add {
				list.PushTail(element)
			} else {
				list.Pop(true, nil)
			}
		}
	}
}

// Each case commits deletions in proportion to n, and returns an uncommitted change in proportion to n.
func repairCases() map[string]func(l *deposedLeader, n int) (uncommitted func()) {
	key := []byte("key")
	each := func(n int, f func(i int)) func() {
		return func() {
			for i := range n {
				f(i)
			}
		}
	}
	cases := map[string]func(l *deposedLeader, n int) func(){
		"deleted keys": func(l *deposedLeader, n int) func() {
			l.commit(each(4*n, func(i int) { l.db.SetInt(numbered("key", i), 1, engine.NoTTL) }))
			l.commit(each(4*n, func(i int) { l.db.Delete(numbered("key", i)) }))
			return each(n, func(i int) { l.db.SetInt(numbered("key", i), 2, engine.NoTTL) })
		},
	}
	// The order of their IDs is not that of their rows.
	cases["objects in many slots"] = func(l *deposedLeader, n int) func() {
		l.commit(each(n, func(i int) { l.edit("hash", numbered("key", i), true, 0, 4) }))
		return each(n, func(i int) { l.edit("hash", numbered("key", i), false, 0, 1) })
	}
	for _, kind := range []string{"set", "hash", "zset", "list"} {
		for layout, minChunked := range map[string]int{"chunks": 128, "rows": math.MaxInt} {
			cases[kind+" in "+layout] = func(l *deposedLeader, n int) func() {
				l.ks.MinChunked, l.ks.MinBulk = minChunked, n
				l.commit(func() { l.edit(kind, key, true, 0, 10*n) })
				l.commit(func() { l.edit(kind, key, false, 0, 2*n) })
				return func() {
					l.edit(kind, key, false, 2*n, 3*n)
					l.edit(kind, key, true, 0, n)
				}
			}
		}
	}

	// Many small objects, whose rows follow the tombstones. Each is repaired by element, or loaded again.
	for garbage, leave := range map[string]func(l *deposedLeader, n int){
		"tombstones": func(l *deposedLeader, n int) {
			l.commit(func() { l.edit("set", []byte("{a}"), true, 0, 2*n) })
			l.commit(func() { l.edit("set", []byte("{a}"), false, 0, 2*n-1) })
		},
		"range deletions": func(l *deposedLeader, n int) {
			l.commit(each(n, func(i int) { l.edit("set", numbered("{a}", i), true, 0, 2) }))
			l.commit(each(n, func(i int) { l.db.Delete(numbered("{a}", i)) }))
		},
	} {
		for name, change := range map[string]func(l *deposedLeader, key []byte){
			"changed": func(l *deposedLeader, key []byte) { l.edit("hash", key, true, 2, 3) },
			"deleted": func(l *deposedLeader, key []byte) { l.db.Delete(key) },
		} {
			cases[name+" objects behind "+garbage] = func(l *deposedLeader, n int) func() {
				l.ks.MinChunked = math.MaxInt
				leave(l, n)
				l.commit(each(n, func(i int) { l.edit("hash", numbered("{a}live", n-1-i), true, 0, 2) })) // IDs fall as names rise
				return each(n, func(i int) { change(l, numbered("{a}live", i)) })
			}
		}
	}
	return cases
}

// A repair must not pass the same tombstones, or read the same blocks, once for each element or object.
func TestRepairWorkIsLinear(t *testing.T) {
	const n = 300
	for name, prepare := range repairCases() {
		t.Run(name, func(t *testing.T) {
			l := newDeposedLeader(t, vfs.NewMem(), "d")
			stats := l.repair(prepare(l, n)).InternalStats
			if stats.PointCount > 20*n {
				t.Errorf("the repair has visited %d rows and tombstones, want at most %d", stats.PointCount, 20*n)
			}
			// Range deletions are not among those points, but passing them again reads their blocks again.
			if size := l.tables.db.Metrics().Total().TablesSize; int64(stats.BlockBytes) > 4*size {
				t.Errorf("the repair has read %d bytes of blocks, want at most 4 times the %d of all tables", stats.BlockBytes, size)
			}
		})
	}
}

// countedReads counts the bytes that are read from the files that it opens.
type countedReads struct {
	vfs.FS
	bytes atomic.Int64
}

type countedFile struct {
	vfs.File
	fs *countedReads
}

func (fs *countedReads) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil {
		return nil, err
	}
	return countedFile{f, fs}, nil
}

func (f countedFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.bytes.Add(int64(len(p)))
	return f.File.ReadAt(p, off)
}

// Saves, full syncs and exports convert the rows to RDB. They must not pass the same tombstones, or read the same blocks, for each key.
func TestConversionWorkIsLinear(t *testing.T) {
	const n = 1000
	for name, tag := range map[string]string{"many slots": "", "one slot": "{a}"} {
		t.Run(name, func(t *testing.T) {
			fs := &countedReads{FS: vfs.NewMem()}
			l := newDeposedLeader(t, fs, "d")
			each := func(prefix string, f func(key []byte)) {
				l.commit(func() {
					for i := range n {
						f(numbered(tag+prefix, n-i)) // IDs rise as names fall
					}
				})
			}
			create := func(key []byte) {
				h, _ := l.db.HashForUpdate(key)
				h.Set([]byte("field"), make([]byte, 5000))
			}
			each("live", create)
			each("deleted", create)
			each("deleted", func(key []byte) { l.db.Delete(key) })

			file, err := os.Create(filepath.Join(t.TempDir(), "dump.rdb"))
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			fs.bytes.Store(0)
			rows, stepsBack, reached := 0, 0, map[byte]string{}
			err = l.tables.ReadApplied(func(scan engine.RowScanner) error {
				return engine.RowsToRDB(rdb.NewFileWriter(file), func(from, to []byte, f func(key, value []byte) error) error {
					if string(from) < reached[from[0]] {
						stepsBack++
					}
					reached[from[0]] = string(to)
					return scan(from, to, func(key, value []byte) error { rows++; return f(key, value) })
				}, l.ks.Databases(), nil)
			})
			if err != nil || rows < 2*n {
				t.Fatalf("converted %d rows, want at least %d: %v", rows, 2*n, err)
			}
			if stepsBack > 0 {
				t.Errorf("the conversion has stepped back %d times, and each step may pass all tombstones again", stepsBack)
			}
			if read, size := fs.bytes.Load(), l.tables.db.Metrics().Total().TablesSize; read > 10*size {
				t.Errorf("the conversion has read %d bytes, want at most 10 times the %d of all tables", read, size)
			}
		})
	}
}

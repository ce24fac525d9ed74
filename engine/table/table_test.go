package table

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/internal/siphash"
	"github.com/evald/evald/tests/testutil/testseed"
)

// record is a row of the model.
type record struct {
	key, text string
	number    float64
	integer   int64
	list      []float64
}

var (
	testSchema = NewSchema([]Type{Number, String, String, Int64, Numbers}, 1,
		[][]byte{{Descending, 3}, {4}, {2 + Descending, 1}, {4 + Descending, 2}})
	testOrders = []func(a, b record) int{
		func(a, b record) int {
			return cmp.Or(cmp.Compare(b.number, a.number), cmp.Compare(a.integer, b.integer))
		},
		func(a, b record) int { return slices.Compare(a.list, b.list) },
		func(a, b record) int { return strings.Compare(b.text, a.text) },
		func(a, b record) int { return cmp.Or(slices.Compare(b.list, a.list), strings.Compare(a.text, b.text)) },
	}
)

func (r record) row() []byte {
	var list []byte
	for _, f := range r.list {
		list = AppendNumber(list, f)
	}
	row := Number.Append(slices.Clip(testSchema), Cell{Bits: math.Float64bits(r.number)})
	row = String.Append(row, Cell{Bytes: []byte(r.text)})
	return Numbers.Append(Int64.Append(row, Cell{Bits: uint64(r.integer)}), Cell{Bytes: list})
}

func randomRecord(rng *rand.Rand, keys int) record {
	number := func() float64 {
		return []float64{math.Inf(-1), -1.5, -5e-324, math.Copysign(0, -1), 0, 0.1, 7, math.Inf(1)}[rng.IntN(8)]
	}
	r := record{key: strings.Repeat("k", rng.IntN(2)*40) + strconv.Itoa(rng.IntN(keys)), number: number(),
		integer: []int64{math.MinInt64, -1, 0, 1, math.MaxInt64}[rng.IntN(5)]}
	for range rng.IntN(4) {
		r.text, r.list = r.text+[]string{"\x00", "\xff", "a", "\x01"}[rng.IntN(4)], append(r.list, number())
	}
	return r
}

func compare(t *testing.T, table *Table, model map[string]record) {
	t.Helper()
	if err := table.Check(); err != nil || table.Len() != len(model) {
		t.Fatalf("%d rows, want %d: %v", table.Len(), len(model), err)
	}
	for index, order := range testOrders {
		var want []record
		for _, r := range model {
			want = append(want, r)
		}
		slices.SortFunc(want, func(a, b record) int { return cmp.Or(order(a, b), strings.Compare(a.key, b.key)) })
		rank := 0
		x, _ := testSchema.Index(index)
		table.WalkIndex(x, 0, false, true, func(key, row []byte) bool {
			r := Read(key, row)
			if w := want[rank]; string(key) != w.key || !bytes.Equal(row, w.row()) || r.Cell(3).Bits != uint64(w.integer) ||
				r.Cell(0).Bits != math.Float64bits(w.number) {
				t.Fatalf("index %d has %q at rank %d, want %+v", index, key, rank, w)
			}
			rank++
			return true
		})
		if rank != len(want) {
			t.Fatalf("index %d has %d rows, want %d", index, rank, len(want))
		}
	}
}

func TestAgainstModel(t *testing.T) {
	for seed := range testseed.Range(uint64(4)) {
		rng, table, model := rand.New(rand.NewPCG(seed, 1)), NewRows(nil), map[string]record{}
		set, keys := table.Stage, 1<<30
		for step := range 6000 {
			if step == 1500*int(seed%4) { // a bulk load of that many rows has ended
				before := table.Memory()
				if table.Settle(nil); table.Memory() != before {
					t.Fatalf("Settle has changed the size from %d to %d", before, table.Memory())
				}
				keys = 300
			}
			r := randomRecord(rng, keys)
			_, had := model[r.key]
			if keys == 300 && rng.IntN(3) == 0 {
				if delete(model, r.key); table.Delete([]byte(r.key)) != had {
					t.Fatalf("seed %d, step %d: Delete is wrong about an existing key", seed, step)
				}
			} else if model[r.key] = r; set([]byte(r.key), r.row()) == had {
				t.Fatalf("seed %d, step %d: Set is wrong about an existing key", seed, step)
			}
			if step == 5000 {
				compare(t, table, model)
				table = table.Clone()
				set = table.Set
			}
		}
		compare(t, table, model)
	}
}

// Rows change between schemas that share some indexes under other numbers, or none.
func TestMixedSchemas(t *testing.T) {
	types := []Type{String, Integer, Integer}
	var schemas []Schema
	for _, indexes := range [][][]byte{{{1}}, {{2}, {1}}, {{2}}, nil, {{1 + Descending}, {2}, {2}}} {
		schemas = append(schemas, NewSchema(types, 0, indexes))
	}
	for seed := range testseed.Range(uint64(4)) {
		rng, table, model := rand.New(rand.NewPCG(seed, 2)), NewRows(nil), map[string][]byte{}
		var cursor Cursor
		var used []Schema
		var unseen map[string]bool // rows that the pass must still have
		for step := range 1500 {
			if step%100 == 0 {
				used = []Schema{schemas[rng.IntN(len(schemas))], schemas[rng.IntN(len(schemas))]}
			}
			key := strconv.Itoa(rng.IntN(20))
			row := Integer.Append(Integer.Append(slices.Clip(used[rng.IntN(2)]), Cell{Bits: rng.Uint64N(5)}), Cell{Bits: rng.Uint64N(5)})
			if rng.IntN(5) == 0 {
				table.Delete([]byte(key))
				delete(model, key)
			} else {
				table.Set([]byte(key), row)
				model[key] = row
			}
			delete(unseen, key)
			n := 0
			if table.Resume(&cursor, func(key, _ []byte) bool {
				if n++; n <= 3 {
					delete(unseen, string(key))
				}
				return n <= 3
			}) {
				if len(unseen) > 0 {
					t.Fatalf("seed %d, step %d: a pass has missed %v", seed, step, unseen)
				}
				cursor, unseen = Cursor{}, map[string]bool{}
				for key := range model {
					unseen[key] = true
				}
			}
			loaded := NewRows(nil)
			for key, row := range model {
				loaded.Stage([]byte(key), row)
			}
			all, rank := keysFrom(table, 0), rng.IntN(len(model)+1)
			if err := errors.Join(table.Check(), loaded.Check(), table.Clone().Check()); err != nil || len(all) != len(model) ||
				!slices.Equal(all, keysFrom(loaded, 0)) || !slices.Equal(all[rank:], keysFrom(table, rank)) {
				t.Fatalf("seed %d, step %d: the walk has %v, and that of a load %v: %v", seed, step, all, keysFrom(loaded, 0), err)
			}
			x, _ := schemas[0].Index(0)
			want := !slices.ContainsFunc(all, func(key string) bool {
				return !bytes.HasPrefix(model[key], schemas[0]) && !bytes.HasPrefix(model[key], schemas[1])
			})
			if table.Complete(x) != want {
				t.Fatalf("seed %d, step %d: the shared index is complete: %v, want %v", seed, step, !want, want)
			}
		}
	}
}

func keysFrom(table *Table, rank int) (keys []string) {
	table.Walk(rank, false, func(key, _ []byte) bool { keys = append(keys, string(key)); return true })
	return keys
}

func TestScanOfAnotherTableStartsOver(t *testing.T) {
	a, b, rng := NewRows(new(siphash.NewKey(1, 0))), NewRows(new(siphash.NewKey(3, 0))), rand.New(rand.NewPCG(1, 1))
	for range 500 {
		r := randomRecord(rng, 1<<30)
		a.Set([]byte(r.key), r.row())
		b.Set([]byte(r.key), r.row())
	}
	seen, cursor := map[string]bool{}, uint64(0)
	note := func(key []byte) { seen[string(key)] = true }
	for range 30 {
		cursor = a.Scan(cursor, note)
	}
	for cursor != 0 {
		cursor = b.Scan(cursor, note)
	}
	if len(seen) != b.Len() {
		t.Errorf("the scan has %d of %d keys", len(seen), b.Len())
	}
}

func TestChangesDoNotAllocate(t *testing.T) {
	table, key := NewRows(nil), []byte("member")
	rows := [][]byte{record{number: 1}.row(), record{number: 2}.row()}
	table.Set([]byte("other"), rows[0])
	n := 0
	if allocs := testing.AllocsPerRun(100, func() { n++; table.Set(key, rows[n%2]) }); allocs != 0 {
		t.Errorf("Set allocates %v times", allocs)
	}
}

// FuzzRow checks that a row which RESTORE accepts can be read, indexed and removed.
func FuzzRow(f *testing.F) {
	f.Add([]byte("key"), record{text: "a\x00", list: []float64{1, 2}}.row())
	f.Add([]byte("12345678"), []byte(NewSchema([]Type{Number}, 0, nil)))
	f.Fuzz(func(t *testing.T, key, row []byte) {
		if !Valid(key, row) {
			return
		}
		table, other := NewRows(nil), record{}.row()
		table.Set(key, other)
		table.Set(key, row)
		r := Read(key, row)
		for column := range r.Columns() {
			r.Cell(column)
		}
		if err := table.Check(); err != nil || !table.Delete(key) || table.Check() != nil {
			t.Errorf("the table is broken: %v", err)
		}
	})
}

package enginetest

// Random changes of module values, compared with a model.

import (
	"bytes"
	"maps"
	"slices"
	"unsafe"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/internal/journal"
)

// module changes one value several times, with a savepoint or a transfer in between.
func (w *Workload) module(db *engine.DB, key []byte) {
	w.changeModule(db, key)
	w.changeMaps(db, key)
	switch w.rng.IntN(4) {
	case 0:
		sp, before := w.KS.Savepoint(), w.KS.Digest()
		w.changeModule(db, key)
		w.changeMaps(db, key)
		w.KS.RollbackTo(sp)
		if w.KS.Digest() != before {
			w.Fault("a change of a module value was not rolled back")
		}
	case 1:
		w.transfer(db, key)
	}
	w.changeModule(db, key)
}

// changeMaps changes the entries, the terms, the deadline or the vectors of a value that exists.
func (w *Workload) changeMaps(db *engine.DB, key []byte) {
	m, err := db.ModuleForUpdate(key, "workload")
	if err != nil || !m.Exists() {
		return
	}
	if w.rng.IntN(5) == 0 {
		terms := [][]byte{w.text(), w.text()}[:w.rng.IntN(3)]
		m.SetTerms(terms)
		for _, term := range terms {
			found, _ := db.FindByTerms(engine.TermQuery{Type: "workload", All: [][]engine.Term{{{Text: term}}}})
			if !slices.ContainsFunc(found, func(k []byte) bool { return bytes.Equal(k, key) }) {
				w.Fault("a value is not found by its term")
			}
		}
		return
	}
	if w.rng.IntN(4) == 0 { // an older format refuses these
		m.SetDeadline(w.rng.Int64N(3) * 1000)
		m.Map(reserved.Map).Set(reserved.AppendVectorKey(nil, 1, w.text()), w.text())
	}
	if w.rng.IntN(2) == 0 && w.KS.RequireFormat(storeformat.V13) == nil {
		w.changeTable(m.Map(engine.FirstTable + 1))
		return
	}
	x, model := m.Map(engine.MapID(1+w.rng.IntN(2))), map[string]string{}
	x.Walk(x.Len()-1, true, func(k, v []byte) bool {
		model[string(k)] = string(v)
		return true
	})
	for range w.rng.IntN(6) {
		k := []byte("abc")[:w.rng.IntN(4)]
		if w.rng.IntN(2) == 0 {
			k = w.text()
		}
		_, had := model[string(k)]
		var changed bool
		if w.rng.IntN(3) == 0 {
			changed = x.Delete(k) == had
			delete(model, string(k))
		} else {
			v := bytes.Repeat(w.text(), w.rng.IntN(12))
			added := x.Set(k, v)
			changed, model[string(k)] = added != had, string(v)
		}
		if !changed {
			w.Fault("a map is wrong about an existing key")
		}
	}
	for rank, k := range slices.Sorted(maps.Keys(model)) {
		v, _ := x.Get([]byte(k))
		if got, found := x.Rank([]byte(k)); !found || got != rank || string(v) != model[k] || x.Len() != len(model) {
			w.Fault("a map differs from its model")
		}
	}
}

// changeTable changes rows with a key, a number and a text, and compares two indexes with a sort.
func (w *Workload) changeTable(x engine.ModuleMap) {
	schema := table.NewSchema([]table.Type{table.String, table.Integer, table.String}, 0, [][]byte{{1 + table.Descending}, {2}})
	for range w.rng.IntN(12) {
		key := []byte{byte(w.rng.IntN(24))}
		if w.rng.IntN(4) == 0 {
			x.Delete(key)
			continue
		}
		row := table.Integer.Append(slices.Clip(schema), table.Cell{Bits: w.rng.Uint64N(5)})
		x.Set(key, table.String.Append(row, table.Cell{Bytes: bytes.Repeat(w.text(), w.rng.IntN(12))}))
	}
	for number := range 2 {
		var last []byte
		index, _ := schema.Index(number)
		n := 0
		x.WalkIndex(index, 0, false, true, func(key, row []byte) bool {
			position, _ := table.AppendPosition(nil, number, key, row)
			if rank, found := x.IndexRank(index, position); !found || rank != n || bytes.Compare(last, position) >= 0 {
				w.Fault("an index of a table is out of order")
			}
			last, n = position, n+1
			return true
		})
		if n != x.Len() {
			w.Fault("an index lacks rows of its table")
		}
	}
}

func (w *Workload) changeModule(db *engine.DB, key []byte) {
	t := engine.ModuleType{Name: "workload", PageSize: 64 << w.rng.IntN(2)}
	m, err := db.ModuleForUpdate(key, t.Name)
	if err != nil {
		return
	}
	if !m.Exists() || w.rng.IntN(12) == 0 {
		m.Create(t)
	}
	model := map[uint32][]byte{}
	for id, b := range m.Buffers() {
		model[id] = bytes.Clone(b)
	}
	for range 1 + w.rng.IntN(4) {
		id := w.rng.Uint32N(3) * 100
		b := model[id]
		at, text := w.rng.IntN(len(b)+1), w.text()
		switch w.rng.IntN(8) {
		case 0:
			m.SetVersion(w.rng.IntN(1024))
		case 1, 2:
			n := w.rng.IntN(3) * w.rng.IntN(700)
			b = append(b, make([]byte, n)...)[:n]
			m.Resize(id, n)
		case 3:
			b = append(b[:at], bytes.Repeat(text, 8)...)
			m.Set(id, b)
		case 4:
			clear(b[at:])
			clear(m.Edit(id, at, len(b))[at:])
		case 5:
			var zeros []uint64
			for p := 8 * at; p < 8*len(b); p += 1 + w.rng.IntN(2000) {
				if b[p/8]>>(p%8)&1 == 0 {
					zeros = append(zeros, uint64(p))
					b[p/8] |= 1 << (p % 8)
				}
			}
			m.SetBits(id, zeros)
		default:
			if text = text[:copy(b[at:], text)]; at%2 == 0 {
				m.Write(id, at, text)
			} else {
				writeInPlace(&m, id, at, text)
			}
		}
		model[id] = b
	}
	maps.DeleteFunc(model, func(_ uint32, b []byte) bool { return len(b) == 0 })
	if !maps.EqualFunc(model, maps.Collect(m.Buffers()), bytes.Equal) {
		w.Fault("a module value differs from its model")
	}
}

// writeInPlace writes as a module's code does: in words of several sizes, each of which has had a wrong value first.
func writeInPlace(m *engine.ModuleValue, id uint32, at int, text []byte) {
	m.BeginWrites()
	var j journal.Journal
	record := func() {
		if _, journaled := m.Writes(); journaled {
			m.Record(id, j.Words[:j.N])
		}
		j.N = 0
	}
	for size, b := 0, m.Buffer(id)[at:]; len(text) > 0; b, text = b[size:], text[size:] {
		if size = 1 << (len(text) % 4); size > len(text) {
			size = 1
		}
		for _, value := range [][]byte{[]byte("wrongxyz"), text} {
			j.Add(unsafe.Pointer(&b[0]), size)
			copy(b[:size], value)
		}
		if j.N == journal.Capacity {
			record()
		}
	}
	record()
}

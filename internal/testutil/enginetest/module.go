package enginetest

// Random changes of module values, compared with a model.

import (
	"bytes"
	"maps"

	"github.com/evald/evald/engine"
)

// module changes one value several times, with a savepoint or a transfer in between.
func (w *Workload) module(db *engine.DB, key []byte) {
	w.changeModule(db, key)
	switch w.rng.IntN(4) {
	case 0:
		sp, before := w.KS.Savepoint(), w.KS.Digest()
		w.changeModule(db, key)
		w.KS.RollbackTo(sp)
		if w.KS.Digest() != before {
			w.Fault("a change of a module value was not rolled back")
		}
	case 1:
		w.transfer(db, key)
	}
	w.changeModule(db, key)
}

func (w *Workload) changeModule(db *engine.DB, key []byte) {
	t := engine.ModuleType{Name: "workload", PageSize: 64 << w.rng.IntN(2)}
	m, err := db.ModuleForUpdate(key, t.Name)
	if err != nil || (!m.Exists() || w.rng.IntN(12) == 0) && m.Create(t) != nil {
		return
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
			m.Write(id, at, text[:copy(b[at:], text)])
		}
		model[id] = b
	}
	maps.DeleteFunc(model, func(_ uint32, b []byte) bool { return len(b) == 0 })
	if !maps.EqualFunc(model, maps.Collect(m.Buffers()), bytes.Equal) {
		w.Fault("a module value differs from its model")
	}
}

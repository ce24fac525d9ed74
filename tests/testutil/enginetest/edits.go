package enginetest

// Small changes of large values that outlive many turns, so that their rows are patches.

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine"
)

// edit changes one of a few values, of which each has its own key. Now and then it copies one, or begins it again.
func (w *Workload) edit(*engine.DB, []byte) {
	edits := [...]func(*engine.DB, []byte){w.editString, w.editString, w.editHash, w.editModule, w.editModule}
	i := w.rng.IntN(len(edits))
	db, key := w.KS.DB(0), []byte{'e', 'd', 'i', 't', '0' + byte(i)}
	for range 1 + w.rng.IntN(3) {
		switch edits[i](db, key); w.rng.IntN(40) {
		case 0:
			db.Delete(key)
		case 1:
			w.transfer(db, key)
		case 2:
			w.expire(db, key)
		}
	}
}

// sizeOf returns the size of a value: the last byte of its key says whether that is inline.
func sizeOf(key []byte) int { return [...]int{600, 9000}[key[len(key)-1]%2] }

func (w *Workload) editString(db *engine.DB, key []byte) {
	v, _, err := db.StringForUpdate(key, w.buf)
	if err != nil || len(v) < sizeOf(key) {
		db.SetString(key, bytes.Repeat([]byte{byte(w.rng.Uint32())}, sizeOf(key)), engine.NoTTL)
		return
	}
	part := w.text()
	switch at := w.rng.IntN(4) * (len(v) / 3); w.rng.IntN(4) { // few places, so that pages change again
	case 0:
		w.setRaw(db, key)
	case 1:
		copy(db.GrowString(key, len(v)+len(part), len(v), len(v)+len(part))[len(v):], part)
	default:
		at += w.rng.IntN(100)
		copy(db.GrowString(key, max(len(v), at+len(part)), at, at+len(part))[at:], part)
	}
}

func (w *Workload) editHash(db *engine.DB, key []byte) {
	h, err := db.HashForUpdate(key)
	if err != nil {
		return
	}
	for first := true; first || h.Len() < 2; first = false {
		h.Set([]byte{'a' + byte(w.rng.IntN(2))}, slices.Concat(bytes.Repeat([]byte("0123456789"), 20), w.text()))
	}
	h.Finish(engine.EventHash, "hset", 1)
}

func (w *Workload) editModule(db *engine.DB, key []byte) {
	m, err := db.ModuleForUpdate(key, "workload")
	if err != nil {
		return
	}
	if !m.Exists() {
		m.Create(engine.ModuleType{Name: "workload", PageSize: 64})
	}
	if len(m.Buffer(1)) < sizeOf(key)/2 {
		m.Resize(1, sizeOf(key))
	}
	n, part := len(m.Buffer(1)), w.text()
	switch at := w.rng.IntN(n); w.rng.IntN(6) {
	case 0:
		m.Resize(1, n+w.rng.IntN(200)-100)
	case 1:
		m.Write(1, max(n-len(part), 0), part[:min(len(part), n)])
	case 2:
		if m.Buffer(1)[at]&1 == 0 {
			m.SetBits(1, []uint64{8 * uint64(at)})
		}
	case 3, 4:
		old, ok := m.Map(1).Get([]byte("text"))
		if !ok || len(old) < sizeOf(key)/4 {
			old = bytes.Repeat([]byte("text "), sizeOf(key)/10)
		}
		from := min(w.rng.IntN(2*len(old)), len(old))
		m.Map(1).Set([]byte("text"), slices.Concat(old[:from], part, old[min(from+w.rng.IntN(30), len(old)):]))
	default:
		m.Edit(1, at, at+1)[at] = byte(w.rng.IntN(2))
	}
}

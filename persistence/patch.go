package persistence

// Patches in the store (package rowpatch). Nothing here reads a row from the disk:
//
//   - The write buffer applies an edit if it has the row. Otherwise it collects the row's edits.
//   - A flush writes those as one of Pebble's merge operands: the store's mark, operandFlag, and the edits.
//   - Compactions and readers merge the operands with the row below them, or with an empty one.
//
// An edit is applied exactly once, because a flush is atomic and stores the number of its newest commit. The engine writes a row whole
// again after a few times its size in patches, which bounds the operands.
//
// A value in pieces is not rewritten by a compaction. Its edits follow its reference, and a reader applies them.

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"
	"unsafe"

	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/engine/rowpatch"
	"github.com/evald/evald/persistence/rowbatch"
)

// operandFlag follows the mark in an operand. A reference has the first byte of its number there, which is 0.
const operandFlag = 0xff

// maxEdits is after how many edits the write buffer is flushed, even if they have not filled it. A start replays that many in about as
// much time as a WAL file of whole rows.
const maxEdits = 4 << 20

// patch applies an edit to a row, or adds it to the row's edits.
func (w *writeBuffer) patch(row *batchRow) (err error) {
	w.patched++
	slot := *w.slot(row.key, row.hash)
	if slot == 0 {
		w.put(row, false)
		return nil
	}
	r := w.record(uint32(slot))
	if n := int(r.length()); r.isEdit() && r.length() < valueOutside && n+len(row.value) <= min(len(r.room()), maxPaged) {
		r.setField(2, uint32(n+copy(r.room()[n:], row.value)))
		return nil
	}
	value, edited := w.editable(r), batchRow{kind: rowbatch.Patch, key: row.key, hash: row.hash}
	if r.isEdit() {
		edited.value = append(value, row.value...)
	} else {
		edited.kind = rowbatch.Set
		if edited.value, err = rowpatch.Apply(value, row.value); err != nil {
			return fmt.Errorf("row %.80q: %w", row.key, err)
		}
	}
	switch n := len(edited.value); {
	case r.length() == valueOutside: // it stays there, even if it has become short
		o := w.outsideOf(r)
		w.size += cap(edited.value) - cap(o.b)
		o.b = edited.value
	case r.length() < valueOutside && unsafe.SliceData(edited.value) == unsafe.SliceData(value):
		r.setField(2, uint32(n))
	default:
		w.put(&edited, false)
	}
	return nil
}

// editable returns the value of a record, in memory that may be changed up to its capacity.
func (w *writeBuffer) editable(r record) []byte {
	switch n := r.length(); n {
	case valueDeleted:
		return nil
	case valueOutside:
		o := w.outsideOf(r)
		if o.borrowed {
			w.setOutside(w.outsideIndex(r), o.b, false)
		}
		return o.b
	default:
		return r.room()[:n:min(len(r.room()), maxPaged)]
	}
}

func (p *pieces) appendOperand(dst, edit []byte) []byte {
	return append(append(append(dst, p.mark...), operandFlag), edit...)
}

// cutOperand returns the edit of an operand, or false for any other value.
func (p *pieces) cutOperand(value []byte) (edit []byte, ok bool) {
	if n := len(p.mark); n > 0 && len(value) > n && value[n] == operandFlag && bytes.HasPrefix(value, p.mark) {
		return value[n+1:], true
	}
	return nil, false
}

// merger returns what Pebble merges operands with. It has the name of Pebble's default, which every earlier format has recorded, and
// without which Pebble would refuse those stores.
func (p *pieces) merger() *pebble.Merger {
	pool := new(sync.Pool)
	pool.New = func() any { return &merge{pieces: p, pool: pool} }
	return &pebble.Merger{Name: pebble.DefaultMerger.Name, Merge: func(_, value []byte) (pebble.ValueMerger, error) {
		m := pool.Get().(*merge)
		m.copies, m.parts = m.copies[:0], m.parts[:0]
		return m, m.MergeOlder(value)
	}}
}

// A merge has the versions of one row.
type merge struct {
	pieces       *pieces
	pool         *sync.Pool
	copies       []byte
	parts        [][2]int // of copies, the newest first
	edit, result []byte
}

func (m *merge) keep(value []byte) [2]int {
	m.copies = append(m.copies, value...)
	return [2]int{len(m.copies) - len(value), len(m.copies)}
}

// MergeOlder implements pebble.ValueMerger.
func (m *merge) MergeOlder(value []byte) error {
	m.parts = append(m.parts, m.keep(value))
	return nil
}

// MergeNewer implements pebble.ValueMerger.
func (m *merge) MergeNewer(value []byte) error {
	m.parts = slices.Insert(m.parts, 0, m.keep(value))
	return nil
}

// Finish implements pebble.ValueMerger. includesBase says that nothing older exists, so the oldest part is the row or edits an empty one.
func (m *merge) Finish(includesBase bool) (_ []byte, _ io.Closer, err error) {
	m.edit, m.result = m.edit[:0], m.result[:0]
	for i, part := range slices.Backward(m.parts) {
		value := m.copies[part[0]:part[1]]
		if edit, ok := m.pieces.cutOperand(value); ok {
			m.edit = append(m.edit, edit...)
		} else if i == len(m.parts)-1 && includesBase {
			m.result = append(m.result, value...)
		} else {
			return nil, nil, rowpatch.ErrMismatch
		}
	}
	switch {
	case !includesBase:
		m.result = m.pieces.appendOperand(m.result, m.edit)
	case m.pieces.isReference(m.result):
		m.result = append(m.result, m.edit...)
	default:
		if m.result, err = rowpatch.Apply(m.result, m.edit); err != nil {
			return nil, nil, err
		}
	}
	return m.result, m, nil
}

// Close ends the use of the result.
func (m *merge) Close() error {
	m.pool.Put(m)
	return nil
}

package persistence

// The write buffer holds the newest version of every row that has changed since the last flush. A row that changes again
// is overwritten in place, so Pebble gets it once per flush. The applier's mutex guards the active buffer; a buffer that is
// being flushed belongs to the applier.

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/evald/evald/engine/rowpatch"
	"github.com/evald/evald/internal/bigcopy"
	"github.com/evald/evald/persistence/rowbatch"
)

const (
	pageBits = 16            // of a reference, for the offset in its page
	pageSize = 8 << pageBits // records are aligned to 8 bytes
	maxPaged = pageSize / 4  // longer values have an allocation of their own

	// indexBytes is what a row costs besides its record: its share of the index, and of the sort.
	indexBytes = 48
	// minEditRoom takes a few more edits of a row.
	minEditRoom = 16
	// largeBatch is a size that only one unit alone reaches. The long values of such a batch are never copied.
	largeBatch = 24 << 20
)

// A record is a row in a page, and the rest of that page. Four u32 precede the key and the room for the value:
//
//	ranges    how many range deletes preceded the row; and flagEdit if the value is an edit of the row in the tables, see patch.go
//	key       length
//	value     length, or valueDeleted, or valueOutside: then the room holds an index into writeBuffer.outside
//	room      length
type record []byte

const (
	recordHeader = 16
	flagEdit     = 1 << 31
	valueDeleted = math.MaxUint32
	valueOutside = math.MaxUint32 - 1
)

func (r record) field(i int) uint32       { return binary.LittleEndian.Uint32(r[4*i:]) }
func (r record) setField(i int, v uint32) { binary.LittleEndian.PutUint32(r[4*i:], v) }
func (r record) ranges() int              { return int(r.field(0) &^ flagEdit) }
func (r record) isEdit() bool             { return r.field(0)&flagEdit != 0 }
func (r record) key() []byte              { return r[recordHeader:][:r.field(1)] }
func (r record) length() uint32           { return r.field(2) }
func (r record) room() []byte             { return r[recordHeader+int(r.field(1)):][:r.field(3)] }

// keyRange is the rows from <= key < to.
type keyRange struct{ from, to []byte }

type outsideValue struct {
	b        []byte
	borrowed bool // it lies in a batch, and must not be overwritten
}

type writeBuffer struct {
	index   []uint64 // open addressing: hash u32, reference u32; 0 is free
	rows    int
	pages   [][]byte
	used    int // bytes of the last page
	outside []outsideValue
	size    int // bytes of memory
	pool    *pagePool

	patched int    // edits that it has taken
	edits   []byte // scratch: the keys and edits of a group of pages

	// Range deletes are resolved by the flush. A row is dead if a range covers it whose index is at least its record's count.
	ranges []keyRange
}

// pagePool keeps the pages of flushed buffers.
type pagePool struct{ free [][]byte }

func (p *pagePool) take() []byte {
	n := len(p.free)
	if n == 0 {
		return make([]byte, pageSize)
	}
	page := p.free[n-1]
	p.free[n-1], p.free = nil, p.free[:n-1]
	return page
}

func (w *writeBuffer) record(ref uint32) record {
	return w.pages[ref>>pageBits][ref%(1<<pageBits)*8:]
}

// rowHash is never 0, so a used slot is not either.
func rowHash(key []byte) uint32 { return uint32(xxhash.Sum64(key)) | 1<<31 }

// slot returns the key's place in the index, which is free if the buffer lacks the key.
func (w *writeBuffer) slot(key []byte, hash uint32) *uint64 {
	for i, mask := int(hash), len(w.index)-1; ; i++ {
		s := &w.index[i&mask]
		if *s == 0 || uint32(*s>>32) == hash && bytes.Equal(w.record(uint32(*s)).key(), key) {
			return s
		}
	}
}

// reserve keeps the index at most three quarters full after n more rows.
func (w *writeBuffer) reserve(n int) {
	if 4*(w.rows+n) <= 3*len(w.index) {
		return
	}
	old := w.index
	w.index = make([]uint64, max(2*len(old), 1024))
	for _, s := range old {
		if s == 0 {
			continue
		}
		i, mask := int(s>>32), len(w.index)-1
		for w.index[i&mask] != 0 {
			i++
		}
		w.index[i&mask] = s
	}
}

// batchRow is a row of a batch: views into it.
type batchRow struct {
	kind       pebble.InternalKeyKind
	key, value []byte
	hash       uint32
}

// add takes the rows of a batch. With borrow, the caller never changes the batch again.
func (w *writeBuffer) add(batch []byte, borrow bool) error {
	var group [16]batchRow
	var patch rowpatch.Reader
	for rows := rowbatch.Read(batch); rows.Len() > 0 || patch.More(); {
		n := 0
		for w.edits = w.edits[:0]; n < len(group) && (rows.Len() > 0 || patch.More()); {
			if patch.More() {
				if key, edit, ok := patch.NextEdit(&w.edits); ok {
					group[n] = batchRow{rowbatch.Patch, key, edit, rowHash(key)}
					n++
				}
			} else if !rows.Next() {
				return rows.Err
			} else if rows.Kind == rowbatch.Patch {
				patch = rowpatch.Read(rows.Key, rows.Value)
			} else {
				group[n] = batchRow{rows.Kind, rows.Key, rows.Value, rowHash(rows.Key)}
				n++
			}
			if patch.Err != nil {
				return patch.Err
			}
		}
		w.reserve(n)
		w.prefetch(group[:n])
		for i := range n {
			switch r := &group[i]; r.kind {
			case rowbatch.Set, rowbatch.Delete:
				w.put(r, borrow)
			case rowbatch.DeleteRange:
				w.deleteRange(r.key, r.value)
			case rowbatch.Patch:
				if err := w.patch(r); err != nil {
					return err
				}
			default:
				return pebble.ErrInvalidBatch
			}
		}
	}
	return nil
}

// prefetch overlaps the cache misses of several lookups. The result only keeps the loads in the code.
//
//go:noinline
func (w *writeBuffer) prefetch(rows []batchRow) (sum byte) {
	var slots [16]uint64
	for i := range rows {
		slots[i] = w.index[int(rows[i].hash)&(len(w.index)-1)]
	}
	for i := range rows {
		if uint32(slots[i]>>32) == rows[i].hash {
			sum += w.record(uint32(slots[i]))[recordHeader-1]
		}
	}
	return sum
}

func (w *writeBuffer) put(row *batchRow, borrow bool) {
	need := len(row.value)
	if need > maxPaged {
		need = 4
	}
	var r record
	outside := -1
	s := w.slot(row.key, row.hash)
	if *s == 0 {
		w.rows++
		w.size += indexBytes
	} else if r = w.record(uint32(*s)); r.length() == valueOutside {
		outside = w.outsideIndex(r)
	}
	if r == nil || len(r.room()) < need {
		switch { // a value that has grown will probably grow again
		case row.kind == rowbatch.Patch:
			need = min(2*need+minEditRoom, max(need, maxPaged))
		case r != nil:
			need += need / 4
		}
		ref := w.allocate(row.key, need)
		*s, r = uint64(row.hash)<<32|uint64(ref), w.record(ref)
	}
	if r.setField(0, uint32(len(w.ranges))); row.kind == rowbatch.Patch {
		r.setField(0, r.field(0)|flagEdit)
	}
	if len(row.value) > maxPaged {
		r.setField(2, valueOutside)
		binary.LittleEndian.PutUint32(r.room(), uint32(w.setOutside(outside, row.value, borrow)))
		return
	}
	if outside >= 0 {
		w.size -= cap(w.outside[outside].b)
		w.outside[outside] = outsideValue{}
	}
	r.setField(2, uint32(copy(r.room(), row.value)))
	if row.kind == rowbatch.Delete {
		r.setField(2, valueDeleted)
	}
}

func (w *writeBuffer) outsideIndex(r record) int        { return int(binary.LittleEndian.Uint32(r.room())) }
func (w *writeBuffer) outsideOf(r record) *outsideValue { return &w.outside[w.outsideIndex(r)] }

// setOutside stores a long value at index i, or at a new one if i is negative, and returns the index.
func (w *writeBuffer) setOutside(i int, value []byte, borrow bool) int {
	if i < 0 {
		i, w.outside = len(w.outside), append(w.outside, outsideValue{})
		w.size += indexBytes
	}
	o := &w.outside[i]
	w.size -= cap(o.b)
	switch {
	case borrow:
		*o = outsideValue{value[:len(value):len(value)], true}
	case o.borrowed:
		*o = outsideValue{b: bigcopy.Append(nil, value)}
	default:
		o.b = bigcopy.Append(o.b[:0], value)
	}
	w.size += cap(o.b)
	return i
}

// allocate makes a record with at least so much room.
func (w *writeBuffer) allocate(key []byte, room int) (ref uint32) {
	size := (recordHeader + len(key) + room + 7) &^ 7
	if len(w.pages) == 0 || w.used+size > pageSize {
		if len(w.pages) > 0 {
			w.size += max(pageSize-w.used, 0)
		}
		if size > pageSize { // a long key
			w.pages = append(w.pages, make([]byte, size))
		} else {
			w.pages = append(w.pages, w.pool.take())
		}
		w.used = 0
	}
	ref = uint32(len(w.pages)-1)<<pageBits | uint32(w.used/8)
	w.used, w.size = w.used+size, w.size+size
	r := w.record(ref)
	r.setField(1, uint32(len(key)))
	r.setField(3, uint32(size-recordHeader-len(key)))
	bigcopy.Copy(r.key(), key)
	return ref
}

func (w *writeBuffer) deleteRange(from, to []byte) {
	if bytes.Compare(from, to) >= 0 {
		return
	}
	both := append(append(make([]byte, 0, len(from)+len(to)), from...), to...)
	w.ranges = append(w.ranges, keyRange{both[:len(from):len(from)], both[len(from):]})
	w.size += len(both) + 2*indexBytes
}

// value returns the value or the edit of a record, and false if the row is deleted.
func (w *writeBuffer) value(r record) ([]byte, bool) {
	switch n := r.length(); n {
	case valueDeleted:
		return nil, false
	case valueOutside:
		return w.outsideOf(r).b, true
	default:
		return r.room()[:n], true
	}
}

// find returns the record of a key, or nil. A range delete may cover it.
func (w *writeBuffer) find(key []byte) record {
	if w.rows == 0 {
		return nil
	}
	if s := w.slot(key, rowHash(key)); *s != 0 {
		return w.record(uint32(*s))
	}
	return nil
}

// rowsIn estimates how many rows like the present ones fit into so many bytes. A rotation of the WAL flushes a buffer that is not full.
func (w *writeBuffer) rowsIn(bytes int) int { return max(w.rows, w.rows*(bytes/(w.size+1))) }

// reset empties the buffer. The pool gets its pages, until it has keep bytes.
func (w *writeBuffer) reset(keep int) {
	for _, page := range w.pages {
		if len(page) == pageSize && len(w.pool.free)*pageSize < keep {
			w.pool.free = append(w.pool.free, page)
		}
	}
	if len(w.index) > 8*w.rowsIn(keep) || 8*len(w.index) > keep {
		w.index = nil
	}
	clear(w.index)
	*w = writeBuffer{index: w.index, pool: w.pool}
}

// absorb adds the rows and range deletes of a buffer that holds later commits. That buffer must be reset afterwards.
func (w *writeBuffer) absorb(later *writeBuffer) error {
	before := len(w.ranges)
	for _, r := range later.ranges {
		w.deleteRange(r.from, r.to)
	}
	for _, slot := range later.index {
		if slot == 0 {
			continue
		}
		r := later.record(uint32(slot))
		row := batchRow{kind: rowbatch.Delete, key: r.key(), hash: uint32(slot >> 32)}
		if value, set := later.value(r); set {
			row.kind, row.value = rowbatch.Set, value
		}
		if w.reserve(1); !r.isEdit() {
			w.put(&row, true)
		} else if row.kind = rowbatch.Patch; w.patch(&row) != nil {
			return rowpatch.ErrMismatch
		}
		added := w.find(row.key)
		added.setField(0, added.field(0)&flagEdit|uint32(before+r.ranges()))
	}
	return nil
}

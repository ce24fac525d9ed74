package engine

import (
	"encoding/binary"
	"fmt"
)

// This file defines the durable rows. The store holds the present state: one row per key, and one per
// element of a big collection. A commit sets, deletes or patches rows (patch.go). All
// integers in row keys are big-endian. Layout, by the first byte of the row key:
//
//	'!' name                               state: clock, next object id, database ids (stateRow, swapRow)
//	"!pin" db u8, key                      before format 14: the key is never evicted, see pin.go
//	"!recognized"                          no key is left for RecognizeStored, see recognize.go
//	"!link"                                the position in the stream of a Redis primary, see link.go
//	"!origin"                              where the data came from, see origin.go
//	"!slots"                               the slots of a shard, see ownership.go
//	'k' db u8, slot u16, key               header: kind u8, flags u8, [expiry u64 ms], inline value or home db u8, slot u16, object id u64
//	'k' 255, slot u16, queue, key          a record of the hidden database, see hidden.go
//	'n' db u8, slot u16, object id u64, sub  many elements at once, or the removal of some of them: see chunks.go
//	'o' db u8, slot u16, object id u64, sub  element: what object.element gives; for strings see longstring.go
//	'A'..'Z' name                          rows of other rooms (functions, scripts, users ...), see RowSource
//
// The key of an element row begins with the object's home and id. So DEL, RENAME, MOVE and SWAPDB of a big
// key rewrite no element row. Headers sort before elements: a load meets an object before its elements.
const (
	rowState   = '!'
	rowHeader  = 'k'
	rowChunk   = 'n'
	rowElement = 'o'

	rowTTL    = 1 // header flags
	rowGrown  = 2
	rowMarked = 4
)

var (
	stateRow = []byte("!state") // clock us u64, next object id u64, count of keys per database id (varints)
	swapRow  = []byte("!swap")  // for each database number its id, u8
)

// RowWriter takes the rows of one turn. It applies the calls in order. The slices are valid only during the
// call.
type RowWriter interface {
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(from, to []byte) // from <= row < to
}

// RowSource holds durable values that are not keys, such as scripts and users. Its rows begin with a letter
// of its own, A to Z.
type RowSource interface {
	Row(name []byte) (value []byte, ok bool) // current value of a row; false: the row is deleted
	LoadRow(name, value []byte) error        // called at start for every row
	// SetRow and DropRow put a change into effect that another node has made. What cannot take effect here is set aside.
	SetRow(name, value []byte)
	DropRow(name []byte)
}

// A RowPreparer is a RowSource whose SetRow needs long work that changes nothing.
type RowPreparer interface {
	// PrepareRow precedes the SetRow of an Applier, whose unit can still be preempted unless it has set another named row.
	PrepareRow(name, value []byte)
}

// RegisterRows registers the source of the rows that begin with prefix.
func (ks *Keyspace) RegisterRows(prefix byte, src RowSource) {
	if prefix < 'A' || prefix > 'Z' || ks.named[prefix] != nil {
		panic(fmt.Sprintf("engine: row prefix %q is not free", prefix))
	}
	ks.named[prefix] = src
}

// Rows returns the source that is registered for a prefix, or nil.
func (ks *Keyspace) Rows(prefix byte) RowSource { return ks.named[prefix] }

type rowBuffers struct {
	key, end, val []byte
	written       rowSet
	patchPass
	chunked    []uint32 // objects that this turn stores in chunks
	tombstones []uint32 // the object of each tombstone of this turn, and of each other row that pays for copies
}

// rowPrefix appends the prefix that all element rows of object id share.
func (h home) rowPrefix(dst []byte, id uint64) []byte {
	dst = append(dst, rowElement, h.db)
	dst = binary.BigEndian.AppendUint16(dst, h.slot)
	return binary.BigEndian.AppendUint64(dst, id)
}

func headerKey(dst []byte, db int, key []byte) []byte {
	dst = append(dst, rowHeader, byte(db))
	hashed := key
	if db == hiddenID && (key[2] == 0 || key[queueHeader] != '{') { // a queue named by a hash tag keeps its rows together
		hashed = key[queuePrefixLen(key):]
	}
	dst = binary.BigEndian.AppendUint16(dst, Slot(hashed))
	return append(dst, key...)
}

// prefixEnd appends the first row key after all that begin with p.
func prefixEnd(dst, p []byte) []byte {
	n := len(p)
	for n > 0 && p[n-1] == 0xff {
		n--
	}
	dst = append(dst, p[:n]...)
	if n > 0 {
		dst[len(dst)-1]++
	}
	return dst
}

// TurnTouched reports whether EncodeTurn has anything to write.
func (ks *Keyspace) TurnTouched() bool {
	return ks.turn.touches.Len() > 0 || ks.turn.timed || ks.turn.prepared != nil
}

// TurnBytes estimates the size of the turn's rows so far.
func (ks *Keyspace) TurnBytes() int { return ks.turn.bytes + ks.turn.touches.Len()*16 }

// UnitBytes estimates the size of the running unit's rows. It is exact after UnitExceeds has returned true.
func (ks *Keyspace) UnitBytes() int { return ks.unit.bytes }

// headerBytes is the size of a header row without the key and an inline value.
const headerBytes = 6

// UnitExceeds reports whether the rows of the running unit take more than limit bytes. The mutators keep an
// estimate, which counts a row each time it changes. Only if the estimate is above the limit are the rows
// counted exactly.
func (ks *Keyspace) UnitExceeds(limit int) bool {
	if ks.unit.bytes <= limit {
		return false
	}
	var c rowCounter
	ks.beginPass(&c, ks.patches.wanted)
	ks.rowBuf.dry = true
	ts := &ks.turn.touches
	for i := ks.unit.first; i < ts.Len(); i++ {
		ks.encodeTouch(&c, ts.At(i))
	}
	ks.endPass(&c)
	ks.markHeadersDirty()
	ks.unit.bytes = c.bytes
	return c.bytes > limit
}

// rowCounter is a PatchWriter that only counts bytes.
type rowCounter struct{ bytes int }

func (c *rowCounter) Set(key, value []byte)       { c.bytes += len(key) + len(value) }
func (c *rowCounter) Patch(key, patch []byte)     { c.bytes += len(key) + len(patch) }
func (c *rowCounter) Delete(key []byte)           { c.bytes += len(key) }
func (c *rowCounter) DeleteRange(from, to []byte) { c.bytes += len(from) + len(to) }

// EncodeTurn writes the current rows of everything that the turn's units touched, and starts the next turn.
// With a nil writer (no persistence) it writes nothing. It returns the number of the turn that it ended.
func (ks *Keyspace) EncodeTurn(w RowWriter) uint64 {
	if ks.unit.active {
		panic("engine: EncodeTurn inside a unit")
	}
	seq := ks.turn.seq
	if w != nil && ks.TurnTouched() {
		b := &ks.rowBuf
		ks.beginPass(w, true)
		ks.patches.wanted = b.writer != nil
		b.headers, b.entries = b.writer != nil, b.writer != nil && ks.patches.entries
		b.tombstones = b.tombstones[:0]
		ks.encodeRanges(w)
		ks.encodeTouches(w)
		ks.endPass(w)
		ks.encodeChunks(w)
		ks.encodeLink(w)
		ks.encodeOrigin(w)
		ks.encodeRecognized(w)
		ks.encodeOwnership(w)
		ks.encodeFormat(w)
		w.Set(stateRow, ks.stateValue())
		ks.stamps.add(ks.nowUs, seq)
	}
	ks.turn.timed, ks.turn.prepared = false, nil
	ks.patches.entries, ks.patches.lastEntry = false, objectRow{}
	ks.turn.touches.Truncate(0)
	if ks.turn.arena = ks.turn.arena[:0]; cap(ks.turn.arena) > maxKeptArena {
		ks.turn.arena = nil
	}
	ks.sweep()
	ks.turn.bytes = 0
	ks.turn.seq++
	return seq
}

// Reclaim frees memory that the commands so far have left. It is called between two commands, also those of one unit:
// values that the engine has returned before are not valid any more.
func (db *DB) Reclaim() {
	if b := db.blocks; len(b.retired) > b.kept {
		b.reclaim()
	}
}

// sweep frees the memory of the entries that the turn has removed.
func (ks *Keyspace) sweep() {
	for _, db := range ks.stored {
		switch {
		case len(db.blocks.retired) == 0:
		case len(ks.suspended) > 0:
			db.blocks.sweepUnreferenced()
		default:
			db.blocks.sweep()
		}
		ks.loose = ks.loose || db.blocks.loose != 0
	}
}

func (ks *Keyspace) stateValue() []byte {
	v := binary.BigEndian.AppendUint64(ks.rowBuf.val[:0], uint64(ks.nowUs))
	v = binary.BigEndian.AppendUint64(v, ks.objects.next)
	for _, db := range ks.byID[:len(ks.dbs)] {
		v = binary.AppendUvarint(v, uint64(db.dict.Len()))
	}
	ks.rowBuf.val = v
	return v
}

// encodeRanges writes the turn's range deletes. They go first, because rows that were set after a flush
// must survive it. The rows of a removed object are never set again, since its id is unique. It also chooses how new objects are stored.
func (ks *Keyspace) encodeRanges(w RowWriter) {
	b := &ks.rowBuf
	del := func(prefix []byte) {
		b.end = prefixEnd(b.end[:0], prefix)
		w.DeleteRange(prefix, b.end)
	}
	for i := range ks.turn.touches.Len() {
		t := ks.turn.touches.At(i)
		switch {
		case t.encoded:
		case t.kind == touchRange:
			ks.encodeRange(w, t)
		case t.single:
			w.Delete(ks.span(t.name))
		case t.kind == touchRows, t.kind == touchChunks, t.kind == touchObject && t.had:
			del(ks.span(t.name))
		case t.kind == touchObject:
			ks.chooseChunks(t)
		case t.kind == touchFlush:
			b.headers = false // it removes their bases from the store
			b.key = append(b.key[:0], rowHeader, t.db)
			del(b.key)
			if !t.had {
				b.key = append(b.key[:0], rowElement, t.db)
				del(b.key)
				b.key = append(b.key[:0], rowChunk, t.db)
				del(b.key)
			}
		}
	}
}

// encodeTouches writes the rows of the turn's touches. A base replaces all bytes of its string, so an Applier needs it
// after the header and before the pages, whatever the order of the touches. Whole objects follow their headers too.
func (ks *Keyspace) encodeTouches(w RowWriter) {
	ts := &ks.turn.touches
	first := ts.Len() // of the touches that have to wait
	p := ks.turn.prepared
	for i := range ts.Len() {
		if p == nil && i%PrefetchBatch == 0 && i+PrefetchBatch <= ts.Len() {
			ks.prefetchTouches(i)
		}
		if t := ts.At(i); t.kind >= touchWhole {
			first = min(first, i)
		} else if t.kind == touchObject && ks.rowBuf.entries {
			ks.firstEntryTouch(t)
		} else if !t.encoded {
			ks.encodeTouch(w, t)
		}
	}
	if p != nil {
		writeBlock(w, p.block)
	}
	for kind := touchWhole; kind <= touchBuffer; kind++ {
		for i := first; i < ts.Len(); i++ {
			if t := ts.At(i); t.kind == kind {
				ks.encodeTouch(w, t)
			}
		}
	}
}

func (ks *Keyspace) encodeTouch(w RowWriter, t *touch) {
	b := &ks.rowBuf
	switch t.kind {
	case touchEntry, touchMark:
		db, key := ks.byID[t.db], ks.span(t.name)
		e := db.dict.Find(key)
		if e == nil {
			b.key = headerKey(b.key[:0], db.id, key)
			w.Delete(b.key)
		} else if m := entryMeta(e); *m&flagDirty != 0 {
			*m &^= flagDirty
			b.key = headerKey(b.key[:0], db.id, key)
			b.val = ks.headerValue(b.val[:0], e)
			ks.writeRow(w, t, b.headers && !entryKind(e).big(), b.key, b.val) // a Divergence must see which object a header names
		}
	case touchElement:
		o := ks.objects.at(t.obj)
		if o.v == nil || o.id != t.id || o.gone || o.rows == chunksDue {
			return
		}
		ok, based := true, false
		if b.entries {
			if ok, based = ks.firstEntryTouch(t); !ok {
				return
			}
		}
		b.key = append(o.home.rowPrefix(b.key[:0], o.id), ks.span(t.name)...)
		if b.val, ok = o.v.element(b.val[:0], ks.span(t.name)); ok {
			ks.writeRow(w, t, based, b.key, b.val)
			if o.rows == chunkRows && o.outgrown != 0 && o.v.length() > int(o.outgrown) {
				b.tombstones = append(b.tombstones, t.obj)
			}
			return
		}
		w.Delete(b.key)
		if o.rows == chunkRows {
			ks.encodeTombstone(w, t.obj, ks.span(t.name))
		}
	case touchWhole:
		ks.encodeWhole(w, t)
	case touchBase, touchPatch:
		ks.encodeString(w, t)
	case touchBuffer:
		ks.encodeBuffer(w, t)
	case touchPin:
		b.key = pinKey(b.key[:0], int(t.db), ks.span(t.name))
		if ks.byID[t.db].pins.has(ks.span(t.name)) {
			w.Set(b.key, []byte{})
		} else {
			w.Delete(b.key)
		}
	case touchSwap:
		b.val = ks.swapValue(b.val[:0])
		w.Set(swapRow, b.val)
	case touchNamed:
		name := ks.span(t.name)
		if v, ok := ks.named[name[0]].Row(name); ok {
			w.Set(name, v)
		} else {
			w.Delete(name)
		}
	}
}

func (ks *Keyspace) headerValue(dst []byte, e entry) []byte {
	kind, flags := entryKind(e), byte(0)
	if entryHas(e, flagTTL) {
		flags |= rowTTL
	}
	if entryHas(e, flagGrown) {
		flags |= rowGrown
	}
	if entryMarked(e) {
		flags |= rowMarked
	}
	dst = append(dst, byte(kind), flags)
	if flags&rowTTL != 0 {
		dst = binary.BigEndian.AppendUint64(dst, uint64(entryExpire(e)))
	}
	if !kind.big() {
		return append(dst, entryValue(e)...)
	}
	o := ks.objects.at(entryObject(e))
	dst = append(dst, o.home.db)
	dst = binary.BigEndian.AppendUint16(dst, o.home.slot)
	return binary.BigEndian.AppendUint64(dst, o.id)
}

package engine

// A large collection that one commit creates, as COPY, RESTORE or ZUNIONSTORE do, is stored in chunks instead of one row per
// element. Since store format 7. Its rows with the prefix rowChunk are, by sub-key:
//
//	'c' number u32   a chunk: for each element its sub-key and its value, each after its length as a varint
//	'r' first last   a range tombstone: the elements in the chunks from sub-key first to last are removed. Since format 9
//	't' sub          a tombstone: the element in the chunks, if there is one, is removed
//
// A load applies the chunks, then the tombstones, then the element rows. So a later change writes its element row as usual, and
// a removal also writes a tombstone. Tombstones would pile up without end. Therefore each one also copies a few elements to
// rows of their own, and when all have one, the chunks and tombstones are deleted. A restart begins that copy again. A large
// unit copies nothing, but may rewrite the collection (prepare.go). Once a collection has doubled, new elements copy too: otherwise a few
// chunks from its first commit would make every later removal write a tombstone.
//
// All of this is decided while a turn is encoded, so undo knows nothing of it. Of a stream, only the entries are in chunks.

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/evald/evald/engine/stream"
)

const (
	subChunk     = 'c'
	subRange     = 'r'
	subTombstone = 't'

	chunkBytes         = 32 << 10
	copiesPerTombstone = 4
	maxChunkedElement  = 1024 // mean bytes; larger elements gain little, and would make those copies expensive
)

// chunkPrefix appends the prefix that all chunks and tombstones of an object share.
func (o *objectSlot) chunkPrefix(dst []byte) []byte {
	at := len(dst)
	dst = o.home.rowPrefix(dst, o.id)
	dst[at] = rowChunk
	return dst
}

// inChunks reports whether an element of o belongs in chunks.
func inChunks(o object, sub []byte) bool {
	_, isStream := o.(*bigStream)
	return !isStream || len(sub) > 0 && sub[0] == stream.RowEntry
}

func chunkable(o object) bool {
	switch o.(type) {
	case *bigHash, *bigSet, *bigZSet, *bigList, *bigStream:
		return true
	}
	return false
}

// chooseChunks decides how to store the object of a touch that has made it in this turn.
func (ks *Keyspace) chooseChunks(t *touch) {
	o := ks.objects.at(t.obj)
	if o.v == nil || o.id != t.id || o.gone || !chunkable(o.v) {
		return
	}
	if ks.suitsChunks(o) {
		o.rows = chunksDue
		ks.rowBuf.chunked = append(ks.rowBuf.chunked, t.obj)
	}
}

func (ks *Keyspace) suitsChunks(o *objectSlot) bool {
	return o.v.length() >= max(ks.MinChunked, int(o.minChunked)) && o.v.memory() <= maxChunkedElement*int64(o.v.length())
}

// encodeChunks writes the objects that chooseChunks has chosen, and continues the copies that the turn's tombstones pay for.
func (ks *Keyspace) encodeChunks(w RowWriter) {
	b := &ks.rowBuf
	for _, i := range b.chunked {
		ks.encodeChunked(w, ks.objects.at(i))
	}
	slices.Sort(b.tombstones)
	for rest := b.tombstones; len(rest) > 0; {
		n, _ := slices.BinarySearch(rest, rest[0]+1)
		ks.unchunk(w, rest[0], n*copiesPerTombstone)
		rest = rest[n:]
	}
	b.chunked = b.chunked[:0]
}

func (ks *Keyspace) encodeChunked(w RowWriter, o *objectSlot) {
	b, number := &ks.rowBuf, uint32(0)
	write := func() {
		b.key = binary.BigEndian.AppendUint32(append(o.chunkPrefix(b.key[:0]), subChunk), number)
		w.Set(b.key, b.val)
		b.val, number = b.val[:0], number+1
	}
	b.val, o.rows, o.outgrown = b.val[:0], chunkRows, uint32(min(2*o.v.length(), math.MaxUint32))
	o.v.elements(func(sub, val []byte) bool {
		if !inChunks(o.v, sub) {
			b.key = append(o.home.rowPrefix(b.key[:0], o.id), sub...)
			w.Set(b.key, val)
		} else if b.val = appendField(appendField(b.val, sub), val); len(b.val) >= chunkBytes {
			write()
		}
		return true
	})
	if len(b.val) > 0 {
		write()
	}
}

// encodeTombstone follows the removal of an element row of object i, which has chunks.
func (ks *Keyspace) encodeTombstone(w RowWriter, i uint32, sub []byte) {
	b, o := &ks.rowBuf, ks.objects.at(i)
	if inChunks(o.v, sub) {
		b.key = append(append(o.chunkPrefix(b.key[:0]), subTombstone), sub...)
		w.Set(b.key, nil)
		b.tombstones = append(b.tombstones, i)
	}
}

// unchunk gives about n more elements of object i a row, and deletes its chunks when all have one.
func (ks *Keyspace) unchunk(w RowWriter, i uint32, n int) {
	b, o := &ks.rowBuf, ks.objects.at(i)
	if o.unchunked == nil {
		o.unchunked = &elementCursor{}
	}
	b.key = o.home.rowPrefix(b.key[:0], o.id)
	put := func(sub, val []byte) {
		b.key = append(b.key[:elementPrefix], sub...)
		w.Set(b.key, val)
		n--
	}
	if o.unchunked.advance(o.v, &b.val, put, func() bool { return n <= 0 }) {
		b.key = o.chunkPrefix(b.key[:0])
		b.end = prefixEnd(b.end[:0], b.key)
		w.DeleteRange(b.key, b.end)
		o.rows, o.unchunked, o.tombstones = elementRows, nil, 0
	}
}

// dropChunks records that the chunks of an object go, if it has any.
func (ks *Keyspace) dropChunks(o *objectSlot) {
	if o.rows == chunkRows {
		var prefix [elementPrefix]byte
		ks.record(touch{kind: touchChunks, name: ks.save(o.chunkPrefix(prefix[:0]))})
	}
}

var errBadChunk = errors.New("bad chunk or tombstone")

// readChunkRow takes a row with the prefix rowChunk apart: it calls put for each element of a chunk, or drop for a tombstone.
// It leaves a range tombstone to its caller.
func readChunkRow(o object, sub, value []byte, put func(sub, val []byte) error, drop func(sub []byte)) error {
	switch {
	case len(sub) == 0 || !chunkable(o):
		return errBadChunk
	case sub[0] == subTombstone && validSub(o, sub[1:]):
		drop(sub[1:])
		return nil
	case sub[0] == subRange:
		return nil
	case sub[0] != subChunk:
		return errBadChunk
	}
	for len(value) > 0 {
		sub, val, rest, ok := packedMap(value).next()
		if !ok {
			return errBadChunk
		}
		if err := put(sub, val); err != nil {
			return err
		}
		value = rest
	}
	return nil
}

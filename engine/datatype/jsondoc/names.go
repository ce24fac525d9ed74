package jsondoc

// The name index of a wide object maps names to positions by linear hashing, so it grows one bucket at a time. It is
// stored with the document, and undo and followers need no rebuild.
//
// The directory buffer has a seed and the ids of the buckets. A bucket is a zero byte followed by slots: the top 16
// bits of the name's XXH3 hash, and the position as u32.

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"github.com/zeebo/xxh3"

	"github.com/evald/evald/engine"
)

const (
	maxUnindexed = 128 // members
	bucketLoad   = 96  // mean slots per bucket
	slotSize     = 6
)

func hashName(name []byte, seed uint32) uint64 { return xxh3.HashSeed(name, uint64(seed)) }

type directory []byte

func (d directory) hash(name []byte) uint64 { return hashName(name, u32(d, 0)) }
func (d directory) buckets() int            { return len(d)/4 - 1 }
func (d directory) bucket(i int) uint32     { return u32(d, 4+4*i) }

// find returns the id of a name's bucket, and the name's hash.
func (d directory) find(name []byte) (uint32, uint64) {
	h := d.hash(name)
	return d.bucket(bucketOf(h, d.buckets())), h
}

func bucketOf(h uint64, buckets int) int {
	mask := uint64(1)<<bits.Len(uint(buckets)) - 1
	if h&mask >= uint64(buckets) {
		mask >>= 1
	}
	return int(h & mask)
}

func appendSlot(b []byte, h uint64, pos int) []byte {
	return appendU32(binary.LittleEndian.AppendUint16(b, uint16(h>>48)), uint32(pos))
}

func lookUp(object Value, name []byte) (Value, int) {
	id, h := directory(object.m.Buffer(object.ref().index)).find(name)
	for b := object.m.Buffer(id)[1:]; len(b) >= slotSize; b = b[slotSize:] {
		if binary.LittleEndian.Uint16(b) != uint16(h>>48) {
			continue
		}
		pos := int(u32(b, 2))
		if found, v := object.entry(pos); bytes.Equal(found.b, name) {
			return v, pos
		}
	}
	return Value{}, 0
}

func appendIndexBuffers(ids []uint32, m *engine.ModuleValue, index uint32) []uint32 {
	if index == 0 {
		return ids
	}
	d := directory(m.Buffer(index))
	for i := range d.buckets() {
		ids = append(ids, d.bucket(i))
	}
	return append(ids, index)
}

// indexed returns a reference to r, after building its index if it is a wide object without one.
func (e *editor) indexed(r ref) Value {
	object := e.reference(r)
	if r.kind != Object || r.index != 0 || r.count <= maxUnindexed {
		return object
	}
	seed := uint32(0) // depends on every name, so that a document cannot be composed of colliding ones
	for name := range object.Children() {
		seed = uint32(hashName(name, seed))
		e.yield(len(name))
	}
	buckets := make([][]byte, r.count/bucketLoad+1)
	c := object.entries(0)
	for c.next() {
		h := hashName(c.name.b, seed)
		i := bucketOf(h, len(buckets))
		buckets[i] = appendSlot(buckets[i], h, c.pos)
		e.yield(len(c.name.b))
	}
	d := appendU32(nil, seed)
	for _, slots := range buckets {
		d = appendU32(d, e.store(e.concat([]byte{0}, slots)))
	}
	r.index = e.store(d)
	return e.reference(r)
}

// indexLast adds the last member of an object to its index.
func (e *editor) indexLast(object Value, name []byte) {
	r := object.ref()
	id, h := directory(e.m.Buffer(r.index)).find(name)
	e.extend(id, appendSlot(e.alloc(slotSize), h, r.count-1))

	d := directory(e.m.Buffer(r.index))
	n := d.buckets()
	if r.count <= n*bucketLoad {
		return
	}
	id = d.bucket(bucketOf(uint64(n), n))
	kept, moved := []byte{0}, []byte{0}
	for b := e.m.Buffer(id)[1:]; len(b) > 0; b = b[slotSize:] {
		if name, _ := object.entry(int(u32(b, 2))); bucketOf(d.hash(name.b), n+1) == n {
			moved = append(moved, b[:slotSize]...)
		} else {
			kept = append(kept, b[:slotSize]...)
		}
	}
	e.m.Set(id, kept)
	e.extend(r.index, appendU32(e.alloc(4), e.store(moved)))
}

// findSlot returns the bucket and the offset of the slot of the member at pos.
func (e *editor) findSlot(object Value, pos int) (id uint32, at int) {
	name, _ := object.entry(pos)
	id, _ = directory(e.m.Buffer(object.ref().index)).find(name.b)
	b := e.m.Buffer(id)
	for at = 1; int(u32(b, at+2)) != pos; {
		at += slotSize
	}
	return id, at
}

// unindex prepares the index for the last member taking the place of the one at pos.
func (e *editor) unindex(object Value, pos int) {
	id, at := e.findSlot(object, pos)
	b := e.m.Edit(id, at, at+slotSize)
	copy(b[at:], b[len(b)-slotSize:])
	e.m.Resize(id, len(b)-slotSize)
	if last := object.Len() - 1; pos != last {
		id, at = e.findSlot(object, last)
		e.putU32(id, at+2, uint32(pos))
	}
}

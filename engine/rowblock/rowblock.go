// Package rowblock encodes many rows ahead of their commit, so that a batch can take them without a copy.
//
// A row has the encoding of Pebble's batches, which the WAL and Raft entries use too: its kind, its key, and unless it is a deletion its
// value, each after its length as a varint.
package rowblock

import (
	"encoding/binary"

	"github.com/evald/evald/internal/bigcopy"
)

const (
	kindDelete, kindSet = 0, 1

	pageBytes = 256 << 10
	margin    = 256 << 10 // at most, for the batch's other rows before and after a block
)

// A Builder collects rows in pages. Its zero value is empty.
type Builder struct {
	pages        [][]byte
	count, bytes int
}

// Set adds a row.
func (b *Builder) Set(key, value []byte) { b.add(kindSet, key, value) }

// Delete adds the deletion of a row.
func (b *Builder) Delete(key []byte) { b.add(kindDelete, key, nil) }

func (b *Builder) add(kind byte, key, value []byte) {
	need, last := 1+2*binary.MaxVarintLen64+len(key)+len(value), len(b.pages)-1
	if last < 0 || cap(b.pages[last])-len(b.pages[last]) < need {
		b.pages, last = append(b.pages, bigcopy.Uncleared(max(need, min(pageBytes, 4096+b.bytes)))[:0]), last+1
	}
	page := append(binary.AppendUvarint(append(b.pages[last], kind), uint64(len(key))), key...)
	if kind == kindSet {
		page = bigcopy.Append(binary.AppendUvarint(page, uint64(len(value))), value)
	}
	b.count, b.bytes = b.count+1, b.bytes+len(page)-len(b.pages[last])
	b.pages[last] = page
}

// A Block has rows in one piece of memory, with a margin on both sides.
type Block struct {
	Count int
	data  []byte // the rows begin at start
	start int
}

// Join moves the rows of the builders into a block. It calls progress after each page.
func Join(progress func(bytes int), builders ...*Builder) (k Block) {
	size := 0
	for _, b := range builders {
		size, k.Count = size+b.bytes, k.Count+b.count
	}
	k.start = min(margin, 1024+size/16)
	k.data = bigcopy.Uncleared(size + 2*k.start)[:k.start]
	for _, b := range builders {
		for i, page := range b.pages {
			k.data, b.pages[i] = bigcopy.Append(k.data, page), nil
			progress(len(page))
		}
	}
	return k
}

// AppendTo appends the rows to dst. If dst is short, it is copied in front of them instead. The block must not be used again.
func (k Block) AppendTo(dst []byte) []byte {
	if len(dst) > k.start {
		return bigcopy.Append(dst, k.data[k.start:])
	}
	joined := k.data[k.start-len(dst):]
	copy(joined, dst)
	return joined
}

// Each calls set or remove for each row.
func (k Block) Each(set func(key, value []byte), remove func(key []byte)) {
	rest := k.data[k.start:]
	field := func() []byte {
		n, size := binary.Uvarint(rest)
		b := rest[size:][:n]
		rest = rest[size+len(b):]
		return b
	}
	for len(rest) > 0 {
		kind := rest[0]
		rest = rest[1:]
		if key := field(); kind == kindSet {
			set(key, field())
		} else {
			remove(key)
		}
	}
}

package persistence

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// Rows in the order of their keys. Runs on the applier.

// A memtable is a skip list: rows that come in the order of their keys are found places near the last one, where random ones cost a
// walk through memory each. For 800 random rows that saves a seventh, for 16,000 two fifths (BenchmarkOrder); for
// 50 it costs more than it saves. A key that was written several times is written once, with its last value.

// orderedRow is a row of a batch: views into it.
type orderedRow struct {
	kind       pebble.InternalKeyKind
	key, value []byte
}

// fewRows is where ordering does not pay.
const fewRows = 256

// ordered returns a batch with the effect of b, which stays as it is. Range deletes keep their place: rows are ordered between them.
func (t *Tables) ordered(b *pebble.Batch) *pebble.Batch {
	if b.Count() < fewRows || b.Len() >= largeBatch { // Pebble sorts a large one itself, without a copy
		return b
	}
	a, data := &t.applier, b.Repr()
	a.sorted.Reset()
	a.heads = slices.Grow(a.heads[:0], int(b.Count()))
	for at := batchrepr.HeaderLen; at < len(data); {
		r, next := rowAt(data, at)
		if r.kind == pebble.InternalKeyKindRangeDelete {
			t.writeOrdered(data)
			t.write(a.sorted, r)
		} else {
			a.heads = append(a.heads, rowHead{keyHead(r.key, 0), uint32(at), uint32(len(r.key))})
		}
		at = next
	}
	t.writeOrdered(data)
	return a.sorted
}

// rowAt returns the row at an offset of a batch that Pebble has accepted, and the offset of the next.
func rowAt(data []byte, at int) (orderedRow, int) {
	rest := batchrepr.Reader(data[at:])
	kind, key, value, _, err := rest.Next()
	if err != nil {
		panic(err)
	}
	return orderedRow{kind, key, value}, len(data) - len(rest)
}

// rowHead stands for a row while it is sorted, so that most steps need not look at the batch.
type rowHead struct {
	head    uint64 // 8 bytes of the key
	at      uint32 // offset of the row
	keySize uint32
}

// key returns the row's key, which follows its kind and its length as a varint.
func (h rowHead) key(data []byte) []byte {
	return data[int(h.at)+1+(bits.Len32(h.keySize|1)+6)/7:][:h.keySize]
}

// keyHead returns 8 bytes of key from depth on, padded with zeros.
func keyHead(key []byte, depth int) uint64 {
	if len(key) >= depth+8 {
		return binary.BigEndian.Uint64(key[depth:])
	}
	var head [8]byte
	copy(head[:], key[min(depth, len(key)):])
	return binary.BigEndian.Uint64(head[:])
}

// writeOrdered moves the rows in heads to the sorted batch, the last version of each.
func (t *Tables) writeOrdered(data []byte) {
	a := &t.applier
	a.scratch = slices.Grow(a.scratch[:0], len(a.heads))
	t.writeGroup(data, a.heads, 0)
	a.heads = a.heads[:0]
}

// writeGroup sorts and writes rows whose keys agree in their first depth bytes. The rows come oldest first, with their
// heads taken at depth.
func (t *Tables) writeGroup(data []byte, rows []rowHead, depth int) {
	sortHeads(rows, t.applier.scratch[:len(rows)])
	for len(rows) > 0 {
		n, longest := 1, rows[0].keySize
		for ; n < len(rows) && rows[n].head == rows[0].head; n++ {
			longest = max(longest, rows[n].keySize)
		}
		same := rows[:n]
		rows = rows[n:]
		if n > 1 && int(longest) > depth+8 && depth < maxDepth {
			for i := range same {
				same[i].head = keyHead(same[i].key(data), depth+8)
			}
			t.writeGroup(data, same, depth+8)
			continue
		}
		slices.SortFunc(same, func(x, y rowHead) int {
			return cmp.Or(bytes.Compare(x.key(data), y.key(data)), cmp.Compare(x.at, y.at))
		})
		for i, h := range same {
			if i+1 == n || !bytes.Equal(h.key(data), same[i+1].key(data)) {
				r, _ := rowAt(data, int(h.at))
				t.write(t.applier.sorted, r)
			}
		}
	}
}

// maxDepth bounds the recursion of writeGroup. Keys that agree further are compared whole.
const maxDepth = 64

// sortHeads is a stable radix sort by head. It skips the bytes in which all heads agree.
func sortHeads(rows, scratch []rowHead) {
	if len(rows) <= 48 {
		for i, h := range rows {
			for ; i > 0 && rows[i-1].head > h.head; i-- {
				rows[i] = rows[i-1]
			}
			rows[i] = h
		}
		return
	}
	var differ uint64
	for _, h := range rows {
		differ |= h.head ^ rows[0].head
	}
	from, to := rows, scratch
	for shift := 0; shift < 64; shift += 8 {
		if byte(differ>>shift) == 0 {
			continue
		}
		var next [256]uint32
		for _, h := range from {
			next[byte(h.head>>shift)]++
		}
		sum := uint32(0)
		for b, n := range next {
			next[b], sum = sum, sum+n
		}
		for _, h := range from {
			b := byte(h.head >> shift)
			to[next[b]] = h
			next[b]++
		}
		from, to = to, from
	}
	copy(rows, from)
}

package persistence

// The rows of a write buffer in the order of their keys. Runs on the applier.

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// rowHead stands for a row while it is sorted, so that most steps need not look at its record.
type rowHead struct {
	head    uint64 // 8 bytes of the key
	ref     uint32
	keySize uint32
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

// sorted returns the rows in the order of their keys. It uses the memory of scratch, and returns that for the next call.
func (w *writeBuffer) sorted(scratch []rowHead, p *pacer) (rows, used []rowHead) {
	scratch = slices.Grow(scratch[:0], 2*w.rows)[:2*w.rows]
	rows = scratch[:0:w.rows]
	for _, s := range w.index {
		if s != 0 {
			rows = append(rows, rowHead{ref: uint32(s)})
			p.did(4)
		}
	}
	w.sortFrom(rows, scratch[w.rows:], 0, p)
	return rows, scratch
}

// sortFrom sorts rows whose keys agree in their first depth bytes.
func (w *writeBuffer) sortFrom(rows, scratch []rowHead, depth int, p *pacer) {
	for i := range rows {
		p.did(rowWork)
		key := w.record(rows[i].ref).key()
		rows[i].head, rows[i].keySize = keyHead(key, depth), uint32(len(key))
	}
	sortHeads(rows, scratch[:len(rows)], p)
	for len(rows) > 0 {
		n, longest := 1, rows[0].keySize
		for ; n < len(rows) && rows[n].head == rows[0].head; n++ {
			longest = max(longest, rows[n].keySize)
		}
		same := rows[:n]
		rows = rows[n:]
		switch {
		case n == 1:
		case int(longest) > depth+8 && depth < maxDepth:
			w.sortFrom(same, scratch, depth+8, p)
		default:
			slices.SortFunc(same, func(x, y rowHead) int { return bytes.Compare(w.record(x.ref).key(), w.record(y.ref).key()) })
		}
	}
}

// maxDepth bounds the recursion of sortFrom. Keys that agree further are compared whole.
const maxDepth = 64

// sortHeads is a stable radix sort by head. It skips the bytes in which all heads agree.
func sortHeads(rows, scratch []rowHead, p *pacer) {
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
		for part := range slices.Chunk(from, clockWork) {
			p.did(len(part))
			for _, h := range part {
				b := byte(h.head >> shift)
				to[next[b]] = h
				next[b]++
			}
		}
		from, to = to, from
	}
	copy(rows, from)
}

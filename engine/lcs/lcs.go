// Package lcs finds the longest common subsequence of two strings, and where its parts lie.
package lcs

import (
	"math/bits"
	"slices"
)

// Match is a run of bytes that both strings share: from AStart to AEnd in the first and from BStart to BEnd
// in the second, ends included.
type Match struct{ AStart, AEnd, BStart, BEnd int }

// Len returns the match's number of bytes.
func (m Match) Len() int { return m.AEnd - m.AStart + 1 }

// Length returns the length of the longest common subsequence. Time is O(len(a)*len(b)), memory O(min(len(a), len(b))).
func Length(a, b []byte) int { return Progress(nil).Length(a, b) }

// Progress, unless nil, is told how many pairs of positions were compared since its last call. It may panic.
type Progress func(pairs int)

// Length is the function Length with reports of its progress.
func (p Progress) Length(a, b []byte) int {
	if len(b) > len(a) {
		a, b = b, a
	}
	return p.fill(a, b, nil)
}

// fill returns the length for a and b. It computes the table of lengths 64 columns at a time, as in Crochemore and
// others, "A fast and practical bit-vector algorithm for the longest common subsequence problem". Bit j of a row is 0 if
// b[j] adds to the length. If up is not nil, fill notes these positions there: where the bytes differ, dropping a's byte
// then leaves more in common than dropping b's.
func (p Progress) fill(a, b []byte, up *bitTable) (length int) {
	words := (len(b) + 63) / 64
	places, numbers := p.places(a, b, words)
	row := make([]uint64, words)
	for w := range row {
		row[w] = ^uint64(0)
	}
	for i, c := range a {
		p.report(len(b))
		var carry, sum uint64
		for w, equal := range places[int(numbers[c])*words:][:words] {
			sum, carry = bits.Add64(row[w], row[w]&equal, carry)
			row[w] = sum | row[w]&^equal
			if up != nil {
				up.set(i, w*64, ^row[w])
			}
		}
	}
	for _, w := range row {
		length += bits.OnesCount64(^w)
	}
	return length
}

// places numbers the different bytes of a. For each, it returns a row of bits that says where it occurs in b.
func (p Progress) places(a, b []byte, words int) (rows []uint64, numbers [256]uint8) {
	var inA [256]bool
	count := 0
	for part := range slices.Chunk(a, 4096) {
		p.report(len(part))
		for _, c := range part {
			if !inA[c] {
				inA[c], numbers[c] = true, uint8(count)
				count++
			}
		}
	}
	rows = make([]uint64, count*words)
	for j, c := range b {
		if j%4096 == 4095 {
			p.report(4096)
		}
		if inA[c] {
			rows[int(numbers[c])*words+j/64] |= 1 << (j % 64)
		}
	}
	return rows, numbers
}

func (p Progress) report(pairs int) {
	if p != nil {
		p(pairs)
	}
}

// bitTable holds one bit per pair of positions.
type bitTable struct {
	bits  []uint64
	width int
}

func newBitTable(height, width int) *bitTable {
	return &bitTable{make([]uint64, height*width/64+2), width}
}

// set sets the bits of row i from j on that are set in word.
func (t *bitTable) set(i, j int, word uint64) {
	p := i*t.width + j
	t.bits[p>>6] |= word << (p & 63)
	t.bits[p>>6+1] |= word >> (64 - p&63)
}

func (t *bitTable) get(i, j int) bool {
	p := i*t.width + j
	return t.bits[p>>6]>>(p&63)&1 != 0
}

// Find returns a longest common subsequence and its matches of at least minLen bytes. The matches are
// listed from the strings' ends to their beginnings. Of several equally long subsequences Find takes the
// one that Redis takes. Memory is at most two bits per pair of positions.
func Find(a, b []byte, minLen int64) (text []byte, matches []Match) {
	return Progress(nil).Find(a, b, minLen)
}

// Find is the function Find with reports of its progress.
func (p Progress) Find(a, b []byte, minLen int64) (text []byte, matches []Match) {
	up := newBitTable(len(a), len(b))
	text = make([]byte, p.fill(a, b, up))
	var m Match
	open := false
	emit := func() {
		if open && int64(m.Len()) >= minLen {
			matches = append(matches, m)
		}
		open = false
	}
	n := len(text)
	for i, j := len(a)-1, len(b)-1; i >= 0 && j >= 0; {
		switch {
		case a[i] == b[j]:
			n--
			text[n] = a[i]
			if !open {
				m = Match{AEnd: i, BEnd: j}
				open = true
			}
			m.AStart, m.BStart = i, j
			i, j = i-1, j-1
			continue
		case up.get(i, j):
			i--
		default:
			j--
		}
		emit()
	}
	emit()
	return text, matches
}

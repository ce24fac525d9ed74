package engine

// Small writes to a buffer of a large module value. Any number of them make one touchBuffer with an empty range, whose name continues
// with a list of words: offset u32, size u32 and the previous bytes u64.

import (
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/evald/evald/internal/journal"
)

const (
	bufferName = 16 // bytes of a touchBuffer's name before its words
	wordBytes  = 16
	// From so many words on, the range around them is recorded instead if that is no longer than their list.
	denseWords = 8
)

type writtenWord struct {
	at, size int
	old      uint64
}

// restore puts the previous bytes into b, which begins at that offset of the buffer.
func (w writtenWord) restore(b []byte, offset int) {
	for i := range w.size {
		b[w.at-offset+i] = byte(w.old >> (8 * i))
	}
}

// changed returns the bytes from <= i < to of the word outside of which b has the previous ones.
func (w writtenWord) changed(b []byte) (from, to int) {
	if w.at+8 > len(b) {
		return w.at, w.at + w.size
	}
	differs := (binary.LittleEndian.Uint64(b[w.at:]) ^ w.old) & (^uint64(0) >> (64 - 8*w.size))
	return w.at + bits.TrailingZeros64(differs)/8, w.at + (bits.Len64(differs)+7)/8
}

// wordList is the encoded list of a touch.
type wordList []byte

func (ks *Keyspace) touchedWords(t *touch) wordList { return ks.span(t.name)[bufferName:] }

func (l wordList) len() int { return len(l) / wordBytes }

func (l wordList) at(i int) writtenWord {
	b := l[i*wordBytes:][:wordBytes]
	return writtenWord{int(binary.LittleEndian.Uint32(b)), int(binary.LittleEndian.Uint32(b[4:])), binary.LittleEndian.Uint64(b[8:])}
}

func (l wordList) set(i int, w writtenWord) {
	b := (*[wordBytes]byte)(l[i*wordBytes:])
	binary.LittleEndian.PutUint64(b[:], uint64(w.at)|uint64(w.size)<<32)
	binary.LittleEndian.PutUint64(b[8:], w.old)
}

// scratchWords returns a list of n words with any contents.
func (ks *Keyspace) scratchWords(n int) wordList {
	ks.scratch = slices.Grow(ks.scratch[:0], n*wordBytes)
	return ks.scratch[:n*wordBytes]
}

// undo restores the bytes in b, which begins at that offset of the buffer.
func (l wordList) undo(b []byte, offset int) {
	for i := l.len() - 1; i >= 0; i-- {
		l.at(i).restore(b, offset)
	}
}

// touchedRanges calls f for the bytes from <= i < to that a touchBuffer names.
func (ks *Keyspace) touchedRanges(t *touch, f func(from, to int)) {
	r, words := ks.patchRange(t), ks.touchedWords(t)
	f(r.from, r.to)
	for i := range words.len() {
		w := words.at(i)
		f(w.at, w.at+w.size)
	}
}

// BeginWrites lets the caller change the bytes of buffers in place, until the next Refresh. It may move them, and can raise Conflict.
func (m *ModuleValue) BeginWrites() {
	m.touchKey()
	m.v.touched = true
}

// Writes reports whether the caller may change the bytes of buffers in place. If journaled is set, it must pass each write to Record before
// it uses the keyspace in any other way. Otherwise the engine has saved the whole value.
func (m *ModuleValue) Writes() (allowed, journaled bool) {
	return m.v.touched, m.o != nil && m.v.db != nil
}

// Record records those of the writes that were made to a buffer, and returns their number. It raises no Conflict. Recording a write
// twice does no harm.
func (m *ModuleValue) Record(id uint32, writes []journal.Word) int {
	ks, b := m.v.db.ks, m.Buffer(id)
	words, n, from, to := ks.scratchWords(len(writes)), 0, len(b), 0
	for _, w := range writes {
		if at, size, ok := w.In(b); ok {
			words.set(n, writtenWord{at, size, w.Old})
			n, from, to = n+1, min(from, at), max(to, at+size)
		}
	}
	if words = words[:n*wordBytes]; n == 0 {
		return 0
	}
	m.o.revision = 0
	switch {
	case m.isEdited(id, from, to):
	case n < denseWords || to-from > len(words):
		if m.touchWords(id, b, words); n == 1 { // such as a counter in a loop
			m.setEdited(id, from, to)
		}
	default:
		saved := len(ks.undo)
		if m.touchPages(id, b, from, to); len(ks.undo) > saved { // it has saved the new bytes
			words.undo(ks.undo[saved:], int(m.edited.from))
		}
	}
	return n
}

func (m *ModuleValue) touchWords(id uint32, b []byte, words wordList) {
	m.v.db.ks.unit.bytes += words.len() * (elementPrefix + pageSub + m.o.header.pageSize())
	m.touchBuffer(id, b, 0, 0, words)
}

// SetBits sets bits of a buffer. Bit 0 is the lowest of the first byte.
func (m *ModuleValue) SetBits(id uint32, positions []uint64) {
	m.touchKey()
	b := m.Buffer(id)
	if _, journaled := m.Writes(); journaled {
		words := m.v.db.ks.scratchWords(len(positions))
		for i, p := range positions {
			words.set(i, writtenWord{int(p / 8), 1, uint64(b[p/8])})
		}
		m.touchWords(id, b, words)
	}
	for _, p := range positions {
		b[p/8] |= 1 << (p % 8)
	}
}

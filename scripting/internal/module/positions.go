package module

// Conversions between the bits of a buffer and an array of their positions.

import (
	"encoding/binary"
	"math/bits"

	"github.com/evald/evald/scripting/internal/array"
	"github.com/evald/evald/scripting/lua"
)

// bufferSetBitsAt is buffer:set_bits_at(positions, on).
func (hs *API) bufferSetBitsAt(c *lua.Call) int {
	b, positions, on := checkBuffer(c), hs.checkArray(c, 2), c.CheckKind(3, lua.KindBoolean).Truthy()
	hs.checkWritable(c, b)
	size := len(hs.view(c, b, 0, 0))
	if positions.Type.Float() || positions.overlaps(denseArray(b, array.U8, 0, size)) {
		c.ArgError(2, "the positions must be integers, outside of this buffer")
	}
	each := func(f func(words []array.Word)) {
		chunks(c, positions.Len, chunkWords, func(from, n int) { f(hs.words(c, positions.part(from, n), hs.work.words[:n])) })
	}
	if !allFit(positions.Type, 8*size) {
		each(func(words []array.Word) {
			for _, i := range words {
				if uint64(i) >= uint64(8*size) {
					c.ArgError(2, "a position is outside the buffer")
				}
			}
		})
	}
	each(func(words []array.Word) {
		if b.value == nil {
			setBits(b.bytes, words, on)
			return
		}
		for _, i := range words {
			setBits(hs.patch(c, b, int(i/8), 1), []array.Word{i % 8}, on)
		}
		hs.changed(c, b, len(words)*modulePage)
	})
	return 0
}

// allFit reports whether every number of a type is a position among so many bits.
func allFit(t array.Type, size int) bool { return !t.Holds(-1) && !t.Holds(int64(size)) }

func setBits(b []byte, positions []array.Word, on bool) {
	if on {
		for _, i := range positions {
			b[i/8] |= 1 << (i % 8)
		}
		return
	}
	for _, i := range positions {
		b[i/8] &^= 1 << (i % 8)
	}
}

// bufferBitPositions is buffer:bit_positions(type).
func (hs *API) bufferBitPositions(c *lua.Call) int {
	b, t := checkBuffer(c), checkType(c, 2)
	size, count := len(hs.view(c, b, 0, 0)), 0
	if t.Float() || size > 0 && !t.Holds(int64(8*size-1)) {
		c.ArgError(2, "it must be an integer type that holds every position of the buffer")
	}
	chunks(c, size, chunkBytes, func(from, n int) { count += array.CountBits(hs.view(c, b, 0, size), 8*from, 8*(from+n)) })
	result, a := hs.scratchArray(c, t, count)
	c.Push(result) // it counts as live memory
	out := a.buffer.bytes
	chunks(c, size, chunkBytes, func(from, n int) { out = putPositions(out, t, hs.view(c, b, from, n)[:n], 8*from) })
	c.Pop(1)
	return c.Return1(result)
}

// putPositions writes first plus the position of each set bit of b to out, and returns the rest of out.
func putPositions(out []byte, t array.Type, b []byte, first int) []byte {
	if t == array.U16 && len(out) > len(b)/8 { // else most words are zero, which the CPU predicts
		n := len(b)
		out, b = putShortPositions(out, b, first)
		first += 8 * (n - len(b))
	}
	for size := t.Size(); len(b) > 0; first += 64 {
		var word uint64
		if len(b) >= 8 {
			word, b = binary.LittleEndian.Uint64(b), b[8:]
		} else {
			var tail [8]byte
			b = b[copy(tail[:], b):]
			word = binary.LittleEndian.Uint64(tail[:])
		}
		for ; word != 0; word, out = word&(word-1), out[size:] {
			t.Put(out, array.Word(first+bits.TrailingZeros64(word)))
		}
	}
	return out
}

// putShortPositions is putPositions for U16 until out or b is nearly used up. It returns the rest of both.
//
// It writes four positions at a time, because the CPU cannot predict how many a word has. The next word overwrites the excess.
func putShortPositions(out, b []byte, first int) (restOut, rest []byte) {
	const lanes = 0x0001_0001_0001_0001
	lowest := func(x uint64) uint64 { return uint64(bits.OnesCount64((x - 1) &^ x)) } // TrailingZeros64 is slow on AMD's CPUs
	for base := uint64(first) * lanes; len(b) >= 8 && len(out) >= 2*64; b, base = b[8:], base+64*lanes {
		word := binary.LittleEndian.Uint64(b)
		for at, end := 0, 2*bits.OnesCount64(word); ; {
			second := word & (word - 1)
			third := second & (second - 1)
			fourth := third & (third - 1)
			binary.LittleEndian.PutUint64(out[at:], base+lowest(word)+lowest(second)<<16+lowest(third)<<32+lowest(fourth)<<48)
			if word, at = fourth&(fourth-1), at+8; word == 0 {
				out = out[end:]
				break
			}
		}
	}
	return out, b
}

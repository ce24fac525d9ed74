// Package bitops counts, finds and combines bits of strings, and reads and writes integers of any width in them.
// Bit 0 is the most significant bit of byte 0, as in Redis. Functions here are pure: the caller owns all slices.
package bitops

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/evald/evald/internal/kernel"
)

// Count returns the number of bits set.
func Count(b []byte) int64 { return int64(kernel.PopCount(b)) }

// CountRange returns the number of bits set from start to end, both included (BITCOUNT). Positions are in
// bytes, or in bits if inBits is set. Negative positions count from the end.
func CountRange(b []byte, start, end int64, inBits bool) int64 {
	if start < 0 && end < 0 && start > end {
		return 0
	}
	from, to, ok := window(b, start, end, inBits)
	if !ok {
		return 0
	}
	first, last := from>>3, to>>3
	n := Count(b[first : last+1])
	n -= int64(bits.OnesCount8(b[first] &^ (0xFF >> (from & 7))))
	return n - int64(bits.OnesCount8(b[last]&(0x7F>>(to&7))))
}

// window converts the range of a command into bit positions, both included. ok is false if the range is empty.
func window(b []byte, start, end int64, inBits bool) (from, to int64, ok bool) {
	total := int64(len(b))
	if inBits {
		total <<= 3
	}
	if start < 0 {
		start += total
	}
	if end < 0 {
		end += total
	}
	start, end = max(start, 0), min(max(end, 0), total-1)
	if start > end {
		return 0, 0, false
	}
	if inBits {
		return start, end, true
	}
	return start << 3, end<<3 + 7, true
}

// Pos returns the position of the first bit equal to bit (0 or 1) from start to end, both included, or -1
// (BITPOS). start and end are in bytes, or in bits if inBits is set. Negative positions count from the end.
// If no end was given (hasEnd is false, end is ignored), a string of ones is taken to go on with zeros.
func Pos(b []byte, bit byte, start, end int64, hasEnd, inBits bool) int64 {
	if !hasEnd {
		end = -1
	}
	from, to, ok := window(b, start, end, inBits)
	if !ok {
		return -1
	}
	if p := find(b, bit, from, to); p >= 0 {
		return p
	}
	if bit == 0 && !hasEnd {
		return int64(len(b)) << 3
	}
	return -1
}

// find returns the position of the first bit equal to bit among the positions from to to, or -1.
func find(b []byte, bit byte, from, to int64) int64 {
	var flip uint64 // inverts the bytes if the bit looked for is 0
	if bit == 0 {
		flip = ^uint64(0)
	}
	i, last := from>>3, to>>3
	result := int64(-1)
	if c := (b[i] ^ byte(flip)) & (0xFF >> (from & 7)); c != 0 {
		result = i<<3 + int64(bits.LeadingZeros8(c))
	} else {
		const run = 256 // a run equals itself one byte on if all its bytes are the same
		for i++; i+run <= last && b[i] == byte(flip) && bytes.Equal(b[i:i+run], b[i+1:i+1+run]); {
			i += run
		}
		for ; i+8 <= last+1; i += 8 {
			if w := binary.BigEndian.Uint64(b[i:]) ^ flip; w != 0 {
				result = i<<3 + int64(bits.LeadingZeros64(w))
				break
			}
		}
		for ; result < 0 && i <= last; i++ {
			if c := b[i] ^ byte(flip); c != 0 {
				result = i<<3 + int64(bits.LeadingZeros8(c))
			}
		}
	}
	if result > to {
		return -1
	}
	return result
}

// Op is an operation of BITOP.
type Op uint8

// Operations of BITOP.
const (
	And Op = iota
	Or
	Xor
	Not
	Diff  // in the first string and in no other
	Diff1 // in another string but not in the first
	AndOr // in the first string and in another
	One   // in exactly one string
)

// Combine returns the combination of the strings. It is as long as the longest of them; shorter ones go on with
// zeros. Not takes one string. The result uses dst's memory if that suffices. dst must not overlap the strings.
func Combine(dst []byte, op Op, srcs ...[]byte) []byte {
	length := 0
	for _, s := range srcs {
		length = max(length, len(s))
	}
	if cap(dst) < length {
		dst = make([]byte, length)
	}
	dst = dst[:length]
	var padded [3][block]byte
	many := len(srcs) > fewSources && length > block
	if many {
		srcs = slices.Clone(srcs)
	}
	for at := 0; at < length; at += block {
		if many {
			srcs = dropEnded(srcs, at)
		}
		combine(dst[at:min(at+block, length)], op, srcs, at, &padded)
	}
	return dst
}

// fewSources is how many strings Combine pads to the full length, which saves it a copy of their list.
const fewSources = 8

// dropEnded removes the strings that have only zeros left at an offset. The first string has a role of its own and stays. So does one
// of the others: in every operation, more zeros have no further effect.
func dropEnded(srcs [][]byte, at int) [][]byte {
	ended := 0
	others := slices.DeleteFunc(srcs[1:], func(s []byte) bool {
		if len(s) > at {
			return false
		}
		ended++
		return ended > 1
	})
	return srcs[:1+len(others)]
}

// block is how many bytes are combined at once. They stay in the CPU's first cache from one string to the next.
const block = 2048

// combine computes the block dst, which begins at the offset at.
func combine(dst []byte, op Op, srcs [][]byte, at int, spare *[3][block]byte) {
	part := func(s, buf []byte) []byte {
		if at+len(dst) <= len(s) {
			return s[at : at+len(dst)]
		}
		clear(buf[copy(buf, s[min(at, len(s)):]):len(dst)])
		return buf[:len(dst)]
	}
	// fold combines strings with f. The result is dst, or the part of the only string.
	fold := func(f Op, srcs [][]byte) []byte {
		if len(srcs) == 0 {
			return part(nil, dst)
		}
		result := part(srcs[0], dst)
		for _, s := range srcs[1:] {
			switch s := part(s, spare[0][:]); f {
			case And:
				kernel.And(dst, result, s)
			case Or:
				kernel.Or(dst, result, s)
			default:
				kernel.Xor(dst, result, s)
			}
			result = dst
		}
		return result
	}
	switch op {
	case And, Or, Xor:
		copy(dst, fold(op, srcs))
	case Not:
		kernel.Not(dst, part(srcs[0], dst))
	case Diff:
		kernel.AndNot(dst, part(srcs[0], spare[1][:]), fold(Or, srcs[1:]))
	case Diff1:
		kernel.AndNot(dst, fold(Or, srcs[1:]), part(srcs[0], spare[1][:]))
	case AndOr:
		kernel.And(dst, part(srcs[0], spare[1][:]), fold(Or, srcs[1:]))
	case One:
		// dst has the bits that were set an odd number of times so far, and repeated those that were set more than once.
		repeated, both := spare[1][:len(dst)], spare[2][:len(dst)]
		odd := part(srcs[0], dst)
		for i, s := range srcs[1:] {
			if s = part(s, spare[0][:]); i == 0 {
				kernel.And(repeated, odd, s)
			} else {
				kernel.And(both, odd, s)
				kernel.Or(repeated, repeated, both)
			}
			kernel.Xor(dst, odd, s)
			odd = dst
		}
		kernel.AndNot(dst, odd, repeated)
	}
}

package listpack

// Two encodings of the back length. For an element whose size fills its 7-bit groups exactly, such as 16,383 bytes, Redis 7 and
// this package write a leading zero byte. Redis 8.8 and Valkey 9.1 leave it out, and each refuses the other's encoding.

import "encoding/binary"

const smallestBoundary = 1<<14 - 1

func boundary(size int) bool { return size == smallestBoundary || size == 1<<21-1 || size == 1<<28-1 }

// Portable reports whether every server encodes a string element of n bytes in the same way.
func Portable(n int) bool { return !boundary(n + 5) } // a long string has a header of 5 bytes

// Normalize returns foreign bytes with this package's encoding of back lengths. It copies lp only if it must change it,
// and leaves corrupt bytes for Validate to refuse.
func Normalize(lp []byte) []byte {
	if len(lp) < smallestBoundary || int64(binary.LittleEndian.Uint32(lp)) != int64(len(lp)) {
		return lp
	}
	var out []byte
	copied, end := 0, len(lp)-1
	for p := headerSize; p < end; {
		n, ok := checkedSize(lp[p:end])
		if !ok || p+n == end {
			return lp
		}
		p += n
		if boundary(n) && lp[p] == 127 {
			out = append(append(out, lp[copied:p]...), 0, 255)
			copied = p + 1
			p--
		}
		p += backlenSize(n)
	}
	if out == nil {
		return lp
	}
	out = append(out, lp[copied:]...)
	binary.LittleEndian.PutUint32(out, uint32(len(out)))
	return out
}

// BackLengths is a set of the two encodings.
type BackLengths uint8

// The encodings.
const (
	Padded BackLengths = 1 << iota // of Redis 7 and this package
	Short                          // of Redis 8.8 and Valkey 9.1
)

// MayHaveBoundary reports whether a listpack of size bytes has room for an element that is not Portable.
func MayHaveBoundary(size uint64) bool { return size > smallestBoundary }

// BackLengthsIn returns the encodings of the elements that are not Portable. It takes foreign bytes, and stops where they are corrupt.
func BackLengthsIn(lp []byte) (found BackLengths) {
	if !MayHaveBoundary(uint64(len(lp))) {
		return 0
	}
	for p, end := headerSize, len(lp)-1; p < end; {
		n, ok := checkedSize(lp[p:end])
		if !ok {
			break
		}
		p += n
		switch {
		case !boundary(n):
		case lp[p] == 127:
			found |= Short
			p--
		default:
			found |= Padded
		}
		p += backlenSize(n)
	}
	return found
}

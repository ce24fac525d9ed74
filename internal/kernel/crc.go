package kernel

// CRC-64 by carry-less multiplication.

import "encoding/binary"

// A CRC64 computes a reflected checksum that starts from 0 and is not inverted, as Redis's is. It is read-only.
type CRC64 struct {
	slices [8][256]uint64 // [k] is for a byte that k more bytes follow
	powers [2]uint64      // x^575 and x^511 modulo the polynomial, which move 16 bytes forward by 64
}

// NewCRC64 takes the polynomial in reflected form, as hash/crc64 does.
func NewCRC64(polynomial uint64) *CRC64 {
	shift := func(r uint64, n int) uint64 {
		for range n {
			r = r>>1 ^ r&1*polynomial
		}
		return r
	}
	c := &CRC64{powers: [2]uint64{shift(1<<63, 575), shift(1<<63, 511)}}
	for i := range 256 {
		r := uint64(i)
		for k := range c.slices {
			r = shift(r, 8)
			c.slices[k][i] = r
		}
	}
	return c
}

// Update returns the checksum of b and the bytes before it, whose checksum is crc.
func (c *CRC64) Update(crc uint64, b []byte) uint64 {
	for len(b) >= 2*block {
		n := nextStep(len(b), 64)
		crc, b = c.updateVectors(crc, b[:n]), b[n:]
	}
	return c.updatePortable(crc, b)
}

func (c *CRC64) updatePortable(crc uint64, b []byte) uint64 {
	t := &c.slices
	for ; len(b) >= 8; b = b[8:] {
		crc ^= binary.LittleEndian.Uint64(b)
		crc = t[7][byte(crc)] ^ t[6][byte(crc>>8)] ^ t[5][byte(crc>>16)] ^ t[4][byte(crc>>24)] ^
			t[3][byte(crc>>32)] ^ t[2][byte(crc>>40)] ^ t[1][byte(crc>>48)] ^ t[0][crc>>56]
	}
	for _, x := range b {
		crc = t[0][byte(crc)^x] ^ crc>>8
	}
	return crc
}

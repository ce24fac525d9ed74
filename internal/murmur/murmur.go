// Package murmur has the variants of Austin Appleby's MurmurHash2 on which Redis's stored formats depend.
//
// Compiled Lua calls the functions for short input directly, so they call nothing themselves. Go cannot preempt them.
package murmur

import "encoding/binary"

const (
	m64, m32 = 0xc6a4a7935bd1e995, 0x5bd1e995
	short    = 4096 // bytes
)

// Sum64A is MurmurHash64A.
func Sum64A(b []byte, seed uint64) uint64 {
	h := seed ^ uint64(len(b))*m64
	for ; len(b) > short; b = b[8:] {
		h = mix64(h, binary.LittleEndian.Uint64(b))
	}
	return Short64A(b, h^uint64(len(b))*m64)
}

func mix64(h, k uint64) uint64 {
	k *= m64
	return (h ^ (k^k>>47)*m64) * m64
}

// Short64A is Sum64A for short input.
//
//go:nosplit
func Short64A(b []byte, seed uint64) uint64 {
	h := seed ^ uint64(len(b))*m64
	for ; len(b) >= 8; b = b[8:] {
		h = mix64(h, binary.LittleEndian.Uint64(b))
	}
	if len(b) > 0 {
		h = (h ^ tail(b)) * m64
	}
	h = (h ^ h>>47) * m64
	return h ^ h>>47
}

// tail reads fewer than 8 bytes as a little-endian number.
func tail(b []byte) (n uint64) {
	for i := len(b) - 1; i >= 0; i-- {
		n = n<<8 | uint64(b[i])
	}
	return n
}

// Sum32 is the 32-bit MurmurHash2.
func Sum32(b []byte, seed uint32) uint32 {
	h := seed ^ uint32(len(b))
	for ; len(b) > short; b = b[4:] {
		h = mix32(h, binary.LittleEndian.Uint32(b))
	}
	return Short32(b, h^uint32(len(b)))
}

func mix32(h, k uint32) uint32 {
	k *= m32
	return h*m32 ^ (k^k>>24)*m32
}

// Short32 is Sum32 for short input.
//
//go:nosplit
func Short32(b []byte, seed uint32) uint32 {
	h := seed ^ uint32(len(b))
	for ; len(b) >= 4; b = b[4:] {
		h = mix32(h, binary.LittleEndian.Uint32(b))
	}
	if len(b) > 0 {
		h = (h ^ uint32(tail(b))) * m32
	}
	h = (h ^ h>>13) * m32
	return h ^ h>>15
}

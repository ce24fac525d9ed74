// Package siphash is SipHash-1-3, the keyed hash function of the keyspace's tables. Without the key, a client cannot choose names that
// collide. Unlike hash/maphash it gives the same result in every process, so nodes with one key scan in the same order.
package siphash

import (
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
)

// A Key is the initial state for a secret of 128 bits.
type Key struct{ v0, v1, v2, v3 uint64 }

// NewKey returns the key for the two little-endian halves of a secret.
func NewKey(k0, k1 uint64) Key {
	return Key{k0 ^ 0x736f6d6570736575, k1 ^ 0x646f72616e646f6d, k0 ^ 0x6c7967656e657261, k1 ^ 0x7465646279746573}
}

// RandomKey returns a key that no other process has.
func RandomKey() Key { return NewKey(rand.Uint64(), rand.Uint64()) }

// Sum returns the hash of b.
func (k *Key) Sum(b []byte) uint64 {
	v0, v1, v2, v3 := k.v0, k.v1, k.v2, k.v3
	last := uint64(len(b)) << 56
	switch n := len(b); { // overlapping loads fetch the bytes after the last whole word
	case n >= 8:
		last |= binary.LittleEndian.Uint64(b[n-8:]) >> 8 >> (56 - 8*(n&7))
	case n >= 4:
		last |= uint64(binary.LittleEndian.Uint32(b)) | uint64(binary.LittleEndian.Uint32(b[n-4:]))<<(8*(n&3))
	case n > 0:
		last |= uint64(b[0]) | uint64(b[n>>1])<<(8*(n>>1&1)) | uint64(b[n-1])<<(8*((n-1)&3))
	}
	for ; len(b) >= 8; b = b[8:] {
		word := binary.LittleEndian.Uint64(b)
		v0, v1, v2, v3 = round(v0, v1, v2, v3^word)
		v0 ^= word
	}
	v0, v1, v2, v3 = round(v0, v1, v2, v3^last)
	v0, v1, v2, v3 = round(v0^last, v1, v2^0xff, v3)
	v0, v1, v2, v3 = round(v0, v1, v2, v3)
	v0, v1, v2, v3 = round(v0, v1, v2, v3)
	return v0 ^ v1 ^ v2 ^ v3
}

func round(v0, v1, v2, v3 uint64) (_, _, _, _ uint64) {
	v0 += v1
	v2 += v3
	v1 = bits.RotateLeft64(v1, 13) ^ v0
	v3 = bits.RotateLeft64(v3, 16) ^ v2
	v0 = bits.RotateLeft64(v0, 32) + v3
	v2 += v1
	return v0, bits.RotateLeft64(v1, 17) ^ v2, bits.RotateLeft64(v2, 32), bits.RotateLeft64(v3, 21) ^ v0
}

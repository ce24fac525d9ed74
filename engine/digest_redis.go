package engine

import (
	"crypto/sha1"
	"encoding/binary"
)

// ValueSum is the digest of Redis's DEBUG DIGEST. It mixes the SHA-1 sums of parts whose order matters, and
// xors the others. The zero value is the digest of no data.
type ValueSum [sha1.Size]byte

// Xor adds b without regard to order.
func (s *ValueSum) Xor(b []byte) {
	h := sha1.Sum(b)
	for i := range s {
		s[i] ^= h[i]
	}
}

// Mix adds b in order: the sum depends on what was added before.
func (s *ValueSum) Mix(b []byte) {
	s.Xor(b)
	*s = sha1.Sum(s[:])
}

// XorPair adds a name with its value. The order of pairs does not matter.
func (s *ValueSum) XorPair(name, val []byte) {
	var pair ValueSum
	pair.Mix(name)
	pair.Mix(val)
	s.Xor(pair[:])
}

// DataSum returns the digest of all databases, as DEBUG DIGEST.
func (ks *Keyspace) DataSum() (sum ValueSum) {
	for i, db := range ks.dbs {
		if db.Len() == 0 {
			continue
		}
		sum.Mix(binary.BigEndian.AppendUint32(nil, uint32(i)))
		db.Keys(func(key []byte) bool {
			var s ValueSum
			s.Mix(key)
			db.ValueDigest(key, &s)
			sum.Xor(s[:])
			return true
		})
	}
	return sum
}

package murmur

import (
	"encoding/binary"
	"testing"
)

func TestLongInputHashesLikeShort(t *testing.T) {
	b := make([]byte, 3*short)
	for i := range b {
		b[i] = byte(i * i >> 3)
	}
	for _, start := range []int{0, short - 10, len(b) - 20} {
		for n := start; n < start+20; n++ {
			if got, want := Sum64A(b[:n], 7), Short64A(b[:n], 7); got != want {
				t.Errorf("Sum64A of %d bytes = %x, want %x", n, got, want)
			}
			if got, want := Sum32(b[:n], 7), Short32(b[:n], 7); got != want {
				t.Errorf("Sum32 of %d bytes = %x, want %x", n, got, want)
			}
		}
	}
}

// SMHasher verifies a function by the hash of the hashes of 256 inputs.
func TestVerificationValues(t *testing.T) {
	var key, all32, all64 []byte
	for i := range 256 {
		h32, h64 := Sum32(key, uint32(256-i)), Sum64A(key, uint64(256-i))
		all32, all64 = binary.LittleEndian.AppendUint32(all32, h32), binary.LittleEndian.AppendUint64(all64, h64)
		key = append(key, byte(i))
	}
	if got32, got64 := Sum32(all32, 0), uint32(Sum64A(all64, 0)); got32 != 0x27864c1e || got64 != 0x1f0d3804 {
		t.Errorf("verification values = %x and %x, want 27864c1e and 1f0d3804", got32, got64)
	}
}

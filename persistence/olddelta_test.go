package persistence

import (
	"encoding/binary"
	"testing"
)

func TestDeltaChecksItsResult(t *testing.T) {
	base, value := []byte("a base"), "the base!"
	delta := binary.BigEndian.AppendUint32([]byte{0}, deltaChecksum([]byte(value)))
	delta = append(delta, 6, 3, 't', 'h', 'e', 1, 5, 1, '!', 6, 0)
	for format, delta := range map[int][]byte{7: delta[5:], 8: delta} {
		if got, err := applyDelta(nil, base, delta); err != nil || string(got) != value {
			t.Errorf("a delta of store format %d gives %q, %v, want %q", format, got, err, value)
		}
	}
	if _, err := applyDelta(nil, []byte("a bass"), delta); err != errBadDelta {
		t.Errorf("another base of the same length: %v, want %v", err, errBadDelta)
	}
}

func FuzzDelta(f *testing.F) {
	f.Add([]byte("abc"), []byte{3, 1, 'x', 1, 2})
	f.Add([]byte("abc"), []byte{3, 2, 'x'})
	f.Add([]byte("abc"), []byte{3, 0, 2, 2})
	f.Fuzz(func(t *testing.T, base, delta []byte) {
		if got, err := applyDelta(nil, base, delta); err != nil && (got != nil || err != errBadDelta) {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

package array

import (
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"
)

func pack(c Codec, w []Word) []byte {
	p := NewPacker(nil, c, len(w))
	p.Add(w[:len(w)/2])
	p.Add(w[len(w)/2:])
	return p.Finish()
}

func unpack(b []byte) ([]Word, int, bool) {
	u, ok := NewUnpacker(b)
	w := make([]Word, u.Len)
	ok = ok && u.Next(w[:u.Len/3]) && u.Next(w[u.Len/3:])
	return w, u.Size(), ok
}

func TestColumnsRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 3000 {
		w, codec := make([]Word, random.IntN(200)), Delta+Codec(round%2)
		var last, delta Word
		for i := range w {
			if random.IntN(round%70+1) == 0 {
				delta += Word(int64(random.Uint64()) >> random.IntN(64) << (random.IntN(64) * random.IntN(2)))
			}
			if last += delta; codec == XOR {
				last = delta
			}
			w[i] = last
		}
		b := pack(codec, w)
		if got, size, ok := unpack(append(b[:len(b):len(b)], 0xff, 0xff)); !ok || size != len(b) || !slices.Equal(got, w) {
			t.Fatalf("round %d: %v, %d of %d bytes\n%x\n%x", round, ok, size, len(b), got, w)
		}
		if _, _, ok := unpack(b[:len(b)-1]); ok || len(b) > 3+MaxCodeBytes*len(w) {
			t.Fatalf("round %d: %d bytes for %d elements; accepted when cut off: %v", round, len(b), len(w), ok)
		}
	}
}

// Modules store columns, so these must stay readable.
func TestStoredColumns(t *testing.T) {
	for text, want := range map[string][]Word{
		"01083f005af9f3620000c08fbea90143e7ffffaf31ce4ba2d77bd6472d1f5a03": {
			1700000000000, 1700000001000, 1700000002000, 1700000003003, 1700000003906, 1700000005906, 1700000099999, 1700900000000},
		"0205bfcf1aa05fe1fdc06f666666666630fe03": {FloatWord(21.5), FloatWord(21.5), FloatWord(22), FloatWord(21.5), FloatWord(-0.1)},
	} {
		b, _ := hex.DecodeString(text)
		if got, _, ok := unpack(b); !ok || !slices.Equal(got, want) {
			t.Errorf("%s: got %v; it packs as %x", text, got, pack(Delta+Codec(len(want)%2), want))
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(pack(Delta, []Word{1, 2, 3, 900, 1 << 60}))
	f.Add(pack(XOR, []Word{1, 1, 3, 900, 1 << 60}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if w, size, ok := unpack(b); ok {
			if again, _, _ := unpack(pack(Codec(b[0]), w)); size > len(b) || !slices.Equal(again, w) {
				t.Errorf("%d bytes read\n%x\n%x", size, w, again)
			}
		}
	})
}

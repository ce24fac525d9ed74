package siphash

import "testing"

// The key is the bytes 0 to 15, and the nth input the bytes below n, as in the SipHash paper. The sums are from another implementation.
func TestSum(t *testing.T) {
	key := NewKey(0x0706050403020100, 0x0f0e0d0c0b0a0908)
	var input []byte
	for n, want := range []uint64{
		0xabac0158050fc4dc, 0xc9f49bf37d57ca93, 0x82cb9b024dc7d44d, 0x8bf80ab8e7ddf7fb, 0xcf75576088d38328, 0xdef9d52f49533b67,
		0xc50d2b50c59f22a7, 0xd3927d989bb11140, 0x369095118d299a8e, 0x25a48eb36c063de4, 0x79de85ee92ff097f, 0x70c118c1f94dc352,
		0x78a384b157b4d9a2, 0x306f760c1229ffa7, 0x605aa111c0f95d34, 0xd320d86d2a519956, 0xcc4fdd1a7d908b66, 0x9cf2689063dbd80c,
	} {
		if got := key.Sum(input); got != want {
			t.Errorf("Sum of %d bytes = %#x, want %#x", n, got, want)
		}
		input = append(input, byte(n))
	}
}

package rowpatch

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

func randomBytes(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

// TestEditsAreShort covers changed fields, a capped list, whose every element moves, and the scattered bits of a filter.
func TestEditsAreShort(t *testing.T) {
	for seed := range testseed.Range(uint64(1500)) {
		rng := rand.New(rand.NewPCG(seed, 3))
		base := randomBytes(rng, 4000)
		value, limit := bytes.Clone(base), 80
		switch seed % 3 {
		case 0:
			value = slices.Concat(base[:6], randomBytes(rng, 42), base[6:len(base)-42])
		case 1:
			for range 10 {
				value[rng.IntN(len(value))] ^= 1
			}
		default:
			for limit = 900; rng.IntN(4) > 0 && limit > 897; limit-- {
				at := rng.IntN(len(value) + 1)
				value = slices.Replace(value, at, min(at+rng.IntN(60), len(value)), randomBytes(rng, rng.IntN(60))...)
			}
		}
		edit, _, ok := Diff(nil, base, value)
		if got, err := Apply(base, edit); !ok || err != nil || !bytes.Equal(got, value) || len(edit) > limit {
			t.Fatalf("seed %d: an edit of %d bytes, want up to %d; worthwhile: %v, error: %v", seed, len(edit), limit, ok, err)
		}
	}
}

func TestCappedListOfSimilarElements(t *testing.T) {
	for _, format := range []string{"v%012d%012[1]d", `{"level":"info","message":"a user has logged in","user":%d}`} {
		rng, list := rand.New(rand.NewPCG(1, 2)), [][]byte{}
		size := 0
		for i := range 250 {
			base := bytes.Join(list, nil)
			list = slices.Insert(list, 0, fmt.Appendf(nil, format, rng.IntN(2000)))[:min(i+1, 50)]
			if edit, _, ok := Diff(nil, base, bytes.Join(list, nil)); i >= 50 && ok {
				size += len(edit)
			} else if i >= 50 {
				size += len(base)
			}
		}
		if size/200 > len(list[0])+40 {
			t.Errorf("pushing %s takes %d bytes on average", list[0], size/200)
		}
	}
}

func TestEditChecksItsResult(t *testing.T) {
	base := bytes.Repeat([]byte("0123456789"), 50)
	edit, _, _ := Diff(nil, base, append(bytes.Clone(base), "more"...))
	base[250]++
	for _, other := range [][]byte{base, base[1:], nil} {
		if _, err := Apply(other, edit); err != ErrMismatch {
			t.Errorf("another base of %d bytes: %v, want %v", len(other), err, ErrMismatch)
		}
	}
}

func TestPatchOfPages(t *testing.T) {
	patch := AppendWrite(AppendWrite(AppendWrite(AppendWrite([]byte{2}, 9, []byte("abc")), 1, []byte("d")), 11, nil), 3, []byte("ef"))
	r, rows := Read([]byte("k"), patch), map[string]string{}
	var scratch []byte
	for key, edit, ok := r.NextEdit(&scratch); ok; key, edit, ok = r.NextEdit(&scratch) {
		value, _ := Apply([]byte(rows[string(key)]), edit)
		rows[string(key)] = string(value)
	}
	if len(rows) != 2 || rows["k\x00\x00\x00\x00"] != "\x00d" || rows["k\x00\x00\x00\x02"] != "\x00ab" {
		t.Errorf("rows = %q", rows)
	}
	if r.Err != ErrMismatch {
		t.Errorf("a write across the end of a page: %v, want %v", r.Err, ErrMismatch)
	}
}

func FuzzDiff(f *testing.F) {
	text := bytes.Repeat([]byte("0123456789abcdefghijklmnopqrstuvwxyz"), 20)
	f.Add(text, bytes.Replace(text, []byte("abc"), []byte("ABC"), 3))
	f.Add(text, append(text[7:len(text):len(text)], "shifted"...))
	f.Add(text, text[:700])
	f.Add([]byte("abc"), []byte{6, 1, 2, 'x', 'y', 15, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, base, value []byte) {
		_, _ = Apply(bytes.Clone(base), value[:min(len(value), 64)]) // must not panic
		for r, scratch := Read(base, value), []byte{}; r.More(); scratch = scratch[:0] {
			r.NextEdit(&scratch)
		}
		if edit, _, ok := Diff(nil, base, value); ok {
			if got, err := Apply(bytes.Clone(base), edit); err != nil || !bytes.Equal(got, value) {
				t.Errorf("got %q, %v, want %q", got, err, value)
			}
		}
	})
}

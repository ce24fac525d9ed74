package engine

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

func TestSlabClasses(t *testing.T) {
	slabs := map[int]int{}
	for n := maxInlineString + 1; n <= maxSlabbed; n++ {
		class, size, cells := slabClass(n)
		if same, _, _ := slabClass(size); size < n || size > n+n/8 || size*cells%(8<<10) != 0 || same != class {
			t.Fatalf("%d bytes: class %d with %d cells of %d", n, class, cells, size)
		}
		slabs[class] = size * cells
	}
	sum := 0
	for class := range slabClasses {
		sum += slabs[class]
	}
	if len(slabs) != slabClasses || sum > maxSlabSlack { // or compaction would never end
		t.Errorf("%d classes, whose slabs take %d bytes", len(slabs), sum)
	}
}

// The sizes of strings shift, with rollbacks and a restart. They must stay intact, and keep no more slabs than they need.
func TestShiftingStringsLeaveNoHoles(t *testing.T) {
	rng, ks, stored, want := rand.New(rand.NewPCG(testseed.First(), 1)), newTest(t), rows{}, map[string][]byte{}
	for _, size := range []int{20_000, 8000, 3000, 28_000} {
		for range 1500 {
			key := fmt.Append(nil, rng.IntN(1200))
			text := bytes.Repeat([]byte{byte(1 + rng.IntN(255))}, size+rng.IntN(size/2))
			ks.Begin(true)
			for range 1 + rng.IntN(2) {
				text = text[rng.IntN(700):]
				ks.DB(0).SetString(key, text, NoTTL)
			}
			if rng.IntN(4) == 0 {
				text = append(text, make([]byte, 1500)...)
				ks.DB(0).GrowString(key, len(text), 0, 0)
			}
			if rng.IntN(4) == 0 {
				ks.Rollback()
			} else {
				ks.End()
				want[string(key)] = text
			}
			ks.EncodeTurn(stored)
			ks.Compact()
		}
		slabs, unused := map[*slab]bool{nil: true}, 0
		for key, text := range want {
			if got, _, _ := ks.DB(0).String([]byte(key), nil); !bytes.Equal(got, text) {
				t.Fatalf("size %d: the string %s has changed", size, key)
			}
			if slabbed(len(text)) {
				s := ks.longString(ks.DB(0).find([]byte(key)))
				if unused -= cap(s.b); !slabs[s.slab] {
					slabs[s.slab], unused = true, unused+len(s.slab.b)
				}
			}
		}
		if err := errors.Join(ks.Check()...); err != nil || unused > ks.objects.slabs.slack || unused > maxSlabSlack {
			t.Fatalf("size %d: %d bytes of slabs are unused, and %d free: %.300v", size, unused, ks.objects.slabs.slack, err)
		}
		ks = newTest(t)
		l := ks.NewLoader()
		for _, k := range slices.Sorted(maps.Keys(stored)) {
			if err := l.Load([]byte(k), []byte(stored[k])); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.Finish(); err != nil {
			t.Fatal(err)
		}
	}
}

package engine

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"unsafe"

	"github.com/evald/evald/tests/testutil/testtier"
)

// TestBlocks makes and removes entries at random. Each keeps its bytes as long as it is there, and what it leaves is used again.
func TestBlocks(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	b := &blocks{}
	type made struct {
		e    entry
		n    int
		mark byte
	}
	bytesOf := func(m made) []byte { return unsafe.Slice((*byte)(m.e), m.n)[8:] }
	var list []made
	remove := func(i int) {
		if m := list[i]; bytes.Count(bytesOf(m), []byte{m.mark}) != m.n-8 {
			t.Fatalf("an entry of %d bytes was overwritten: % x", m.n, bytesOf(m))
		}
		b.retire(list[i].e)
		list[i] = list[len(list)-1]
		list = list[:len(list)-1]
	}
	most := 0
	for round := range 10 {
		for i := 0; len(list) < 5000; i++ {
			m := made{n: 24 + r.IntN(500), mark: byte(1 + r.IntN(255))}
			m.e = b.alloc(m.n)
			revive(m.e)
			if s := bytesOf(m); len(bytes.Trim(s, "\x00")) != 0 {
				t.Fatalf("new memory of %d bytes is not empty: % x", m.n, s)
			}
			for i := range bytesOf(m) {
				bytesOf(m)[i] = m.mark
			}
			list = append(list, m)
			if i%100 == 0 { // as a turn that replaces values
				for range min(50, len(list)) {
					remove(r.IntN(len(list)))
				}
				b.sweep()
			}
		}
		if b.entries() != len(list) {
			t.Fatalf("%d entries, counted as %d", len(list), b.entries())
		}
		if most = max(most, len(b.pages)); round > 0 && most > 200 { // 5,000 of 274 bytes fill 84 pages
			t.Fatalf("%d pages in round %d", most, round)
		}
		for len(list) > 0 {
			remove(len(list) - 1)
		}
		b.sweep()
		left := 0
		for _, p := range b.pages {
			if p != nil {
				left++
			}
		}
		if left > len(pagedSizes) {
			t.Fatalf("%d pages are left of nothing", left)
		}
	}
}

// TestSizesOfBlocks looks at the table of sizes: each is a multiple of 8, and pages of it waste little.
func TestSizesOfBlocks(t *testing.T) {
	for i, size := range pagedSizes {
		room := pageBytes - 8*pageHeader
		if size%8 != 0 || i > 0 && size <= pagedSizes[i-1] || room%int(size)*16 > room {
			t.Errorf("size %d: %d of %d bytes of a page are left over", size, room%int(size), room)
		}
	}
	for n := 1; n < 3*maxPaged; n++ {
		if size := blockSize(n); size < n || n > 256 && size > n+n/5 {
			t.Errorf("%d bytes take %d", n, size)
		}
	}
}

// TestMemoryIsUsedAgain overwrites, expires and evicts keys of many sizes for a long time.
func TestMemoryIsUsedAgain(t *testing.T) {
	ks := New(Options{Random: rand.New(rand.NewPCG(1, 2)).Uint64})
	r := rand.New(rand.NewPCG(3, 4))
	value := bytes.Repeat([]byte("v"), 400)
	pages := 0
	for turn := range 4000 {
		ks.BeginTurn(int64(turn+1) * 1000)
		for range 20 {
			ks.Begin(turn%2 == 0)
			expire := NoTTL
			if r.IntN(4) == 0 {
				expire = ks.Now() + int64(r.IntN(100))
			}
			ks.DB(0).SetString(fmt.Appendf(nil, "key%d", r.IntN(1_000_000)), value[:r.IntN(len(value))], expire)
			if turn%20 == 0 {
				ks.Rollback()
			} else {
				ks.End()
			}
		}
		ks.Begin(false)
		ks.Evict(AllKeysLRU, 5, 500_000, 1000)
		ks.End()
		ks.EncodeTurn(nil)
		if turn == 1000 {
			pages = len(ks.DB(0).blocks.pages)
		}
	}
	if faults := ks.Check(); faults != nil {
		t.Fatal(faults)
	}
	if n := len(ks.DB(0).blocks.pages); n > pages+pages/4 {
		t.Fatalf("%d pages hold as much as %d did before", n, pages)
	}
}

// TestCollectorLeavesEntries: nothing but blocks refers to the entries, and Go's collector must take none that is still needed.
func TestCollectorLeavesEntries(t *testing.T) {
	testtier.Slow(t)
	ks := New(Options{Random: rand.New(rand.NewPCG(1, 2)).Uint64})
	r := rand.New(rand.NewPCG(3, 4))
	long := bytes.Repeat([]byte("0123456789abcdef"), 4000)
	value := func(key []byte, n int) []byte { return append(key[:len(key):len(key)], long[:n]...) }
	lengths := map[string]int{}
	for round := range 60 {
		target := 20_000
		if round%6 > 2 {
			target = 2_000 // the table shrinks, too
		}
		for i := 0; i < 20_000; i++ {
			key := fmt.Appendf(nil, "key%d", r.IntN(target))
			n := r.IntN(50)
			if i%100 == 0 {
				n = r.IntN(len(long))
			}
			ks.Begin(true)
			if i%3 == 0 || len(lengths) > target {
				for k := range lengths {
					key = []byte(k)
					break
				}
				ks.DB(0).Delete(key)
				n = -1
			} else {
				ks.DB(0).SetString(key, value(key, n), ks.Now()+int64(1e9))
			}
			if i%7 == 0 {
				ks.Rollback()
				continue
			}
			ks.End()
			if lengths[string(key)] = n; n < 0 {
				delete(lengths, string(key))
			}
		}
		ks.EncodeTurn(nil)
		for range 50 {
			ks.Compact()
		}
		runtime.GC()
		litter := make([][]byte, 0, 10_000) // it takes the place of what was collected
		for i := range cap(litter) {
			litter = append(litter, bytes.Repeat([]byte{0xee}, 64+i%4000))
		}
		for k, n := range lengths {
			if got, ok, _ := ks.DB(0).String([]byte(k), nil); !ok || !bytes.Equal(got, value([]byte(k), n)) {
				t.Fatalf("round %d: %s has %d bytes, and %d were written", round, k, len(got), len(k)+n)
			}
		}
		runtime.KeepAlive(litter)
	}
	if faults := ks.Check(); faults != nil {
		t.Fatal(faults)
	}
}

// A preemption must not cost more for each key that the script has removed before. The test hides the script's entries from the list,
// so a sweep that visits them panics.
func TestSweepSkipsEntriesOfSuspendedUnits(t *testing.T) {
	b := &blocks{}
	for range 2 {
		ofScript := b.alloc(24)
		b.keepRetired()
		b.sweepUnreferenced()
		b.retired[0] = nil
		b.alloc(24)
		b.sweepUnreferenced()
		b.retired[0] = ofScript
		during := pageOf(ofScript).used
		b.sweep()
		if after := b.pages[0].used; during != 1 || after != 0 {
			t.Fatalf("%d entries are allocated during the script and %d after it, want 1 and 0", during, after)
		}
	}
}

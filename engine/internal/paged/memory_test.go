// Tests of Go objects, dead space and MemUsage, and benchmarks, for all three collections.
package paged_test

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"

	"github.com/evald/evald/engine/internal/paged"
	"github.com/evald/evald/engine/zset"
	"github.com/evald/evald/internal/siphash"
	"github.com/evald/evald/tests/testutil/testseed"
)

type collection interface {
	MemUsage() int
	Check() error
	SetHashKey(*siphash.Key)
}

// shape describes n elements with names of 10 bytes.
type shape struct {
	kind     string
	n, value int
}

func (s shape) fill(key *siphash.Key) (c collection, add, remove func(i int)) {
	buf, val := make([]byte, 10), make([]byte, s.value)
	name := func(i int) []byte { return binary.BigEndian.AppendUint64(buf[:2], uint64(i)) }
	switch s.kind {
	case "set":
		set := new(paged.Set)
		c, add, remove = set, func(i int) { set.Add(name(i)) }, func(i int) { set.Delete(name(i)) }
	case "zset":
		z := new(zset.Sorted)
		c, add, remove = z, func(i int) { z.Set(name(i), float64(uint32(i*2654435761))) }, func(i int) { z.Remove(name(i)) }
	default:
		h := new(paged.Hash)
		c, remove = h, func(i int) { h.Delete(name(i)) }
		add = func(i int) {
			switch {
			case s.kind == "session" && i > 0:
				h.Set(name(i), val[:5], 0)
			case s.kind == "expiring":
				h.Set(name(i), val, int64(i+1))
			default:
				h.Set(name(i), val, 0)
			}
		}
	}
	c.SetHashKey(key)
	for i := range s.n {
		add(i)
	}
	return c, add, remove
}

func heap() (bytes, objects float64) {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc), float64(m.HeapObjects)
}

func TestObjectsAndMemUsage(t *testing.T) {
	key := siphash.RandomKey()
	for _, want := range []struct {
		shape
		objects, bytes float64
	}{
		{shape{"session", 3, 300}, 4, 650},
		{shape{"session", 3, 10_000}, 5, 10_700},
		{shape{"set", 200, 0}, 5, 200 * 32},
		{shape{"set", 1000, 0}, 5, 1000 * 30},
		{shape{"hash", 1000, 20}, 6, 1000 * 58},
		{shape{"expiring", 500, 20}, 7, 500 * 88},
		{shape{"zset", 200, 0}, 7, 200 * 70},
		{shape{"zset", 1000, 0}, 7, 1000 * 68},
		{shape{"hash", 2000, 3000}, 2030, 2000 * 3150},
		{shape{"set", 200_000, 0}, 180, 200_000 * 26},
		{shape{"zset", 100_000, 0}, 200, 100_000 * 56},
	} {
		for _, halved := range []bool{false, true} {
			all := make([]collection, 1+int(2e6/want.bytes))
			bytes0, objects0 := heap()
			usage, n := 0.0, float64(len(all))
			for i := range all {
				c, _, remove := want.fill(&key)
				for j := 0; halved && j < want.n; j += 2 {
					remove(j + 1)
				}
				all[i] = c
				usage += float64(c.MemUsage()) / n
			}
			bytes, objects := heap()
			runtime.KeepAlive(all)
			bytes, objects = (bytes-bytes0)/n, math.Round((objects-objects0)/n)
			t.Logf("%v, halved %v: %.0f objects, %.0f bytes, MemUsage %.0f", want.shape, halved, objects, bytes, usage)
			if objects > want.objects || bytes > want.bytes || math.Abs(usage/bytes-1) > 0.03 {
				t.Errorf("want at most %.0f objects and %.0f bytes, and MemUsage within 3%%", want.objects, want.bytes)
			}
		}
	}
}

func TestChurnAndShrinking(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.First(), 1))
	for _, s := range []shape{{"set", 500, 0}, {"zset", 500, 0}, {"set", 30_000, 0}, {"zset", 30_000, 0}, {"expiring", 10_000, 100},
		{"hash", 5000, 1500}, {"hash", 5000, 2500}} {
		for _, queue := range []bool{false, true} {
			c, add, remove := s.fill(nil)
			start, peak, limit := c.MemUsage(), 0, 1.3
			pick := func(i int) int { return i % s.n }
			if !queue {
				pick = func(int) int { return r.IntN(s.n) }
			}
			if s.n < 1000 {
				limit = 1.6
			} else if queue {
				limit = 1.12
			}
			for i := range 3 * s.n {
				i = pick(i)
				remove(i)
				add(i)
				peak = max(peak, c.MemUsage())
			}
			for i := range s.n - 2 {
				remove(i)
			}
			growth := float64(peak) / float64(start)
			t.Logf("%v, queue %v: grew to %.2f, shrank to %d bytes", s, queue, growth, c.MemUsage())
			if err, small := c.Check(), 7000+3*s.value; err != nil || growth > limit || c.MemUsage() > small {
				t.Errorf("want at most %.2f and %d bytes; Check: %v", limit, small, err)
			}
		}
	}
}

func TestOverwritesDoNotAllocate(t *testing.T) {
	var h paged.Hash
	long, digits := make([]byte, 10_000), make([]byte, 0, 20)
	h.Set([]byte("counter"), []byte("9"), 0)
	allocs := testing.AllocsPerRun(1, func() {
		for i := range 5000 {
			h.Set([]byte("counter"), strconv.AppendInt(digits, int64(i%50*i%9999), 10), 0)
			h.Set([]byte("token"), long[:32], int64(1+i))
			h.Set([]byte("page"), long[i%500:], 0)
		}
	})
	if allocs > 10 { // the runtime may make a few
		t.Errorf("%v allocations, want none", allocs)
	}
}

func BenchmarkRemoveAdd(b *testing.B) {
	for _, kind := range []string{"set", "hash", "expiring", "zset"} {
		for _, n := range []int{500, 1_000_000} {
			b.Run(fmt.Sprint(kind, "/", n), func(b *testing.B) {
				_, add, remove := shape{kind, n, 20}.fill(nil)
				r := rand.New(rand.NewPCG(1, 1))
				b.ReportAllocs()
				for b.Loop() {
					i := r.IntN(n)
					remove(i)
					add(i)
				}
			})
		}
	}
}

package omap

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/testheap"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// TestAgainstModel grows maps to three levels and empties them again.
func TestAgainstModel(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(uint64(6)) {
		rng, m, model := rand.New(rand.NewPCG(seed, 1)), &Map{}, map[string][]byte{}
		valueSize, last := []int{10, 700, 3000}[seed%3], ""
		const keys, steps = 6000, 24000
		for step := range steps {
			key := fmt.Sprintf("%0*d", 1+200*(rng.IntN(50)/49), rng.IntN(keys))
			if seed >= 3 && step < keys {
				key = fmt.Sprintf("%04d", step)
			}
			if step == 0 {
				key = ""
			}
			if step%3 == 1 && seed%2 == 0 { // the last leaf serves repeated keys
				key = last
			}
			want, had := model[key]
			if last = key; step%2 == 0 {
				if got, found := m.Get([]byte(key)); found != had || !bytes.Equal(got, want) {
					t.Fatalf("seed %d, step %d: Get has %d bytes, want %d", seed, step, len(got), len(want))
				}
			}
			if rng.IntN(steps) > step {
				model[key] = bytes.Repeat([]byte{byte(step)}, rng.IntN(valueSize))
				if m.Set([]byte(key), model[key]) == had {
					t.Fatalf("seed %d, step %d: Set is wrong about an existing key", seed, step)
				}
			} else if delete(model, key); m.Delete([]byte(key)) != had {
				t.Fatalf("seed %d, step %d: Delete is wrong about an existing key", seed, step)
			}
			if step%4000 == 0 {
				m = m.Clone()
				compare(t, m, model, rng)
			}
		}
		for key := range model {
			m.Get([]byte(key))
			m.Delete([]byte(key))
			if _, found := m.Get([]byte(key)); found {
				t.Fatalf("seed %d: Get finds a deleted key", seed)
			}
			if delete(model, key); len(model)%500 == 0 {
				compare(t, m, model, rng)
			}
		}
		if m.root.children != nil || m.Memory() != 0 {
			t.Errorf("seed %d: an empty map keeps nodes", seed)
		}
	}
}

func compare(t *testing.T, m *Map, model map[string][]byte, rng *rand.Rand) {
	t.Helper()
	if err := m.Check(); err != nil || m.Len() != len(model) {
		t.Fatalf("%d entries, want %d: %v", m.Len(), len(model), err)
	}
	keys := slices.Sorted(maps.Keys(model))
	probe := fmt.Sprint(rng.IntN(6000))
	want, exists := slices.BinarySearch(keys, probe)
	if rank, found := m.Rank([]byte(probe)); rank != want || found != exists {
		t.Fatalf("rank of %q: %d, %v; want %d, %v", probe, rank, found, want, exists)
	}
	for step, end := range map[int]int{1: len(keys), -1: -1} {
		at := min(want, len(keys)-1)
		m.Walk(at, step < 0, func(key, value []byte) bool {
			if got, _ := m.Get(key); string(key) != keys[at] || !bytes.Equal(value, model[keys[at]]) || !bytes.Equal(got, value) {
				t.Fatalf("rank %d has %q, want %q with its value", at, key, keys[at])
			}
			at += step
			return true
		})
		if at != end && len(keys) > 0 {
			t.Fatalf("the walk ends at %d, want %d", at, end)
		}
	}
}

func TestMemoryEstimate(t *testing.T) {
	for _, size := range []int{8, 100, 4000} {
		before, m, value := testheap.Live(), &Map{}, make([]byte, size)
		for i := range 4 << 20 / (size + 24) {
			m.Set(fmt.Appendf(nil, "%016x", uint64(i)*0x9e3779b97f4a7c15), value)
		}
		if ratio := float64(testheap.Live()-before) / float64(m.Memory()); ratio < 0.85 || ratio > 1.15 {
			t.Errorf("values of %d bytes take %.2f times the estimate", size, ratio)
		}
	}
}

func BenchmarkInsert(b *testing.B) {
	for _, size := range []int{8, 100, 1000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			m, key, value := &Map{}, make([]byte, 8), make([]byte, size)
			for i := range b.N {
				binary.BigEndian.PutUint64(key, uint64(i)*0x9e3779b97f4a7c15)
				m.Set(key, value)
			}
		})
	}
}

// TestSetSorted builds maps of up to three levels, also with keys that overfill inner nodes, and then changes them.
func TestSetSorted(t *testing.T) {
	for _, size := range []struct{ entries, keyBytes int }{{0, 8}, {65, 8}, {9000, 8}, {40, 300 << 10}, {70, 300 << 10}} {
		rng, m, model := rand.New(rand.NewPCG(1, 1)), &Map{}, map[string][]byte{}
		key := func(i int) []byte { return fmt.Appendf(bytes.Repeat([]byte("k"), size.keyBytes-8), "%08d", i) }
		m.SetSorted(size.entries, func(i int) ([]byte, []byte) {
			model[string(key(2*i))] = bytes.Repeat([]byte{byte(i)}, i%50)
			return key(2 * i), model[string(key(2*i))]
		})
		for i := range size.entries {
			if k := key(rng.IntN(2 * size.entries)); i%2 == 0 {
				m.Set(k, []byte("new"))
				model[string(k)] = []byte("new")
			} else {
				m.Delete(k)
				delete(model, string(k))
			}
		}
		compare(t, m, model, rng)
		if largest := m.root.largestInner(); largest > maxInnerBytes+minChildren*size.keyBytes {
			t.Errorf("an inner node has %d bytes", largest)
		}
	}
}

func (n *node) largestInner() (bytes int) {
	for _, c := range n.children {
		bytes = max(bytes, len(n.data), c.largestInner())
	}
	return bytes
}

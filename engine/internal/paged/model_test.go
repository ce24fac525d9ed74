// Tests of Hash and Set against maps.
package paged

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

func newRand() *rand.Rand { return rand.New(rand.NewPCG(testseed.First(), 1)) }
func name(i int) []byte   { return fmt.Appendf(nil, "m%09d", i) }

func check(t *testing.T, c interface{ Check() error }) {
	t.Helper()
	if err := c.Check(); err != nil {
		t.Fatal(err)
	}
}

type value struct {
	val string
	at  int64
}

func same(t *testing.T, h *Hash, s *Set, m map[string]value) {
	t.Helper()
	check(t, h)
	check(t, s)
	got := map[string]value{}
	var times []int64
	h.All(func(field, val []byte, at int64) bool {
		if !s.Has(field) || cap(field) != len(field) || cap(val) != len(val) {
			t.Fatalf("%q is not in the set, or has extra capacity", field)
		}
		got[string(field)] = value{string(val), at}
		if at != 0 {
			times = append(times, at)
		}
		return true
	})
	if !maps.Equal(got, m) || h.Len() != len(m) || s.Len() != len(m) {
		t.Fatalf("%d fields and %d members differ from the model's %d", h.Len(), s.Len(), len(m))
	}
	slices.Sort(times)
	early, _ := slices.BinarySearch(times, 50)
	if !slices.Equal(slices.Sorted(h.Expiries), times) || h.CountBefore(50) != early {
		t.Fatalf("expiries differ; CountBefore = %d, want %d", h.CountBefore(50), early)
	}
	if len(times) > 0 && (h.NextExpiry() != times[0] || m[string(h.NextField())].at != times[0]) {
		t.Fatalf("%q expires next at %d, want %d", h.NextField(), h.NextExpiry(), times[0])
	}
}

func TestAgainstModel(t *testing.T) {
	testtier.Slow(t)
	r := newRand()
	for _, c := range []struct{ span, maxLen int }{{4, 30}, {4, 5000}, {600, 40}, {600, 9000}, {8000, 200}, {4000, 3000}} {
		var h Hash
		var s Set
		var views [][]byte
		var texts []string
		m, steps := map[string]value{}, 4000+12*c.span
		for step := range steps {
			id := r.IntN(c.span)
			key := strings.Repeat(fmt.Sprint(id, "."), min(id, 1)+id%97/96*(id%700))
			field := []byte(key)
			want, existed := m[key]
			val, at, ok := h.Get(field)
			if ok != existed || (value{string(val), at}) != want {
				t.Fatalf("%v: Get(%q) = %q, %d, %v, want %v", c, key, val, at, ok, want)
			}
			if shrinking := step*4/steps%2 == 1; r.IntN(20) == 0 != shrinking {
				if h.Delete(field) != existed || s.Delete(field) != existed {
					t.Fatalf("%v: Delete(%q) is not %v", c, key, existed)
				}
				delete(m, key)
				views, texts = append(views, val), append(texts, want.val)
			} else {
				if val = val[min(len(val), r.IntN(4)):]; r.IntN(3) > 0 { // otherwise the argument aliases the hash
					val = []byte(strings.Repeat(fmt.Sprint(step%1000), r.IntN(c.maxLen/3)))
				}
				at = max(0, r.Int64N(200)-100)
				m[key] = value{string(val), at}
				if !existed && r.IntN(20) == 0 {
					h.Stage(field, val, at)
					s.Stage(field)
					h.Index()
					s.Index()
				} else if h.Set(field, val, at) == existed || s.Add(field) == existed {
					t.Fatalf("%v: Set or Add(%q) = %v", c, key, existed)
				}
			}
			if step%50 == 0 {
				f, _, _ := h.Random(r.Uint64)
				member := s.Random(r.Uint64)
				views, texts = append(views, f, member), append(texts, string(f), string(member))
			}
			if step%(steps/12) == 0 { // continue with copies, and empty the originals
				h2, s2 := h.Clone(nil), s.Clone(func(int) {})
				h.All(func(f, _ []byte, _ int64) bool { return h.Delete(f) })
				s.All(s.Delete)
				same(t, &h, &s, nil)
				h, s = h2, s2
				same(t, &h, &s, m)
			}
		}
		for i, v := range views {
			if string(v) != texts[i] {
				t.Fatalf("%v: a view changed from %q to %q", c, texts[i], v)
			}
		}
	}
}

func TestScanWhileResizingAndCompacting(t *testing.T) {
	const stable = 500
	r := newRand()
	var s Set
	for i := range stable {
		s.Add(name(i))
	}
	seen := map[string]bool{}
	low, high := stable, stable
	for cursor, step := uint64(0), 0; step == 0 || cursor != 0; step++ {
		cursor = s.Scan(cursor, func(m []byte) {
			seen[string(m)] = true
			if string(m) >= string(name(stable)) {
				s.Delete(m)
			}
		})
		if next := s.Scan(r.Uint64(), func([]byte) {}); next|cursor >= 1<<32 {
			t.Fatalf("cursors %d and %d, want 32 bits", cursor, next)
		}
		for range 300 {
			if step/20%2 == 0 {
				s.Add(name(high))
				high++
			} else {
				s.Delete(name(low))
				low++
			}
		}
	}
	check(t, &s)
	for i := range stable {
		if !seen[string(name(i))] {
			t.Fatalf("Scan missed %s", name(i))
		}
	}
}

func TestWritesAndPanicsWithinAll(t *testing.T) {
	const n = 3000
	var h, clone Hash
	for i := range n {
		h.Set(name(i), nil, 0)
	}
	visits := 0
	h.All(func(field, _ []byte, at int64) bool {
		if at == 0 {
			h.Set(field, field, 0)
			h.Set(name(n+visits), nil, 1)
			visits++
		}
		return true
	})
	check(t, &h)
	defer func() {
		if recover() == nil || visits != n || h.paused != 0 || clone.paused != 0 {
			t.Errorf("%d visits, want %d; paused %d and %d, want 0", visits, n, h.paused, clone.paused)
		}
	}()
	h.All(func(_, _ []byte, _ int64) bool {
		clone = h.Clone(nil)
		panic("conflict")
	})
}

func TestBulkLoad(t *testing.T) {
	const n = 5000
	for _, c := range []struct{ reserve, batch int }{{0, n}, {n, n}, {n, 256}, {n / 3, 1000}} {
		var h Hash
		var s Set
		m := map[string]value{}
		h.Reserve(c.reserve)
		s.Reserve(c.reserve)
		for i := range n {
			v := value{fmt.Sprint(i), int64(i % 100)}
			m[string(name(i))] = v
			h.Stage(name(i), []byte(v.val), v.at)
			s.Stage(name(i))
			if (i+1)%c.batch == 0 || i == n-1 {
				h.Index()
				s.Index()
			}
		}
		same(t, &h, &s, m)
	}
}

func TestRandomIsFair(t *testing.T) {
	const n, each = 300, 1000
	var s Set
	for i := range n {
		s.Add(name(i))
	}
	r, drawn := newRand(), map[string]int{}
	for range n * each {
		drawn[string(s.Random(r.Uint64))]++
	}
	for i := range n {
		if got := drawn[string(name(i))]; got < each*3/4 || got > each*5/4 {
			t.Fatalf("%s was drawn %d times, want about %d", name(i), got, each)
		}
	}
}

// Members that arrive in the order of a scan share few buckets at first. Random must not pay for those chains once they are gone.
func TestDepthAfterCopyInScanOrder(t *testing.T) {
	var from, to Set
	for i := range 100_000 {
		from.Add(fmt.Append(nil, i))
	}
	to.SetHashKey(from.HashKey())
	add := func(m []byte) { to.Add(m) }
	for cursor := from.Scan(0, add); cursor != 0; {
		cursor = from.Scan(cursor, add)
	}
	if err := to.Check(); err != nil || to.Len() != from.Len() || to.depth > 20 {
		t.Errorf("the copy has %d members and depth %d, want %d members and depth at most 20; Check: %v", to.Len(), to.depth, from.Len(), err)
	}
}

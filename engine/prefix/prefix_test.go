package prefix

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

func TestAgainstAList(t *testing.T) {
	type entry struct {
		prefix string
		value  int
	}
	r := rand.New(rand.NewPCG(testseed.First(), 0))
	word := func() (s string) {
		for range r.IntN(4) {
			s += string(rune('a' + r.IntN(2)))
		}
		return s
	}
	var x Index[entry]
	var model []entry
	for range 5000 {
		if e := (entry{word(), r.IntN(2)}); r.IntN(3) == 0 {
			x.Add(e.prefix, e)
			model = append(model, e)
		} else if x.Remove(e.prefix, e); slices.Contains(model, e) {
			i := slices.Index(model, e)
			model = slices.Delete(model, i, i+1)
		}
		name := word()
		want := slices.DeleteFunc(slices.Clone(model), func(e entry) bool { return !strings.HasPrefix(name, e.prefix) })
		slices.SortStableFunc(want, func(a, b entry) int { return len(a.prefix) - len(b.prefix) })
		if got := slices.Collect(x.Matches([]byte(name))); !slices.Equal(got, want) {
			t.Fatalf("the matches of %q are %v, want %v", name, got, want)
		}
	}
}

func TestMatchesDoesNotAllocate(t *testing.T) {
	var x Index[int]
	x.Add("user:", 1)
	name, sum := []byte("user:1"), 0
	allocs := testing.AllocsPerRun(10, func() {
		for value := range x.Matches(name) {
			sum += value
		}
	})
	if allocs != 0 || sum == 0 {
		t.Errorf("a search allocates %v times and found %d values, want 0 and some", allocs, sum)
	}
}

package ann

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

func distance(metric Metric, a, b []float64) float64 {
	switch metric {
	case InnerProduct:
		return 1 - dot(a, b)
	case Cosine:
		return 1 - dot(a, b)/math.Sqrt(dot(a, a)*dot(b, b))
	}
	sum := 0.0
	for i := range a {
		sum += (a[i] - b[i]) * (a[i] - b[i])
	}
	return sum
}

// The bounds must hold for any data, or an exact search loses results.
func TestBoundsContainTheDistance(t *testing.T) {
	r, tight := rand.New(rand.NewPCG(1, 1)), 0
	for round := range 300 {
		metric, dimensions := Metric(round%3), []int{1, 2, 7, 32, 100}[r.IntN(5)]
		scale, shift := math.Pow(10, float64(r.IntN(9)*5-20)), []float64{0, 0, 1, 1e9}[r.IntN(4)]
		random := func() []float64 {
			v := make([]float64, dimensions)
			for i := range v {
				v[i] = scale * (shift + r.NormFloat64())
			}
			if r.IntN(8) == 0 {
				v[0] = []float64{0, math.NaN(), math.Inf(1), 1e300, 1e-300, 1000 * v[0]}[r.IntN(6)]
			}
			return v
		}
		s, vectors := NewStore(metric, dimensions), map[Slot][]float64{}
		for range 60 {
			v := random()
			vectors[s.Add(1, v)] = v
		}
		for _, target := range [][]float64{random(), random(), vectors[5], vectors[50]} {
			q := s.Query(target)
			for slot, v := range vectors {
				if q == nil {
					break
				}
				lo, hi := q.Bounds(slot)
				exact := distance(metric, target, v)
				for _, d := range []float64{exact, float64(float32(exact))} {
					if !(lo <= d && d <= hi) && !(math.IsInf(lo, -1) && math.IsInf(hi, 1)) {
						t.Fatalf("metric %d, scale %g, shift %g: %g is not in [%g, %g]", metric, scale, shift, d, lo, hi)
					}
				}
				if hi-lo < math.Abs(exact)/10 {
					tight++
				}
			}
		}
	}
	if tight < 20000 {
		t.Errorf("only %d bounds are tight", tight)
	}
}

// clusters is a store of clustered vectors with a graph.
type clusters struct {
	*Store
	*rand.Rand
	centers [][]float64
	vectors map[Slot][]float64
}

func newClusters(metric Metric, builders Builders) *clusters {
	c := &clusters{Store: NewStore(metric, 24), Rand: rand.New(rand.NewPCG(2, 2)), vectors: map[Slot][]float64{}}
	for range 20 {
		c.centers = append(c.centers, c.around(make([]float64, 24), 2))
	}
	c.StartGraph(8, 60, builders)
	return c
}

func (c *clusters) around(center []float64, spread float64) []float64 {
	v := slices.Clone(center)
	for i := range v {
		v[i] += spread * c.NormFloat64()
	}
	return v
}

func (c *clusters) random() []float64 { return c.around(c.centers[c.IntN(len(c.centers))], 1) }

func (c *clusters) add(n int) {
	for range n {
		v := c.random()
		c.vectors[c.Add(1, v)] = v
	}
}

func (c *clusters) drop(share float64) (n int) {
	for slot := range Slot(len(c.owners)) {
		if c.vectors[slot] != nil && c.Float64() < share {
			c.Remove(slot)
			delete(c.vectors, slot)
			n++
		}
	}
	return n
}

// recall counts a search that gives up as a miss, unless that is allowed.
func (c *clusters) recall(t *testing.T, mayGiveUp bool) float64 {
	const queries, k = 30, 10
	hits := 0
	for range queries {
		target := c.random()
		found, ok := c.graph.Search(c.Query(target), 50, math.MaxInt, func(uint32) bool { return true }, func(int) {})
		if !ok && mayGiveUp {
			hits += k
			continue
		}
		var all []neighbour
		for slot, v := range c.vectors {
			all = append(all, neighbour{float32(distance(c.metric, target, v)), slot})
		}
		slices.SortFunc(all, func(a, b neighbour) int { return cmp.Compare(a.separation, b.separation) })
		for _, n := range all[:k] {
			if ok && slices.Contains(found, n.slot) {
				hits++
			}
		}
		if slices.ContainsFunc(found, func(slot Slot) bool { return c.vectors[slot] == nil }) {
			t.Fatal("a removed vector is found")
		}
	}
	return float64(hits) / (queries * k)
}

func TestRecallSurvivesReplacement(t *testing.T) {
	testtier.Slow(t)
	for _, metric := range []Metric{L2, InnerProduct, Cosine} {
		c := newClusters(metric, nil)
		c.add(1500)
		for round, share := range []float64{0, 0.1, 0.4, 0.4, 0.1, 0.4, 0.95} {
			c.add(c.drop(share))
			if recall := c.recall(t, true); recall < 0.9 {
				t.Errorf("metric %d, round %d: recall %.2f with a backlog", metric, round, recall)
			}
			for c.graph.Work() {
			}
			if recall := c.recall(t, false); recall < 0.9 || c.graph.Backlog() > 0 {
				t.Errorf("metric %d, round %d: recall %.2f", metric, round, recall)
			}
		}
		if len(c.owners) > 3100 {
			t.Errorf("%d slots for 1500 vectors: removed ones are not used again", len(c.owners))
		}
	}
}

// The race detector checks the sharing between the owner and the builder.
func TestSearchDuringBuild(t *testing.T) {
	c := newClusters(L2, make(Builders, 1))
	defer c.StopGraph()
	c.add(500)
	for round := range 20 {
		c.add(c.drop([]float64{0.1, 0.1, 0.7}[round%3]))
		if recall := c.recall(t, true); recall < 0.85 {
			t.Errorf("round %d: recall %.2f", round, recall)
		}
		if round == 10 {
			c.StopGraph()
			c.StartGraph(8, 60, make(Builders, 1))
		}
	}
}

func TestWideSearchFindsNodesWithoutAPath(t *testing.T) {
	const count = 2 * sampleSize
	s := NewStore(L2, 2)
	for i := range count {
		s.Add(uint32(i+1), []float64{float64(i % 8), float64(i / 8)})
	}
	s.StartGraph(4, 16, nil)
	g := s.Graph()
	for g.Work() {
	}
	lost := g.entry.Load()%count + 1
	for slot := Slot(1); slot <= count; slot++ {
		for level := range g.level(slot) + 1 {
			g.builder.setList(slot, level, slices.DeleteFunc(g.neighbours(nil, slot, level), func(to Slot) bool { return to == lost }))
		}
	}
	slots, _ := g.Search(s.Query([]float64{1, 2}), 2*count, 100*count, func(uint32) bool { return true }, func(int) {})
	if len(slots) != count || !slices.Contains(slots, lost) {
		t.Errorf("found %d of %d vectors; slot %d among them: %v", len(slots), count, lost, slices.Contains(slots, lost))
	}
}

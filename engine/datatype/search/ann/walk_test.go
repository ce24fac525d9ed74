package ann

import (
	"math"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
)

// With many separate clusters, a greedy descent ends in a wrong one, and the search finds nothing of the right one.
func TestSearchReachesTheRightCluster(t *testing.T) {
	testtier.Slow(t)
	const size, queries = 6000, 4000
	c := newClusters(L2, nil)
	c.centers = nil
	for range 60 {
		c.centers = append(c.centers, c.around(make([]float64, 24), 6))
	}
	for added, round := size, 0; round < 4; added, round = c.drop(0.5), round+1 {
		for c.add(added); c.graph.Work(); {
		}
	}
	for c.add(size / 2); c.graph.Work(); {
	}
	lost := 0
	for range queries {
		target := c.random()
		found, _ := c.graph.Search(c.Query(target), 10, math.MaxInt, func(uint32) bool { return true }, func(int) {})
		if !slices.ContainsFunc(found, func(slot Slot) bool { return distance(L2, target, c.vectors[slot]) < 200 }) {
			lost++
		}
	}
	if lost > 2 {
		t.Errorf("%d of %d searches found nothing of their cluster", lost, queries)
	}
}

func TestSearchFewAsksLittle(t *testing.T) {
	const size, k, queries = 6000, 5, 30
	c := newClusters(L2, nil)
	for i := range size {
		v := c.random()
		c.vectors[c.Add(uint32(1+i%50), v)] = v
	}
	for c.graph.Work() {
	}
	asked, hits := 0, 0
	for range queries {
		target := c.random()
		accept := func(owner uint32) bool { asked++; return owner == 1 }
		found, _ := c.graph.SearchFew(c.Query(target), 100, k+3, math.MaxInt, accept, func(int) {})
		var accepted heap
		for slot, v := range c.vectors {
			if c.owners[slot] == 1 {
				accepted.keep(neighbour{float32(distance(L2, target, v)), slot}, k)
			}
		}
		for _, n := range accepted {
			if slices.Contains(found, n.slot) {
				hits++
			}
		}
	}
	if asked > queries*1000 || hits < queries*k*95/100 {
		t.Errorf("%d calls of the filter for each search, and %d of %d results", asked/queries, hits, queries*k)
	}
}

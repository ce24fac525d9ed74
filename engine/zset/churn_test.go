// Tests of the tree while compaction moves its members.
package zset

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

// TestChurn uses few distinct scores, so that searches read the separators' members.
func TestChurn(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.First(), 1))
	for _, span := range []int{400, 8000} {
		var z Sorted
		if z.RankOfScore(1, true) != 0 || z.Check() != nil {
			t.Fatal("the zero value is not an empty set")
		}
		scores, views := map[string]float64{}, map[string][]byte{}
		for round := range 12 {
			for range span {
				id := r.IntN(span)
				member, score := fmt.Sprint(id, strings.Repeat("x", id%30+id%41/40*2100)), float64(r.IntN(20))
				switch _, exists := scores[member]; {
				case round%3 == 0 && !exists:
					z.Stage([]byte(member), score)
					scores[member] = score
				case round%3 == 0:
				case r.IntN(2) == 0:
					z.Set([]byte(member), score)
					scores[member] = score
				default:
					z.Remove([]byte(member))
					delete(scores, member)
				}
			}
			z.Index()
			if round%3 == 2 {
				keep := round % 2 * r.IntN(span/8)
				z.DeleteRange(keep, z.Len()-1-keep, func(member []byte, _ float64) {
					delete(scores, string(member))
					views[string(member)] = member
				})
			}
			var m model
			for member, score := range scores {
				m = append(m, pair{member, score})
			}
			slices.SortFunc(m, compare)
			clone := z.Clone(nil)
			z.DeleteRange(0, z.Len(), nil)
			same(t, &z, nil)
			z = clone
			same(t, &z, m)
			b := NewBuilder(len(m), nil)
			for i := range m {
				p := m[(i+round%2)%len(m)] // in order, or nearly
				b.Add([]byte(p.member), p.score)
			}
			same(t, b.Finish(), m)
		}
		for want, view := range views {
			if string(view) != want {
				t.Fatalf("a view changed from %q to %q", want, view)
			}
		}
	}
}

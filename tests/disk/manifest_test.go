package disk

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Each flush and compaction adds the first and last key of its tables to Pebble's manifest.
func TestRewritesOfLongKeys(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			s := serve(t, build(t), slices.Repeat([]int{128 * mb}, nodes))
			s.write("key:", 60*mb)
			keys := []string{strings.Repeat("a", 300*kb), strings.Repeat("z", 300*kb)}
			for n := range 1400 {
				s.within(recoveryTime, fmt.Sprint("room for rewrite ", n), func() bool { return s.do("SET", keys[n%2], fmt.Sprint(n)).err == nil })
			}
			s.write("more:", mb)
		})
	}
}

package engine

import (
	"fmt"
	"math"
	"testing"
)

func TestAvgTTL(t *testing.T) {
	for _, c := range []struct {
		name            string
		keys            int
		ttl             func(i int64) int64
		want, tolerance int64
	}{
		{"none", 0, nil, 0, 0},
		{"few keys are exact", 199, func(i int64) int64 { return 1000 * (i + 1) }, 100_000, 0},
		{"ascending", 20_000, func(i int64) int64 { return i + 1 }, 10_000, 1000},
		{"descending", 20_000, func(i int64) int64 { return 20_000 - i }, 10_000, 1000},
		{"a few locks among sessions", 20_000, func(i int64) int64 { return 10 + min(1, i%100)*100_000 }, 99_010, 5000},
		{"a cycle of writes", 16_384, func(i int64) int64 { return 1000 + i%2*18_000 }, 10_000, 1500},
		{"distant expiries", 10, func(int64) int64 { return math.MaxInt64 / 2 }, math.MaxInt64 / 2, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			ks := newTest(t)
			ks.BeginTurn(1_700_000_000_000_000)
			ks.Begin(false)
			db := ks.DB(0)
			db.SetString([]byte("without a TTL"), []byte("v"), 0)
			for i := range int64(c.keys) {
				db.SetString(fmt.Append(nil, i), []byte("v"), ks.Now()+c.ttl(i))
			}
			ks.End()
			if got := db.AvgTTL(); got < c.want-c.tolerance || got > c.want+c.tolerance {
				t.Errorf("the mean TTL is %d ms, want %d ± %d", got, c.want, c.tolerance)
			}
		})
	}
}

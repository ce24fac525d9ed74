package persistence

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/tests/testutil/testseed"
)

func TestPacer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			worked           time.Duration
			hurried, marking bool
			want             time.Duration
		}{
			{flushStep - 1, false, true, 0},
			{flushStep, false, false, flushStep},
			{time.Second, false, false, 2 * flushStep},
			{flushStep, false, true, markRest},
			{flushStep, true, true, 0},
		} {
			began := time.Now()
			p := pacer{resumed: began.Add(-c.worked), hurried: func() bool { return c.hurried }, marking: func() bool { return c.marking }}
			p.did(clockWork)
			p.did(clockWork) // the pause was no work
			if got := time.Since(began); got != c.want {
				t.Errorf("%+v: slept for %v", c, got)
			}
		}
	})
}

func TestSamplesAreMergedInOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.First(), 1))
	var live liveRows
	var want []sample
	for range 50 {
		added := make([]sample, rng.IntN(20))
		for i := range added {
			added[i] = sample{at: fmt.Append(nil, rng.IntN(300)), size: len(want) + i}
		}
		want = append(want, added...)
		slices.SortStableFunc(want, func(a, b sample) int { return bytes.Compare(a.at, b.at) })
		live.add(added)
		if !slices.EqualFunc(live.samples, want, func(a, b sample) bool { return a.size == b.size }) {
			t.Fatalf("samples = %v, want %v", live.samples, want)
		}
	}
}

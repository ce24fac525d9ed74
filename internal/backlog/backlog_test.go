package backlog

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestAgeAgainstModel(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var a Age
	var added []time.Duration // by item
	finished := 0
	for now := range time.Duration(5000) {
		for range r.IntN(3) {
			added = append(added, now)
		}
		if r.IntN(20) == 0 {
			finished += r.IntN(len(added) - finished + 1)
		}
		want := time.Duration(0)
		if finished < len(added) {
			want = now - added[finished]
		}
		if a.Observe(now, uint64(len(added)), uint64(finished)); a.Oldest() != want {
			t.Fatalf("Oldest at %d = %d, want %d", now, a.Oldest(), want)
		}
	}
}

func TestLongStall(t *testing.T) {
	var a Age
	const end = 10 * maxSamples
	for now := range uint64(end + 1) {
		a.Observe(time.Duration(now), now+1, 0)
	}
	if a.Oldest() != end || len(a.samples) > maxSamples {
		t.Errorf("Oldest = %d with %d samples, want %d with at most %d", a.Oldest(), len(a.samples), end, maxSamples)
	}
	if a.Observe(end, 0, 0); a.Oldest() != 0 {
		t.Errorf("Oldest of a discarded queue = %d, want 0", a.Oldest())
	}
}

package search

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
)

// newBuild returns a world with 4,000 documents, and an index whose build has not begun.
func newBuild(t *testing.T, schema string, free int64) (*world, *index) {
	w, random := newWorld(t), rand.New(rand.NewPCG(3, 4))
	words := rand.NewZipf(random, 1.2, 1, 50_000)
	for i := range 4000 {
		var text strings.Builder
		for range 20 {
			fmt.Fprintf(&text, "w%d ", words.Uint64())
		}
		var vector []byte
		for range 64 {
			vector = binary.LittleEndian.AppendUint32(vector, math.Float32bits(random.Float32()))
		}
		w.call("HSET", fmt.Sprint("d:", i), "text", text.String(), "n", fmt.Sprint(i), "kind", fmt.Sprint(i%300), "v", string(vector))
	}
	w.play("FT.CREATE i PREFIX 1 d: SCHEMA " + schema + " -> OK")
	w.cat.Room = func() Room { return Room{Used: 1<<30 + w.cat.Memory(), Limit: 1<<30 + free} }
	return w, w.cat.find("i")
}

func TestBuildsKnowTheirSize(t *testing.T) {
	for _, schema := range []string{"text TEXT", "n NUMERIC", "kind TAG", "v VECTOR FLAT 6 TYPE FLOAT32 DIM 64 DISTANCE_METRIC L2"} {
		_, ix := newBuild(t, schema, 1<<30)
		least, most := int64(math.MaxInt64), int64(0)
		for ; ix.building; ix.advance() {
			if ix.forecast.at.share >= 0.25 {
				least, most = min(least, ix.memory()+ix.forecast.unbuilt()), max(most, ix.memory()+ix.forecast.unbuilt())
			}
		}
		if size := ix.memory(); least < size*85/100 || most > size*150/100 {
			t.Errorf("%s: an index of %d bytes was expected to take %d to %d", schema, size, least, most)
		}
	}
}

func TestOtherKeysDoNotRaiseTheReservation(t *testing.T) {
	w, ix := newBuild(t, "n NUMERIC", 1<<30)
	for ix.forecast.at.share < 0.25 {
		ix.advance()
	}
	before := w.cat.Pending().Reserved
	for i := range 20_000 {
		w.call("SET", fmt.Sprint("other:", i), "v")
	}
	if after := w.cat.Pending().Reserved; before == 0 || after != before {
		t.Errorf("the reservation was %d bytes, and is %d after writes that the index does not cover", before, after)
	}
}

func TestIndexThatCannotFitReservesNothing(t *testing.T) {
	w, ix := newBuild(t, "text TEXT n NUMERIC", 1<<20)
	for ix.forecast.at.share < 0.25 {
		ix.advance()
	}
	if got := w.cat.Pending(); !got.Wait {
		t.Errorf("Pending() after a small sample = %+v, want a wait", got)
	}
	ix.scanned += fullSampleKeys
	if got := w.cat.Pending(); got != (Pending{}) {
		t.Errorf("Pending() = %+v, want nothing", got)
	}
	ix.established = true // it has fitted before, so the estimate may be wrong
	if got := w.cat.Pending(); got.Reserved == 0 {
		t.Errorf("Pending() of a stored index = %+v, want a reservation", got)
	}
	if n := testing.AllocsPerRun(10, func() { w.cat.Pending() }); n != 0 {
		t.Errorf("Pending makes %v allocations, want 0", n)
	}
}

func TestOnlyGrowingQueuesDelayWrites(t *testing.T) {
	w, ix := newBuild(t, "n NUMERIC", 1<<30)
	for ix.behind() {
		ix.advance()
	}
	w.cat.Room = func() Room { return Room{Used: 4 << 20, Limit: 4 << 20} }
	for _, c := range []struct {
		first, keys int
		wait        bool
	}{{0, 4000, false}, {4000, 10, false}, {5000, 1000, true}} {
		for i := range c.keys {
			w.call("HSET", fmt.Sprint("d:", c.first+i), "n", fmt.Sprint(-i))
		}
		if got := w.cat.Pending(); got != (Pending{Wait: c.wait}) {
			t.Errorf("after writing %d keys from %d on, Pending() = %+v, want Wait = %v", c.keys, c.first, got, c.wait)
		}
	}
}

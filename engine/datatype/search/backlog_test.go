package search

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"testing"
)

// A backlogWorld has four indexes of 300 small documents.
type backlogWorld struct {
	*world
	limit int64
}

func newBacklogWorld(t *testing.T, schema string) *backlogWorld {
	w := &backlogWorld{world: newWorld(t)}
	for i := range 4 {
		w.play(fmt.Sprintf("FT.CREATE i%d PREFIX 1 d: SCHEMA n NUMERIC %s -> OK", i, schema))
	}
	for i := range 300 {
		w.call("HSET", fmt.Sprint("d:", i), "n", "1")
	}
	w.settle()
	w.cat.Room = func() Room { return Room{Used: w.ks.UsedMemory(), Limit: w.limit} }
	return w
}

func (w *backlogWorld) settle() {
	for _, ix := range w.cat.indexes {
		for ix.behind() {
			ix.advance()
		}
	}
}

// flood writes keys that no index covers until the memory is full. The indexes work only while it waits.
func (w *backlogWorld) flood() (waits int) {
	for i := 0; ; i++ {
		switch p := w.cat.Pending(); {
		case p.Wait:
			waits++
			w.cat.Step(w.env.Nanotime, 0)
		case w.ks.UsedMemory()+p.Reserved > w.limit:
			return waits
		default:
			w.call("SETRANGE", fmt.Sprint("blob:", i), "4000", "x")
		}
	}
}

func uniqueWords(doc int) string {
	var text strings.Builder
	for i := range 50 {
		fmt.Fprintf(&text, "w%dx%d ", doc, i)
	}
	return text.String()
}

func TestBacklogKeepsItsRoom(t *testing.T) {
	vector := func(doc int) string {
		var v []byte
		for i := range 512 {
			v = binary.LittleEndian.AppendUint32(v, math.Float32bits(float32(doc*i%97+doc)))
		}
		return string(v)
	}
	for _, c := range []struct {
		name, schema string
		first        int
		value        func(doc int) string
	}{
		{"larger documents", "f TEXT", 300, uniqueWords},
		{"documents that grow", "f TEXT", 0, uniqueWords},
		{"vectors", "f VECTOR HNSW 6 TYPE FLOAT32 DIM 512 DISTANCE_METRIC L2", 0, vector},
	} {
		t.Run(c.name, func(t *testing.T) {
			fill := func() *backlogWorld {
				w := newBacklogWorld(t, c.schema)
				for i := range 300 {
					w.call("HSET", fmt.Sprint("d:", c.first+i), "f", c.value(i))
				}
				return w
			}
			indexed, w := fill(), fill()
			indexed.settle()
			w.limit = indexed.ks.UsedMemory() * 10 / 9
			w.flood()
			w.settle()
			if used := w.ks.UsedMemory(); used > w.limit+w.limit/32 || used < w.limit-w.limit/32 {
				t.Errorf("the memory ends at %.2f times maxmemory, want 1", float64(used)/float64(w.limit))
			}
		})
	}
}

func TestBacklogDelaysOnlyWritesThatMayTakeItsRoom(t *testing.T) {
	w := newBacklogWorld(t, "f TEXT")
	for i := range 300 {
		w.call("HSET", fmt.Sprint("d:", i), "f", uniqueWords(i))
	}
	write := func(key func(i int) string) (waits bool) {
		for i := range 100 {
			waits = w.cat.Pending().Wait || waits
			w.call("SETRANGE", key(i), "4000", "x")
		}
		return waits
	}
	w.limit = 64 << 20
	if write(func(i int) string { return fmt.Sprint("blob:", i) }) {
		t.Error("a write waits although the backlog fits in the worst case")
	}
	w.limit, w.cat.backlog = w.ks.UsedMemory()+1<<20, backlog{}
	if write(func(int) string { return "blob:0" }) {
		t.Error("a write waits although it adds nothing")
	}
	if !write(func(i int) string { return fmt.Sprint("more:", i) }) {
		t.Error("no write waits for a backlog that may not fit")
	}
	if n := testing.AllocsPerRun(10, func() { w.cat.backlog.worst = 0; w.cat.Pending() }); n != 0 {
		t.Errorf("Pending makes %v allocations, want 0", n)
	}
}

func TestBuildKeepsItsRoomBesideAPreemptedUnit(t *testing.T) {
	w := newBacklogWorld(t, "f TEXT")
	w.cat.InvalidateAll()
	w.limit = w.ks.UsedMemory() + 256<<10
	w.ks.Begin(true)
	w.ks.TrackReads()
	if a, _ := w.ks.Suspend(false); a == nil {
		t.Fatal("the unit was not suspended")
	}
	for i := 0; !w.cat.Pending().Wait; i++ {
		if w.call("SETRANGE", fmt.Sprint("blob:", i), "4000", "x"); i == 10 {
			t.Fatal("writes take the room of builds that have not begun")
		}
	}
}

// The eviction of a key queues it for each index. That must not cost more than the key has freed.
func TestQueuedKeysAreNoReasonToEvict(t *testing.T) {
	w := newBacklogWorld(t, "f TEXT")
	w.cat.InvalidateAll()
	limit := w.ks.UsedMemory() - 1
	for i := range 300 {
		w.call("HSET", fmt.Sprint("d:", i), "n", "2")
	}
	w.call("DEL", "d:0")
	if used := w.ks.UsedMemory(); used > limit {
		t.Errorf("after updates and a deletion the memory is %d bytes higher", used-limit-1)
	}
}

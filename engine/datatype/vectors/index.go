package vectors

// The index of a large set. It is filled from the stored vectors in small steps, and follows the changes of those that it has passed.

import (
	"bytes"
	"runtime"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/search/ann"
	"github.com/evald/evald/engine/reserved"
)

const (
	fillBytes       = 8 << 10 // of one step: some 100 us
	maxConstruction = 2000    // bounds the time for linking one vector
	// briefConstruction is the effort for a graph that a save waits for.
	briefConstruction = 48
	linkEffort        = 16 << 10 // of linking one vector, in bytes
)

// Indexes are the indexes of a keyspace. The zero value has none.
type Indexes struct {
	builders ann.Builders
	open     map[*Index]struct{}
	filling  []*Index
}

// An Index implements engine.VectorIndex.
type Index struct {
	all     *Indexes // nil for a temporary one
	set     Set
	options reserved.VectorOptions
	filled  cursor
	store   *ann.Store
	slots   map[string]ann.Slot
	ids     []string // by slot
	peak    int      // of len(slots)
	changes uint64
	scratch []float64
}

func newIndex(s Set, construction int, builders ann.Builders) *Index {
	o := s.Options()
	metric := [...]ann.Metric{reserved.Cosine: ann.Cosine, reserved.L2: ann.L2, reserved.InnerProduct: ann.InnerProduct}[o.Metric]
	x := &Index{set: s, options: o, store: ann.NewStore(metric, o.Dimensions), slots: map[string]ann.Slot{}}
	x.store.StartGraph(o.Edges(), min(o.Effort, construction), builders)
	return x
}

// Use returns the index of a set that has options, or nil if it has no filled one. It starts or continues to fill that of a large set.
func (all *Indexes) Use(m *engine.ModuleValue, set byte) *Index {
	x, _ := m.VectorIndex(set, func(entries engine.ModuleMap) engine.VectorIndex { return all.start(Set{entries, set}) }).(*Index)
	if x == nil || !x.fill() {
		return nil
	}
	return x
}

func (all *Indexes) start(s Set) *Index {
	if all.open == nil {
		all.builders, all.open = make(ann.Builders, max(1, runtime.GOMAXPROCS(0)/2)), map[*Index]struct{}{}
	}
	x := newIndex(s, maxConstruction, all.builders)
	x.all, all.open[x], all.filling = all, struct{}{}, append(all.filling, x)
	return x
}

// StartMissing starts the indexes of one value that has none yet, as after a restart.
func (all *Indexes) StartMissing(ks *engine.Keyspace) {
	ks.StartVectorIndexes(func(entries engine.ModuleMap, set byte) engine.VectorIndex { return all.start(Set{entries, set}) })
}

// Filling reports whether Fill has work.
func (all *Indexes) Filling() bool { return len(all.filling) > 0 }

// Fill does one step of filling an index.
func (all *Indexes) Fill() {
	if all.Filling() && all.filling[0].fill() {
		all.filling = slices.Delete(all.filling, 0, 1)
	}
}

// Stats returns the number of indexes, and of the vectors that their graphs still lack.
func (all *Indexes) Stats() (indexes, backlog int) {
	for x := range all.open {
		backlog += x.store.Graph().Backlog()
		if !x.filled.done {
			from, to := x.set.ranks(x.filled.next)
			backlog += to - from
		}
	}
	return len(all.open), backlog
}

// Complete returns an index whose graph has all vectors of a set with options, however long that takes. It is the set's own if that is
// nearly finished. Otherwise it is a temporary one, which is valid until the set changes.
func Complete(m *engine.ModuleValue, set byte, yield func(bytes int)) *Index {
	x, _ := m.VectorIndex(set, nil).(*Index)
	if x == nil || !x.filled.done || x.store.Graph().Backlog() > len(x.slots)/4 {
		x = newIndex(Set{m.Map(reserved.Map), set}, briefConstruction, nil)
	}
	for !x.fill() {
		yield(fillBytes)
	}
	x.store.EndSample()
	for x.store.Graph().Work() {
		yield(linkEffort)
	}
	return x
}

// fill adds some vectors, and reports whether the index has all.
func (x *Index) fill() bool {
	if !x.filled.done {
		x.filled.batch(x.set, fillBytes, x.add)
	}
	return x.filled.done
}

func (x *Index) add(id, vector []byte) {
	if len(vector) != x.options.Bytes() {
		return
	}
	x.scratch = appendComponents(x.scratch[:0], x.options.Space, vector)
	slot, name := x.store.Add(0, x.scratch), string(id)
	for int(slot) >= len(x.ids) {
		x.ids = append(x.ids, "")
	}
	x.ids[slot], x.slots[name] = name, slot
	x.peak = max(x.peak, len(x.slots))
}

// Change gives up the index once most vectors are gone, because its tables do not shrink.
func (x *Index) Change(id, vector []byte) bool {
	if !x.filled.done && bytes.Compare(id, x.filled.next) >= 0 {
		return true
	}
	x.changes++
	if slot, found := x.slots[string(id)]; found {
		x.store.Remove(slot)
		delete(x.slots, x.ids[slot])
		x.ids[slot] = ""
	}
	x.add(id, vector)
	return len(x.slots) >= x.peak/3
}

// Close may be called during a search.
func (x *Index) Close() {
	x.changes++
	x.store.Graph().Abandon()
	delete(x.all.open, x)
	x.all.filling = slices.DeleteFunc(x.all.filling, func(other *Index) bool { return other == x })
}

// Links returns the neighbours of a vector on each level from the ground up, or nil if the graph lacks it.
func (x *Index) Links(id []byte) (levels [][]string) {
	for _, slots := range x.store.Graph().Links(x.slots[string(id)]) {
		ids := make([]string, len(slots))
		for i, slot := range slots {
			ids[i] = x.ids[slot]
		}
		levels = append(levels, ids)
	}
	return levels
}

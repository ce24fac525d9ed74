package ann

// An HNSW graph (Malkov and Yashunin, 2016), and how the store's owner uses it. builder.go changes it on another goroutine.
//
// Searches take no lock. Links are atomic words, so a search may see a list half rewritten, which can only cost recall. A removed
// slot keeps its code until no link points to it and no search is running.

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
)

// A Graph links the vectors of a Store to their neighbours.
type Graph struct {
	store        *Store
	edges        int // M
	construction int // efConstruction
	builders     Builders

	chunks  atomic.Pointer[[]*linkChunk]
	entry   atomic.Uint32 // a node of the highest level; 0: the graph is empty
	resets  atomic.Uint32 // how often the builder has started over
	stopped atomic.Bool

	mu       sync.Mutex
	queue    []Slot // to be linked; the builder removes one only when it is
	removed  []Slot // the builder has not seen these yet
	unlinked []Slot // removed, and without links to them
	working  bool   // a goroutine runs Work

	// The owner's.
	searching int // searches that have begun and not ended; they can nest
	spare     []*walk

	builder builder
}

// A linkChunk has the lists of chunkSlots nodes. A list is its length, followed by the slots.
type linkChunk struct {
	ground []atomic.Uint32
	upper  [chunkSlots][]atomic.Uint32
}

// Builders limits how many goroutines build graphs at once, to its capacity. With nil, the owner must call Work.
type Builders chan struct{}

// Graph returns the store's graph, or nil.
func (s *Store) Graph() *Graph { return s.graph }

// StartGraph gives the store a graph, which is built in the background. edges must be at least 2.
func (s *Store) StartGraph(edges, construction int, builders Builders) {
	g := &Graph{store: s, edges: edges, construction: max(edges, construction), builders: builders}
	g.chunks.Store(new([]*linkChunk))
	g.builder.Graph, g.builder.walk.graph = g, g
	s.graph = g
	for slot, owner := range s.owners {
		if owner != 0 && !s.uncoded[Slot(slot)] {
			g.queue = append(g.queue, Slot(slot))
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.wake()
}

// StopGraph drops the graph, if there is one. No search may be running. It waits for the builder to finish one node.
func (s *Store) StopGraph() {
	if s.graph == nil {
		return
	}
	s.graph.stopped.Store(true)
	s.graph.builder.busy.Lock()
	defer s.graph.builder.busy.Unlock()
	s.graph, s.free = nil, nil
	for slot := 1; slot < len(s.owners); slot++ {
		if s.owners[slot] == 0 {
			s.free = append(s.free, Slot(slot))
		}
	}
}

// Abandon stops the builder of a store that is no longer needed. It does not wait, and running searches may finish.
func (g *Graph) Abandon() { g.stopped.Store(true) }

// Links returns the neighbours of a vector on each level from the ground up, or nil if it is not linked. It waits for the builder to
// finish one node.
func (g *Graph) Links(slot Slot) (levels [][]Slot) {
	b := &g.builder
	b.busy.Lock()
	defer b.busy.Unlock()
	if int(slot) >= len(b.states) || b.states[slot] != linked {
		return nil
	}
	removed := func(other Slot) bool { return g.store.owners[other] == 0 }
	for level := range g.level(slot) + 1 {
		levels = append(levels, slices.DeleteFunc(g.neighbours(nil, slot, level), removed))
	}
	return levels
}

func (g *Graph) enqueue(slot Slot) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.queue = append(g.queue, slot)
	g.wake()
}

func (g *Graph) remove(slot Slot) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.removed = append(g.removed, slot)
	g.wake()
}

// takeUnlinked returns slots that may be used again.
func (g *Graph) takeUnlinked() (slots []Slot) {
	if g.searching == 0 {
		g.mu.Lock()
		defer g.mu.Unlock()
		slots, g.unlinked = g.unlinked, nil
	}
	return slots
}

// Backlog returns the number of vectors that are not linked yet.
func (g *Graph) Backlog() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.queue)
}

// width returns the words of a list.
func (g *Graph) width(level int) int {
	if level == 0 {
		return 1 + 2*g.edges
	}
	return 1 + g.edges
}

// level returns the highest level of a node. It depends only on the slot, so a slot that is used again keeps its lists.
func (g *Graph) level(slot Slot) int {
	var random rand.PCG
	random.Seed(uint64(slot), 0x9e3779b97f4a7c15)
	return int(-math.Log(float64(random.Uint64()>>11+1)/(1<<53)) / math.Log(float64(g.edges)))
}

func (g *Graph) list(slot Slot, level int) []atomic.Uint32 {
	chunk, width := (*g.chunks.Load())[slot/chunkSlots], g.width(level)
	if level == 0 {
		return chunk.ground[int(slot%chunkSlots)*width:][:width]
	}
	return chunk.upper[slot%chunkSlots][(level-1)*width:][:width]
}

func (g *Graph) neighbours(dst []Slot, slot Slot, level int) []Slot {
	list := g.list(slot, level)
	for i := range list[0].Load() {
		dst = append(dst, list[1+i].Load())
	}
	return dst
}

// Search returns about ef of the accepted vectors that are nearest to q, together with all accepted ones that the graph lacks.
// It calls accept for each vector that could be a result, and rest between its steps, which may add to the store.
//
// It returns false if it would compare more than budget vectors, or if the codes are too coarse to rank the neighbourhood.
func (g *Graph) Search(q *Query, ef, budget int, accept func(owner uint32) bool, rest func(compared int)) (slots []Slot, ok bool) {
	return g.SearchFew(q, ef, ef, budget, accept, rest)
}

// SearchFew is Search for a costly filter. It considers the ef nearest vectors, and further ones only until it has enough accepted ones.
func (g *Graph) SearchFew(q *Query, ef, enough, budget int, accept func(owner uint32) bool, rest func(compared int)) (
	slots []Slot, ok bool,
) {
	s, resets := g.store, g.resets.Load()
	g.mu.Lock()
	if budget -= len(g.queue) + len(s.uncoded); budget > 0 {
		slots = slices.Clone(g.queue) // before the walk, so that a vector that is linked meanwhile is not missed
	}
	g.mu.Unlock()
	if budget <= 0 {
		return nil, false
	}
	for slot := range s.uncoded {
		slots = append(slots, slot)
	}
	accepted := func(slot Slot) bool { return s.owners[slot] != 0 && accept(s.owners[slot]) }
	slots = slices.DeleteFunc(slots, func(slot Slot) bool { return !accepted(slot) })

	w := &walk{graph: g}
	if n := len(g.spare) - 1; n >= 0 {
		w, g.spare = g.spare[n], g.spare[:n]
	}
	g.searching++
	defer func() { g.searching, g.spare = g.searching-1, append(g.spare, w) }()
	entry := g.entry.Load()
	if entry == 0 {
		return nil, false
	}
	w.separation = q.separation
	more := func(compared int) bool {
		rest(compared)
		budget -= compared
		return budget > 0
	}
	found := w.descend(entry, 0)
	if enough < ef {
		found = w.exploreFew(found, ef, enough, accepted, more)
	} else {
		found = w.explore(found, 0, ef, accepted, more)
	}
	for _, n := range found {
		slots = append(slots, n.slot)
	}
	if len(found) < min(ef, enough) && budget > 0 { // the walk has run out of nodes, but removals can leave some without a path to them
		for _, slot := range slots {
			w.visit(slot)
		}
		for slot := range Slot(len(s.owners)) {
			if slot%1024 == 0 {
				rest(0)
			}
			if w.visit(slot) && accepted(slot) {
				slots = append(slots, slot)
			}
		}
	}
	return slots, budget > 0 && g.resets.Load() == resets && len(found) > 0 && q.resolves(found[len(found)-1].slot)
}

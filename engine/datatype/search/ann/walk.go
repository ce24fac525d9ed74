package ann

// The walks through a graph, for searches and for the builder.

import (
	"math"
	"slices"

	"github.com/evald/evald/internal/kernel"
)

// descentWidth is how many candidates a walk keeps on the upper levels. With one, it cannot leave a wrong cluster.
const descentWidth = 16

type neighbour struct {
	separation float32
	slot       Slot
}

// A walk holds the memory of one search.
type walk struct {
	graph      *Graph
	separation func(code) float32 // from the target
	visited    []uint64
	marked     []Slot // the bits of visited that are set
	frontier   heap   // nearest first
	best       heap   // farthest first: the separations are negated
	nearest    heap   // like best, but with the nodes that are not accepted too
	links      []Slot
	found      []neighbour
}

// visit marks a node, and reports whether it was new.
func (w *walk) visit(slot Slot) bool {
	word, bit := int(slot/64), uint64(1)<<(slot%64)
	if word >= len(w.visited) {
		w.visited = append(w.visited, make([]uint64, word+1-len(w.visited))...)
	}
	if w.visited[word]&bit != 0 {
		return false
	}
	w.visited[word] |= bit
	w.marked = append(w.marked, slot)
	return true
}

// descend returns the nearest nodes that it finds from the entry on the levels above the given one.
func (w *walk) descend(entry Slot, to int) []neighbour {
	g := w.graph
	w.found = append(w.found[:0], neighbour{w.separation(g.store.code(entry)), entry})
	for level := g.level(entry); level > to; level-- {
		w.explore(w.found, level, descentWidth, func(Slot) bool { return true }, func(int) bool { return true })
	}
	return w.found
}

func (w *walk) reset() {
	for _, slot := range w.marked {
		w.visited[slot/64] = 0
	}
	w.marked, w.frontier, w.best, w.nearest = w.marked[:0], w.frontier[:0], w.best[:0], w.nearest[:0]
}

// expand visits the neighbours of a node, and returns the new ones.
func (w *walk) expand(from Slot, level int) []Slot {
	w.links = w.graph.neighbours(w.links[:0], from, level)
	links := w.links[:0]
	for _, slot := range w.links {
		if w.visit(slot) {
			links = append(links, slot)
			kernel.Prefetch(w.graph.store.code(slot))
		}
	}
	return links
}

// explore returns the ef nearest accepted nodes that it reaches on one level, nearest first. They are valid until the next call.
func (w *walk) explore(from []neighbour, level, ef int, accepted func(Slot) bool, more func(compared int) bool) []neighbour {
	w.reset()
	consider := func(n neighbour) {
		if w.frontier.push(n); accepted(n.slot) {
			w.best.keep(n, ef)
		}
	}
	for _, n := range from {
		w.visit(n.slot)
		consider(n)
	}
	for len(w.frontier) > 0 && w.frontier[0].separation <= w.best.radius(ef) {
		links := w.expand(w.frontier.pop().slot, level)
		for _, slot := range links {
			if d := w.separation(w.graph.store.code(slot)); len(w.best) < ef || d < -w.best[0].separation {
				consider(neighbour{d, slot})
			}
		}
		if !more(len(links)) {
			break
		}
	}
	return w.results()
}

// exploreFew is explore on the ground level for SearchFew. It asks only about the nodes that it expands, which come about nearest first.
func (w *walk) exploreFew(from []neighbour, ef, enough int, accepted func(Slot) bool, more func(compared int) bool) []neighbour {
	w.reset()
	for _, n := range from {
		w.visit(n.slot)
		w.frontier.push(n)
	}
	radius := func() float32 { return max(w.best.radius(enough), w.nearest.radius(ef)) }
	for len(w.frontier) > 0 && w.frontier[0].separation <= radius() {
		n := w.frontier.pop()
		if w.nearest.keep(n, ef); n.separation < w.best.radius(enough) && accepted(n.slot) {
			w.best.keep(n, enough)
		}
		links, limit := w.expand(n.slot, 0), radius()
		for _, slot := range links {
			if d := w.separation(w.graph.store.code(slot)); d < limit {
				w.frontier.push(neighbour{d, slot})
			}
		}
		if !more(len(links)) {
			break
		}
	}
	return w.results()
}

// results empties best, and returns its nodes, nearest first.
func (w *walk) results() []neighbour {
	w.found = slices.Grow(w.found[:0], len(w.best))[:len(w.best)]
	for i := len(w.found) - 1; i >= 0; i-- {
		n := w.best.pop()
		w.found[i] = neighbour{-n.separation, n.slot}
	}
	return w.found
}

// keep adds a node to a heap of at most so many nearest ones, whose separations are negated.
func (h *heap) keep(n neighbour, most int) {
	if h.push(neighbour{-n.separation, n.slot}); len(*h) > most {
		h.pop()
	}
}

// radius returns the separation beyond which keep drops a node.
func (h *heap) radius(most int) float32 {
	if len(*h) < most {
		return float32(math.Inf(1))
	}
	return -(*h)[0].separation
}

// A heap has its smallest separation first. container/heap would allocate for each element.
type heap []neighbour

func (h *heap) push(n neighbour) {
	*h = append(*h, n)
	a, i := *h, len(*h)-1
	for ; i > 0 && n.separation < a[(i-1)/2].separation; i = (i - 1) / 2 {
		a[i] = a[(i-1)/2]
	}
	a[i] = n
}

func (h *heap) pop() neighbour {
	a, size := *h, len(*h)-1
	first, last, i := a[0], a[size], 0
	for child := 1; child < size; child = 2*i + 1 {
		if child+1 < size && a[child+1].separation < a[child].separation {
			child++
		}
		if !(a[child].separation < last.separation) {
			break
		}
		a[i], i = a[child], child
	}
	a[i], *h = last, a[:size]
	return first
}

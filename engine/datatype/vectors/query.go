package vectors

// A search for the nearest vectors.

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine/datatype/search/ann"
	"github.com/evald/evald/engine/reserved"
)

// scanBytes is how much a scan reads between two yields.
const scanBytes = 32 << 10

// filterMargin is the least number of spare results that a filtered search looks for, because the graph ranks by rounded vectors.
const filterMargin = 3

// A Query asks for the K nearest vectors. Its callbacks may panic, run other queries and move the value. Accept may also change it.
type Query struct {
	Space     reserved.Space
	Vector    []byte
	K, Effort int

	Open   func() Set           // returns the set as it is now
	Yield  func(bytes int)      // reports work
	Accept func(id string) bool // nil accepts all

	probe probe
	best  []Result // a heap of up to K, the farthest first
}

// A Result is a vector that was found.
type Result struct {
	ID       string
	Distance float64
}

func compareResults(a, b Result) int {
	if a.Distance == b.Distance {
		return strings.Compare(a.ID, b.ID)
	}
	return cmp.Compare(a.Distance, b.Distance)
}

// Run returns the results by distance, and then by id. Without an index they are exact.
func (q *Query) Run(x *Index) []Result {
	if q.K == 0 {
		return nil
	}
	q.probe, q.best = newProbe(q.Space, q.Vector), make([]Result, 0, q.K)
	if x == nil || !q.search(x) {
		q.scan()
	}
	for n := len(q.best) - 1; n > 0; n-- { // heapsort, which can yield
		q.best[0], q.best[n] = q.best[n], q.best[0]
		siftDown(q.best[:n])
		q.Yield(vectorOverhead)
	}
	return q.best
}

// limit returns the distance beyond which no vector can be a result.
func (q *Query) limit() float64 {
	if len(q.best) < q.K {
		return math.Inf(1)
	}
	return q.best[0].Distance
}

func (q *Query) improves(r Result) bool { return len(q.best) < q.K || compareResults(r, q.best[0]) < 0 }

// keep adds a result that improves the best ones.
func (q *Query) keep(r Result) {
	if len(q.best) == q.K {
		q.best[0] = r
		siftDown(q.best)
		return
	}
	q.best = append(q.best, r)
	for h, i := q.best, len(q.best)-1; i > 0 && compareResults(h[i], h[(i-1)/2]) > 0; i = (i - 1) / 2 {
		h[i], h[(i-1)/2] = h[(i-1)/2], h[i]
	}
}

func siftDown(h []Result) {
	for i, child := 0, 1; child < len(h); i, child = child, 2*child+1 {
		if child+1 < len(h) && compareResults(h[child+1], h[child]) > 0 {
			child++
		}
		if compareResults(h[child], h[i]) <= 0 {
			return
		}
		h[i], h[child] = h[child], h[i]
	}
}

// measure considers the vector that an accepted id has now, if any.
func (q *Query) measure(id string) {
	vector, _ := q.Open().Get([]byte(id))
	if r := (Result{id, q.probe.distance(vector)}); !math.IsNaN(r.Distance) && q.improves(r) {
		q.keep(r)
	}
	q.Yield(len(vector) + 8*vectorOverhead)
}

// scan compares every vector. It asks Accept only about those that are nearer than the best so far.
func (q *Query) scan() {
	var pending []Result
	for at := (cursor{}); !at.done; pending = pending[:0] {
		q.Yield(at.batch(q.Open(), scanBytes, func(id, vector []byte) {
			switch d := q.probe.distance(vector); {
			case !(d < q.limit()): // ids ascend, so a tie loses
			case q.Accept == nil:
				q.keep(Result{string(id), d})
			default:
				pending = append(pending, Result{string(id), d})
			}
		}))
		slices.SortFunc(pending, compareResults)
		for _, r := range pending {
			if q.improves(r) && q.Accept(r.ID) {
				q.keep(r)
			}
		}
	}
	if q.Accept != nil { // it may have removed or replaced a result
		pending, q.best = append(pending, q.best...), q.best[:0]
		for _, r := range pending {
			q.measure(r.ID)
		}
	}
}

// search uses the graph. It returns false, without results, if a scan is required or faster.
func (q *Query) search(x *Index) bool {
	effort, size, changes := max(q.Effort, q.K), len(x.slots), x.changes
	if effort*x.options.Edges() > size/2 { // a walk compares about M vectors for each candidate, each at twice the cost of a scan
		return false
	}
	x.scratch = appendComponents(x.scratch[:0], q.Space, q.Vector)
	codes := x.store.Query(x.scratch)
	if codes == nil {
		return false
	}
	accept := func(slot ann.Slot) bool { return q.Accept == nil || q.Accept(x.ids[slot]) }
	yield := func(compared int) { q.Yield(compared * (q.Space.Dimensions + vectorOverhead)) }
	if x.store.Graph().Backlog() > size/4 {
		return false
	}
	enough := effort
	if q.Accept != nil {
		enough = min(effort, q.K+q.K/4+filterMargin)
	}
	slots, ok := x.store.Graph().SearchFew(codes, effort, enough, size, accept, yield)
	if !ok || x.changes != changes {
		return false
	}
	// The graph's own finds come last, nearest first. Taking them first lets the bounds exclude most of the others.
	split := max(len(slots)-enough, 0)
	measured := make(map[ann.Slot]bool, 2*q.K) // a vector that was linked during the search comes twice
	for i := range slots {
		slot := slots[(split+i)%len(slots)]
		if lo, _ := codes.Bounds(slot); lo <= q.limit() && !measured[slot] {
			measured[slot] = true
			q.measure(x.ids[slot])
		}
		yield(1)
	}
	return true
}

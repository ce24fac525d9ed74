package search

// KNN and range queries. The index has only codes of the vectors (package ann). They rule out most documents, and the distances of the
// others are computed from their keys. So results are exact, unless a graph has chosen the documents.

import (
	"cmp"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/evald/evald/engine/datatype/search/ann"
)

const (
	scanBatch   = 1 << 15 // vectors
	minOffload  = 1 << 20 // bytes of codes that are worth another goroutine
	maxMemoized = 1 << 16 // distances
)

// distance returns the distance to the document's nearest vector, if it has one.
func (q *query) distance(p *probe, d *document) (least float64, ok bool) {
	var vectors []string
	for i, id := range d.cell(p.field) {
		x, known := p.known[id]
		if !known {
			if vectors == nil {
				vectors, _ = q.read(d).values(nil, p.field, nil)
			}
			if x = p.distance(vectors[i]); len(p.known) < maxMemoized {
				p.known[id] = x
			}
			q.tick(4 * len(p.vector))
		}
		if !ok || compareNumbers(x, least) < 0 {
			least, ok = x, true
		}
	}
	return least, ok
}

// codes returns the probe for comparing with the index's codes, or nil if they are of no use.
func (q *query) codes(p *probe) *ann.Query {
	if store := q.ix.terms[p.field.number].vectors; store != nil {
		return store.Query(p.vector)
	}
	return nil
}

// inRadius returns the documents of set that have a vector within the radius.
func (q *query) inRadius(p *probe, radius float64, set *roaring.Bitmap) *roaring.Bitmap {
	codes := q.codes(p)
	return q.filter(set, func(d *document) bool {
		doubtful := codes == nil
		for _, id := range d.cell(p.field) {
			if codes != nil {
				q.tick(len(p.vector) / 4)
				lo, hi := codes.Bounds(q.ix.vocabulary.at(id).field)
				if hi <= radius && !math.IsInf(hi, 1) {
					return true
				}
				doubtful = doubtful || lo <= radius
			}
		}
		if !doubtful {
			return false
		}
		distance, ok := q.distance(p, d)
		return ok && distance <= radius
	})
}

// nearest returns the hits of the KNN clause among the documents of set, nearest first.
func (q *query) nearest(set *roaring.Bitmap) []hit {
	p, top := q.knn, q.bestHits(q.k, false)
	add := func(d *document) {
		if distance, ok := q.distance(p, d); ok {
			top.add(hit{document: d, number: distance})
		}
	}
	codes := q.codes(p)
	if codes == nil || q.k == 0 || uint64(q.k) >= set.GetCardinality() {
		for d := range q.documents(set) {
			add(d)
		}
		return top.sorted()
	}
	for i, c := range q.scan(codes, q.byGraph(codes, set)) {
		if i%q.k == 0 {
			top.sorted()
		}
		if last, full := top.last(); full && c.lo > last.number {
			break
		}
		add(q.ix.docs.at(c.id))
		q.tick(0)
	}
	return top.sorted()
}

// byGraph returns the documents of set that the field's graph considers nearest. It returns set itself if a scan is required or faster.
func (q *query) byGraph(codes *ann.Query, set *roaring.Bitmap) *roaring.Bitmap {
	p, size := q.knn, int(set.GetCardinality())
	store, space := q.ix.terms[p.field.number].vectors, &p.field.vector
	ef, budget := max(q.k, cmp.Or(p.runtime, space.runtime, defaultRuntime)), size/2
	// A walk compares about M vectors for each of its candidates, and passes those that the filter rejects as well.
	// A step of it costs about two of a scan.
	expected := float64(ef) * float64(space.graphEdges()) * float64(store.Len()) / float64(size)
	if p.policy == "BATCHES" {
		expected, budget = 0, math.MaxInt
	}
	graph := store.Graph()
	if graph == nil || q.cat.exact() || p.policy == "ADHOC_BF" || expected > float64(budget) {
		return set
	}
	q.afford(valueSize * min(ef, size))
	accept := func(owner uint32) bool { return q.ix.current(set) || q.ix.vocabulary.at(owner).in(set) }
	slots, ok := graph.Search(codes, ef, budget, accept, func(compared int) { q.tick(compared * len(p.vector) / 2) })
	if !ok {
		return set
	}
	var ids []uint32
	for _, slot := range slots {
		q.tick(0)
		ids = q.ix.vocabulary.at(store.Owner(slot)).appendIn(ids, set)
	}
	found := roaring.BitmapOf(ids...)
	if found.GetCardinality() < uint64(q.k) {
		return set
	}
	q.ix.graphQueries++
	return found
}

// A candidate is a document that may be among the nearest.
type candidate struct {
	id uint32
	lo float64 // its distance is at least this
}

// A vectorScan compares codes. While compare runs, it belongs to that goroutine.
type vectorScan struct {
	codes      *ann.Query
	k          int
	ids, slots []uint32  // a batch of vectors; those of one document follow each other
	uppers     []float64 // upper bounds of the nearest documents so far
	limit      float64   // k documents are not farther
	candidates []candidate
}

// scan returns the documents of set that may be among the k nearest, by their lower bounds.
func (q *query) scan(codes *ann.Query, set *roaring.Bitmap) []candidate {
	size := min(int(set.GetCardinality()), scanBatch)
	s := &vectorScan{codes: codes, k: q.k, limit: math.Inf(1), ids: make([]uint32, 0, size), slots: make([]uint32, 0, size)}
	compare := func() {
		if bytes := len(s.slots) * len(q.knn.vector); bytes >= minOffload {
			q.offload(s.compare)
		} else {
			s.compare()
			q.tick(bytes)
		}
		q.afford(16 * len(s.candidates))
	}
	for d := range q.documents(set) {
		for _, id := range d.cell(q.knn.field) {
			s.ids, s.slots = append(s.ids, d.id), append(s.slots, q.ix.vocabulary.at(id).field)
		}
		if len(s.slots) >= scanBatch || len(s.slots)*len(q.knn.vector) >= minOffload && !q.canOffload() {
			compare()
		}
	}
	compare()
	slices.SortFunc(s.candidates, func(a, b candidate) int {
		q.tick(0)
		return cmp.Compare(a.lo, b.lo)
	})
	return s.candidates
}

// compare consumes the batch.
func (s *vectorScan) compare() {
	lo, hi := math.Inf(1), math.Inf(1)
	for i, slot := range s.slots {
		if i+4 < len(s.slots) {
			s.codes.Prefetch(s.slots[i+4])
		}
		low, high := s.codes.Bounds(slot)
		lo, hi = min(lo, low), min(hi, high)
		if i+1 < len(s.ids) && s.ids[i+1] == s.ids[i] {
			continue
		}
		if lo <= s.limit {
			s.candidates = append(s.candidates, candidate{s.ids[i], lo})
		}
		if hi < s.limit {
			if s.uppers = append(s.uppers, hi); len(s.uppers) >= 2*s.k {
				s.tighten()
			}
		}
		lo, hi = math.Inf(1), math.Inf(1)
	}
	s.tighten()
	s.candidates = slices.DeleteFunc(s.candidates, func(c candidate) bool { return c.lo > s.limit })
	s.ids, s.slots = s.ids[:0], s.slots[:0]
}

func (s *vectorScan) tighten() {
	if len(s.uppers) >= s.k {
		slices.Sort(s.uppers)
		s.uppers, s.limit = s.uppers[:s.k], s.uppers[s.k-1]
	}
}

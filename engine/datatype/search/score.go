package search

// Scores of text queries. They are computed for sets of documents, one bitmap at a time, without reading the documents.
//
// To find the best ones, the small bitmaps go first: rare words, repeated words and short documents. What remains is in none of those,
// which bounds its scores, and it is skipped once it cannot reach the page (Fagin's threshold algorithm).

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
)

// The usual parameters of Okapi BM25.
const (
	bm25K1 = 1.2
	bm25B  = 0.75
)

// A feature is a set of matches that each have a word at least so many more times.
type feature struct {
	documents *roaring.Bitmap
	size      int
	count     uint32
	done      bool // all its documents have been ranked
}

// A wordGroup has the occurrences of a leaf's terms that weigh alike. Counting them as integers makes the sum independent of their
// order, which differs between nodes.
type wordGroup struct {
	exact    bool // the terms are the query's word itself, not others with its stem
	weight   float64
	features []*feature
	loose    []uint32 // a document for each occurrence that is in no feature
}

type scoredLeaf struct {
	groups []*wordGroup // exact ones first
	idf    float64
}

// A scorer scores the matches of one query.
type scorer struct {
	*query
	leaves   map[*node]*scoredLeaf
	features []*feature
	loose    *roaring.Bitmap // the matches with loose occurrences

	// The documents being scored. part is nil while a bound is computed, for a single imaginary document.
	part   *roaring.Bitmap
	ids    []uint32
	norms  []float64 // of BM25, from their lengths
	counts []uint32
	spare  [][]float64
}

func (q *query) newScorer(set *roaring.Bitmap) *scorer {
	s := &scorer{query: q, leaves: map[*node]*scoredLeaf{}, loose: roaring.New()}
	s.collect(q.root, set)
	return s
}

func (s *scorer) collect(n *node, set *roaring.Bitmap) {
	if n.op != opText {
		for _, child := range n.children {
			if n.op != opNot {
				s.collect(child, set)
			}
		}
		return
	}
	leaf := &scoredLeaf{}
	for t := range s.matching(n) {
		g := leaf.group(n.words == nil || slices.Contains(n.words, t.text), s.ix.fields[t.field].weight)
		for _, id := range t.few { // no yield point may come between few and many
			if set.Contains(id) {
				g.loose = append(g.loose, id)
			}
		}
		if t.many == nil {
			continue
		}
		size := s.addFeature(g, roaring.And(&t.many.documents, set), 1)
		for i := 0; size > 0 && i < len(t.many.repeats); i++ {
			size += s.addFeature(g, roaring.And(t.many.repeats[i], set), 1<<i)
		}
		s.hold(size)
		s.tick(heavyStep)
	}
	if len(leaf.groups) == 0 {
		return
	}
	slices.SortFunc(leaf.groups, func(a, b *wordGroup) int {
		return cmp.Or(cmp.Compare(truth(b.exact), truth(a.exact)), cmp.Compare(a.weight, b.weight))
	})
	for _, g := range leaf.groups {
		s.hold(4 * len(g.loose))
		slices.Sort(g.loose)
		s.loose.AddMany(g.loose)
	}
	df, total := float64(max(1, s.documentFrequency(n))), float64(s.state.count)
	leaf.idf = math.Log(1 + (total-df+0.5)/(df+0.5))
	if strings.HasPrefix(s.scorer, "TFIDF") {
		leaf.idf = math.Log2(1 + total/df)
	}
	s.leaves[n] = leaf
}

func (l *scoredLeaf) group(exact bool, weight float64) *wordGroup {
	for _, g := range l.groups {
		if g.exact == exact && g.weight == weight {
			return g
		}
	}
	l.groups = append(l.groups, &wordGroup{exact: exact, weight: weight})
	return l.groups[len(l.groups)-1]
}

// addFeature returns the bytes that it holds.
func (s *scorer) addFeature(g *wordGroup, documents *roaring.Bitmap, count uint32) int {
	if documents.IsEmpty() {
		return 0
	}
	f := &feature{documents: documents, size: int(documents.GetCardinality()), count: count}
	g.features, s.features = append(g.features, f), append(s.features, f)
	return int(documents.GetSizeInBytes())
}

// documentFrequency counts the documents that have any term of a leaf.
func (q *query) documentFrequency(n *node) int {
	if terms := q.expand(n); len(terms) == 1 && q.ix.current(q.state.all) {
		for id := range terms {
			t := q.ix.vocabulary.at(id)
			return t.count() - len(t.few) + len(slices.Compact(slices.Clone(t.few)))
		}
	}
	return int(q.postings(n, q.state.all).GetCardinality())
}

// scores returns the ids of some matches in ascending order, and their scores, which TFIDF has yet to normalize. Both are valid until
// the next call.
func (s *scorer) scores(part *roaring.Bitmap) ([]uint32, []float64) {
	s.afford(64 * int(part.GetCardinality()))
	s.part, s.ids, s.norms = part, part.ToArray(), s.norms[:0]
	for _, id := range s.ids {
		s.norms = append(s.norms, s.norm(*s.ix.lengths.At(int(id))))
	}
	out := s.evaluate(s.root)
	s.spare = append(s.spare, out)
	return s.ids, out
}

func (s *scorer) norm(words uint32) float64 {
	return bm25K1 * (1 - bm25B + bm25B*float64(words)*float64(s.state.count)/float64(max(1, s.state.words)))
}

// bound returns the most that a document of at least so many words can score if it is in no finished feature, and not loose.
func (s *scorer) bound(words uint32) float64 {
	s.part, s.norms = nil, append(s.norms[:0], s.norm(words))
	out := s.evaluate(s.root)
	s.spare = append(s.spare, out)
	return out[0] * s.ix.score * (1 + 1e-9)
}

func (s *scorer) zeros() (out []float64) {
	if n := len(s.spare) - 1; n >= 0 {
		out, s.spare = s.spare[n], s.spare[:n]
	}
	return append(out[:0], make([]float64, len(s.norms))...)
}

func (s *scorer) evaluate(n *node) []float64 {
	out := s.zeros()
	s.tick(4 * len(out))
	switch {
	case n.op == opText && s.leaves[n] != nil:
		s.evaluateLeaf(out, s.leaves[n])
	case n.op == opText, n.op == opNot, n.op == opAnd && n.hits == nil:
		return out
	}
	for _, child := range n.children {
		scores, highest := s.evaluate(child), n.op == opOr && s.scorer == "DISMAX"
		for i, x := range scores {
			if highest {
				out[i] = max(out[i], x)
			} else {
				out[i] += x
			}
		}
		s.spare = append(s.spare, scores)
	}
	if n.op == opAnd && s.part != nil {
		s.locate(roaring.AndNot(s.part, n.hits), func(positions []uint32) {
			for _, i := range positions {
				out[i] = 0
			}
		})
	}
	for i := 0; i < len(out) && n.weight != 1; i++ {
		out[i] *= n.weight
	}
	return out
}

// evaluateLeaf counts all expansions of a word as one term. Half of the score is for the word itself, so that it outranks other words
// with its stem.
func (s *scorer) evaluateLeaf(out []float64, leaf *scoredLeaf) {
	tf, share := s.zeros(), 1.0
	if !leaf.groups[len(leaf.groups)-1].exact {
		share = 0.5
	}
	for i, g := range leaf.groups {
		for j, count := range s.count(g) {
			tf[j] += g.weight * float64(count)
		}
		s.tick(4 * len(tf))
		switch {
		case i+1 < len(leaf.groups) && leaf.groups[i+1].exact == g.exact:
		case strings.HasPrefix(s.scorer, "BM25"):
			for j, x := range tf {
				out[j] += share * (leaf.idf * x * (bm25K1 + 1) / (x + s.norms[j]))
			}
		default:
			factor := leaf.idf
			if s.scorer == "DISMAX" {
				factor = 1
			}
			for j, x := range tf {
				out[j] += share * (x * factor)
			}
		}
	}
	s.spare = append(s.spare, tf)
}

// count returns the occurrences of a group in each document.
func (s *scorer) count(g *wordGroup) []uint32 {
	counts := append(s.counts[:0], make([]uint32, len(s.norms))...)
	s.counts = counts
	for _, f := range g.features {
		switch {
		case f.done:
		case s.part == nil:
			counts[0] += f.count
		default:
			s.locate(roaring.And(f.documents, s.part), func(positions []uint32) {
				for _, i := range positions {
					counts[i] += f.count
				}
			})
		}
	}
	if s.part == nil {
		return counts
	}
	next, _ := slices.BinarySearch(g.loose, s.ids[0])
	for i := 0; i < len(s.ids) && next < len(g.loose); i++ {
		for ; next < len(g.loose) && g.loose[next] <= s.ids[i]; next++ {
			if g.loose[next] == s.ids[i] {
				counts[i]++
			}
		}
	}
	return counts
}

// locate passes the positions in s.ids of a subset, in batches.
func (s *scorer) locate(subset *roaring.Bitmap, use func(positions []uint32)) {
	var batch [512]uint32
	ids, at := s.ids, 0
	for it := subset.ManyIterator(); ; {
		n := it.NextMany(batch[:])
		if n == 0 {
			return
		}
		for i, id := range batch[:n] {
			for at+16 < len(ids) && ids[at+16] <= id {
				at += 16
			}
			for ids[at] < id {
				at++
			}
			batch[i] = uint32(at)
		}
		use(batch[:n])
		s.tick(8 * n)
	}
}

// finish turns a result of scores into the document's score, which is not higher than sum times the index's SCORE.
func (s *scorer) finish(d *document, sum float64) float64 {
	switch s.scorer {
	case "DISMAX":
		return sum
	case "TFIDF":
		sum /= float64(s.maxFrequency(d))
	case "TFIDF.DOCNORM":
		sum /= float64(max(1, *s.ix.lengths.At(int(d.id))))
	}
	return sum * s.ix.score
}

func (q *query) maxFrequency(d *document) int {
	most, counts := 1, map[string]int{}
	for _, f := range q.ix.fields {
		for _, id := range d.cell(f) {
			if id != 0 && f.kind == textField {
				q.tick(0)
				counts[q.ix.text(id)]++
				most = max(most, counts[q.ix.text(id)])
			}
		}
	}
	return most
}

// maxPart is how many documents are scored at once, which bounds the time between two yield points.
const maxPart = 1 << 13

// each passes the documents of a set of matches with their sums.
func (s *scorer) each(set *roaring.Bitmap, use func(id uint32, sum float64)) {
	for rest := set; !rest.IsEmpty(); {
		part := rest
		if end, err := rest.Select(maxPart); err != nil {
			rest = roaring.New()
		} else {
			part = roaring.New()
			part.AddRange(0, uint64(end))
			part, rest = roaring.And(part, rest), roaring.AndNot(rest, part)
		}
		ids, sums := s.scores(part)
		for i, id := range ids {
			if use(id, sums[i]); i%1024 == 0 {
				s.tick(4096)
			}
		}
	}
}

// scoresOf returns the function that gives the score of a document of set, which has only matches.
func (q *query) scoresOf(set *roaring.Bitmap) func(*document) float64 {
	if !q.scored {
		return func(*document) float64 { return q.ix.score }
	}
	size := int(set.GetCardinality())
	q.hold(12 * size)
	s, ids, sums := q.newScorer(set), make([]uint32, 0, size), make([]float64, 0, size)
	s.each(set, func(id uint32, sum float64) { ids, sums = append(ids, id), append(sums, sum) })
	return func(d *document) float64 {
		i, _ := slices.BinarySearch(ids, d.id)
		return s.finish(d, sums[i])
	}
}

// score returns the score of a result of run. The first call scores them all.
func (q *query) score(d *document) float64 {
	if q.scores == nil {
		q.scores = q.scoresOf(q.results)
	}
	return q.scores(d)
}

// lengthClass groups documents by their words, with four classes for each power of two.
func lengthClass(words uint32) int {
	shift := max(0, bits.Len32(words)-3)
	return 4*shift + int(words>>shift)
}

func shortestOfClass(class int) uint32 {
	shift := max(0, class/4-1)
	return uint32(class-4*shift) << shift
}

// firstRound is the size of the first batch of features. Each round takes four times as many documents.
const firstRound = 256

// rank adds the matches that may have the best scores to top, as hits whose number is the negated score.
func (s *scorer) rank(set *roaring.Bitmap, top *best[hit]) {
	scale := s.ix.score
	if s.scorer == "DISMAX" {
		scale = 1
	}
	add := func(id uint32, sum float64) {
		if last, full := top.last(); !full || sum*scale >= -last.number {
			d := s.ix.docs.at(id)
			top.add(hit{document: d, number: -s.finish(d, sum)})
			s.tick(0)
		}
	}
	slices.SortFunc(s.features, func(a, b *feature) int { return cmp.Compare(a.size, b.size) })
	features, class, part := s.features, 0, s.loose
	for size := firstRound; ; size *= 4 {
		if left := int(set.GetCardinality()); left <= 2*size || scale != s.ix.score {
			s.each(set, add)
			return
		}
		taken := features
		for len(features) > 0 && features[0].size <= size {
			s.tick(heavyStep)
			part.Or(features[0].documents)
			features = features[1:]
		}
		for short := 0; class < len(s.ix.byLength) && strings.HasPrefix(s.scorer, "BM25"); class++ {
			s.tick(heavyStep)
			documents := roaring.And(s.ix.byLength[class], set)
			if short += int(documents.GetCardinality()); short > size {
				break
			}
			part.Or(documents)
		}
		part.And(set)
		s.each(part, add)
		for _, f := range taken[:len(taken)-len(features)] {
			f.done = true
		}
		for _, leaf := range s.leaves {
			for _, g := range leaf.groups {
				g.loose = nil
			}
		}
		top.sorted()
		if last, full := top.last(); full && s.bound(shortestOfClass(class)) < -last.number {
			return
		}
		set, part = roaring.AndNot(set, part), roaring.New()
	}
}

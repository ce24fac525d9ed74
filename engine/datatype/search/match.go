package search

// Finding the documents of a query. An intersection starts with its most selective clause, and the other clauses only
// narrow that result. So the cost follows that clause, and not the size of the index.

import (
	"cmp"
	"iter"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

func (r *termRange) past(s string) bool { return r.to != "" && s >= r.to }

// candidates iterates over the terms that a leaf must look at, and tells whether each matches.
func (q *query) candidates(n *node) iter.Seq2[*term, bool] {
	return func(yield func(*term, bool) bool) {
		more := true
		visit := func(t *term, accept func(string) bool) bool {
			if t != nil && more {
				q.tick(len(t.text))
				more = yield(t, accept == nil || accept(t.text))
			}
			return more
		}
		for _, f := range n.fields {
			dict := q.ix.terms[f.number]
			for _, word := range n.words {
				q.tick(len(word))
				visit(dict.get(word), nil)
				if n.stemmed && !f.noStem {
					stem := q.stem.of(word)
					visit(dict.get(stem), nil)
					for _, t := range dict.stems[stem] {
						visit(t, nil)
					}
				}
			}
			for _, word := range n.synonyms {
				q.tick(len(word))
				visit(dict.get(word), nil)
			}
			for _, r := range n.ranges {
				dict.ascend(r.from, func(t *term) bool { return !r.past(t.text) && visit(t, r.accept) })
			}
		}
	}
}

// matching iterates over the terms of a leaf. Those of text are kept, for positions and scores.
func (q *query) matching(n *node) iter.Seq[*term] {
	return func(yield func(*term) bool) {
		if n.op == opText {
			for id := range q.expand(n) {
				q.tick(0)
				if !yield(q.ix.vocabulary.at(id)) {
					return
				}
			}
			return
		}
		for t, ok := range q.candidates(n) {
			if ok && !yield(t) {
				return
			}
		}
	}
}

func (q *query) expand(n *node) map[uint32]bool {
	if n.terms == nil {
		n.terms = map[uint32]bool{}
		for t, ok := range q.candidates(n) {
			if ok && (q.ix.current(q.state.all) || t.in(q.state.all)) {
				q.hold(valueSize)
				n.terms[t.id] = true
			}
		}
	}
	return n.terms
}

// cost estimates the documents that evaluating n on its own visits. It stops counting at limit.
func (q *query) cost(n *node, limit int) (sum int) {
	switch n.op {
	case opAnd:
		for _, child := range n.children {
			limit = q.cost(child, limit)
		}
		return limit
	case opOr:
		for _, child := range n.children {
			sum += q.cost(child, limit-sum)
		}
		return sum
	case opText, opTerms:
		for t := range q.candidates(n) {
			sum += t.count()
			if sum >= limit {
				return limit
			}
		}
		return sum
	}
	return limit
}

// match returns the documents of within that match n. Neither set may be modified.
func (q *query) match(n *node, within *roaring.Bitmap) *roaring.Bitmap {
	if q.profile != nil {
		return q.profile.match(q, n, within)
	}
	return q.matchClause(n, within)
}

func (q *query) matchClause(n *node, within *roaring.Bitmap) *roaring.Bitmap {
	size := int(within.GetCardinality())
	q.tick(size / 64)
	switch n.op {
	case opAll:
		return within
	case opOptional:
		q.match(n.children[0], within) // for its score
		return within
	case opNot:
		return roaring.AndNot(within, q.match(n.children[0], within))
	case opOr:
		union := roaring.New()
		for _, child := range n.children {
			union.Or(q.match(child, within))
		}
		return union
	case opAnd:
		return q.intersect(n, within, size)
	case opMissing:
		return q.filter(within, func(d *document) bool { return !d.has(n.fields[0]) })
	case opNear:
		return q.inRadius(n.probe, n.radius, within)
	}
	if n.op == opTerms && n.words == nil && within != q.state.all && q.cost(n, size+1) > size {
		return q.filter(within, func(d *document) bool { return q.inRanges(n, d) })
	}
	if n.op == opText && size <= maxFew { // cheaper than building bitmaps
		q.expand(n)
		return q.filter(within, func(d *document) bool {
			return slices.ContainsFunc(n.fields, func(f *field) bool {
				q.tick(8 * len(d.cell(f)))
				return slices.ContainsFunc(d.cell(f), n.hasTerm)
			})
		})
	}
	return q.postings(n, within)
}

func (q *query) inRanges(n *node, d *document) bool {
	for _, id := range d.cell(n.fields[0]) {
		text := q.ix.text(id)
		for _, r := range n.ranges {
			q.tick(len(text))
			if text >= r.from && !r.past(text) && (r.accept == nil || r.accept(text)) {
				return true
			}
		}
	}
	return false
}

func (q *query) postings(n *node, within *roaring.Bitmap) *roaring.Bitmap {
	union := roaring.New()
	for t := range q.matching(n) {
		for _, id := range t.few {
			if q.ix.current(within) || within.Contains(id) {
				union.Add(id)
			}
		}
		if t.many != nil {
			union.Or(roaring.And(&t.many.documents, within))
			q.tick(heavyStep)
		}
	}
	return union
}

func (q *query) intersect(n *node, within *roaring.Bitmap, size int) *roaring.Bitmap {
	costs := make(map[*node]int, len(n.children))
	for limit, found := 32, false; !found; limit *= 4 {
		for _, child := range n.children {
			costs[child] = q.cost(child, limit)
			found = found || costs[child] < limit || limit > size
		}
	}
	byCost := func(a, b *node) int { return cmp.Compare(costs[a], costs[b]) }
	for _, child := range slices.SortedStableFunc(slices.Values(n.children), byCost) {
		within = q.match(child, within)
	}
	words := slices.DeleteFunc(slices.Clone(n.children), func(c *node) bool { return !c.hasText(false) })
	if len(words) > 1 && (n.slop >= 0 || n.inOrder) {
		within = q.filter(within, func(d *document) bool {
			return slices.ContainsFunc(q.ix.fields, func(f *field) bool { return q.near(n, words, d.cell(f)) })
		})
	}
	if n.hasText(true) {
		q.hold(int(within.GetSizeInBytes()))
		n.hits = within
	}
	return within
}

// hasText reports whether words contribute to a match of n.
func (n *node) hasText(optional bool) bool {
	return n.op == opText || n.op != opNot && (optional || n.op != opOptional) &&
		slices.ContainsFunc(n.children, func(c *node) bool { return c.hasText(optional) })
}

func (n *node) hasTerm(t uint32) bool {
	return n.terms[t] || n.op != opNot && slices.ContainsFunc(n.children, func(c *node) bool { return c.hasTerm(t) })
}

// near reports whether one value of a field has all the words, with at most n.slop others between them.
func (q *query) near(n *node, words []*node, cell []uint32) bool {
	scratch := make([]*node, 0, 8)
	for start := range cell {
		wanted, skipped := words, 0
		for i, t := range cell[start:] {
			next := wanted
			if n.inOrder {
				next = wanted[:1]
			}
			q.tick(len(next))
			if at := slices.IndexFunc(next, func(w *node) bool { return w.hasTerm(t) }); at == 0 {
				wanted = wanted[1:]
			} else if at > 0 {
				scratch = append(scratch[:0], wanted...)
				wanted = slices.Delete(scratch, at, at+1)
			} else if i == 0 || t == 0 || skipped == n.slop {
				break
			} else {
				skipped++
			}
			if len(wanted) == 0 {
				return true
			}
		}
	}
	return false
}

func (q *query) documents(set *roaring.Bitmap) iter.Seq[*document] {
	return func(yield func(*document) bool) {
		set.Iterate(func(id uint32) bool {
			q.tick(0)
			return yield(q.ix.docs.at(id))
		})
	}
}

func (q *query) filter(set *roaring.Bitmap, keep func(*document) bool) *roaring.Bitmap {
	kept := set
	for d := range q.documents(set) {
		if !keep(d) {
			if kept == set {
				kept = set.Clone()
			}
			kept.Remove(d.id)
		}
	}
	return kept
}

package search

// Scores, and selecting the best results.

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// The usual parameters of Okapi BM25.
const (
	bm25K1 = 1.2
	bm25B  = 0.75
)

func (q *query) score(d *document) float64 {
	if !q.scored {
		return q.ix.score
	}
	sum := q.scoreNode(q.root, d)
	switch q.scorer {
	case "DISMAX":
		return sum
	case "TFIDF":
		sum /= float64(q.maxFrequency(d))
	case "TFIDF.DOCNORM":
		sum /= float64(max(1, d.words))
	}
	return sum * q.ix.score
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

func (q *query) scoreNode(n *node, d *document) (sum float64) {
	switch {
	case n.op == opText:
		return n.weight * q.scoreText(n, d)
	case n.op == opNot, n.op == opAnd && (n.hits == nil || !n.hits.Contains(d.id)):
		return 0
	}
	for _, child := range n.children {
		if s := q.scoreNode(child, d); n.op == opOr && q.scorer == "DISMAX" {
			sum = max(sum, s)
		} else {
			sum += s
		}
	}
	return n.weight * sum
}

// scoreText counts all expansions of a word as one term.
func (q *query) scoreText(n *node, d *document) float64 {
	tf := 0.0
	for _, f := range n.fields {
		q.tick(8 * len(d.cell(f)))
		for _, t := range d.cell(f) {
			if n.terms[t] {
				tf += f.weight
			}
		}
	}
	if tf == 0 || q.scorer == "DISMAX" {
		return tf
	}
	if n.df == 0 {
		n.df = float64(q.documentFrequency(n))
	}
	total := float64(q.ix.docs.count)
	if strings.HasPrefix(q.scorer, "TFIDF") {
		return tf * math.Log2(1+total/n.df)
	}
	length := float64(d.words) * total / float64(max(1, q.ix.words))
	return math.Log(1+(total-n.df+0.5)/(n.df+0.5)) * tf * (bm25K1 + 1) / (tf + bm25K1*(1-bm25B+bm25B*length))
}

func (q *query) documentFrequency(n *node) int {
	if len(n.terms) == 1 {
		for id := range n.terms {
			return q.ix.vocabulary.at(id).count()
		}
	}
	return int(q.postings(n, q.ix.all).GetCardinality())
}

// A hit is a document with its sort key. Ties go by key name, so every node gives the same pages.
type hit struct {
	*document
	missing bool
	number  float64
	text    string
}

func (q *query) bestHits(k int, descending bool) *best[hit] {
	return &best[hit]{call: q.call, k: k, items: make([]hit, 0, min(k, maxFew)),
		size: func(h hit) int { return 2*valueSize + len(h.text) },
		compare: func(a, b hit) int {
			order := cmp.Or(compareNumbers(a.number, b.number), strings.Compare(a.text, b.text))
			if order = directed(order, a.missing, b.missing, descending); order != 0 {
				return order
			}
			return strings.Compare(a.key, b.key)
		}}
}

// directed applies a direction to a comparison. Missing values come last in both.
func directed(order int, aMissing, bMissing, descending bool) int {
	switch {
	case aMissing || bMissing:
		return int(truth(aMissing) - truth(bMissing))
	case descending:
		return -order
	}
	return order
}

// best selects the k first items, and holds about 2k.
type best[T any] struct {
	*call
	k       int
	compare func(a, b T) int
	size    func(T) int
	items   []T
	cut     bool // items[k-1] bounds the result
}

func (b *best[T]) add(item T) {
	if b.k == 0 || b.cut && b.compare(item, b.items[b.k-1]) >= 0 {
		return
	}
	b.hold(b.size(item))
	b.items = append(b.items, item)
	if len(b.items) >= 2*b.k {
		b.sorted()
	}
}

func (b *best[T]) sorted() []T {
	slices.SortFunc(b.items, func(x, y T) int {
		b.tick(0)
		return b.compare(x, y)
	})
	if len(b.items) > b.k {
		for _, item := range b.items[b.k:] {
			b.held -= b.size(item)
		}
		b.items, b.cut = b.items[:b.k], true
	}
	return b.items
}

package search

// Selecting the first results.

import (
	"cmp"
	"slices"
	"strings"
)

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

// last returns the k-th item as of the last call of sorted, if there were so many.
func (b *best[T]) last() (item T, ok bool) {
	if b.cut {
		item = b.items[b.k-1]
	}
	return item, b.cut
}

func (b *best[T]) add(item T) {
	if last, full := b.last(); b.k == 0 || full && b.compare(item, last) >= 0 {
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
	if len(b.items) >= b.k && b.k > 0 {
		for _, item := range b.items[b.k:] {
			b.release(b.size(item))
		}
		clear(b.items[b.k:])
		b.items, b.cut = b.items[:b.k], true
	}
	return b.items
}

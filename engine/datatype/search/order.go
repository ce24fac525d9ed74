package search

// SORTBY without reading every match: a walk over the terms of the field, in order, until the page is full.

import (
	"github.com/RoaringBitmap/roaring/v2"

	"github.com/evald/evald/engine/datatype/jsondoc"
)

// A SORTABLE field of text or tags has a hidden field of this kind. A document's only term in it is one of these marks, and then the
// beginning of its value.
const (
	orderField   = "ORDER"
	notText      = "\x00" // a JSON value of another type
	isText       = "\x01"
	maxOrderTerm = 64
)

// addOrderFields sets the columns of an index.
func (ix *index) addOrderFields() {
	ix.columns, ix.orders = ix.fields[:len(ix.fields):len(ix.fields)], map[*field]*field{}
	for _, f := range ix.fields {
		if f.sortable && (f.kind == textField || f.kind == tagField) {
			ix.orders[f] = &field{kind: orderField, number: len(ix.columns)}
			ix.columns = append(ix.columns, ix.orders[f])
		}
	}
}

// sortText returns the text by which a value of f is sorted.
func (f *field) sortText(s string) string {
	if f.sortable && !f.unnormalized {
		return fold(s)
	}
	return s
}

// orderTerm returns the term for the values of f, of which there is at least one.
func (r *record) orderTerm(f *field, values []string) string {
	if f.path != nil && r.find(f.path)[0].Kind() != jsondoc.String {
		return notText
	}
	text := f.sortText(values[0])
	return isText + text[:min(len(text), maxOrderTerm-1)]
}

// orderText returns a document's text for sorting if the index has all of it. order may be nil.
func (ix *index) orderText(d *document, order *field) (text string, ok bool) {
	if order == nil || !d.has(order) {
		return "", false
	}
	text = ix.text(d.cell(order)[0])
	return text[1:], text != notText && len(text) < maxOrderTerm
}

// firstBy returns matches among which are the first k by the field f. It returns set itself if a walk would not be faster.
func (q *query) firstBy(set *roaring.Bitmap, f *field, k int, descending bool) *roaring.Bitmap {
	size := int(set.GetCardinality())
	if order := q.ix.orders[f]; order != nil {
		f = order
	} else if f == nil || !f.hasNumbers() {
		return set
	}
	if k >= size || float64(k)*float64(q.state.count) > float64(size)*float64(size) {
		return set
	}
	dict, first := q.ix.terms[f.number], roaring.New()
	var ids []uint32
	if t := dict.get(notText); t != nil && f.kind == orderField {
		first.AddMany(t.appendIn(nil, set))
	}
	steps := size
	dict.walk("", descending, func(t *term) bool {
		if f.kind == orderField && t.text == notText {
			return true
		}
		ids = t.appendIn(ids[:0], set)
		for _, id := range ids {
			if q.tick(0); q.ix.docs.at(id).cell(f)[0] == t.id { // a JSON document is sorted by its first value
				first.Add(id)
				k--
			}
		}
		q.tick(len(t.few))
		steps -= 1 + len(t.few)/8
		return k > 0 && steps > 0
	})
	if k > 0 {
		return set
	}
	return first
}

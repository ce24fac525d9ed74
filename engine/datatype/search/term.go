package search

// A term's documents, and how often it occurs in each.

import (
	"math/bits"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// A term has its newest documents in few, once for each occurrence, and moves them to many in batches.
type term struct {
	text  string
	few   []uint32
	many  *frequent // or nil
	first [2]uint32 // the initial array of few
	id    uint32
	field uint32 // its number; of a vector, its slot
}

// frequent holds documents as bitmaps. A document's occurrences are 1, plus 1<<i for each repeats[i] that has it.
type frequent struct {
	documents roaring.Bitmap
	repeats   []*roaring.Bitmap
}

const maxFew = 64

// count returns at least the number of documents.
func (t *term) count() int {
	if t.many != nil {
		return len(t.few) + int(t.many.documents.GetCardinality())
	}
	return len(t.few)
}

// add notes one occurrence. Those of one document must follow each other.
func (t *term) add(id uint32) {
	if n := len(t.few); n >= maxFew && t.few[n-1] != id {
		t.flush()
	}
	t.few = append(t.few, id)
}

func (t *term) flush() {
	if t.many == nil {
		t.many = &frequent{}
	}
	m, distinct := t.many, t.few[:0]
	for i := 0; i < len(t.few); {
		id, from := t.few[i], i
		for i < len(t.few) && t.few[i] == id {
			i++
		}
		for more := uint(i - from - 1); more != 0; more &= more - 1 {
			bit := bits.TrailingZeros(more)
			for len(m.repeats) <= bit {
				m.repeats = append(m.repeats, roaring.New())
			}
			m.repeats[bit].Add(id)
		}
		distinct = append(distinct, id)
	}
	m.documents.AddMany(distinct)
	if t.few = t.few[:0]; cap(t.few) > 2*maxFew {
		t.few = nil
	}
}

// remove takes out all occurrences in a document, and reports whether that has left the term without any.
func (t *term) remove(id uint32) bool {
	if from := slices.Index(t.few, id); from >= 0 {
		to := from
		for to < len(t.few) && t.few[to] == id {
			to++
		}
		t.few = slices.Delete(t.few, from, to)
	} else if t.many != nil && t.many.documents.CheckedRemove(id) {
		for _, repeats := range t.many.repeats {
			repeats.Remove(id)
		}
	} else {
		return false
	}
	return len(t.few) == 0 && (t.many == nil || t.many.documents.IsEmpty())
}

// in reports whether a document of set has the term.
func (t *term) in(set *roaring.Bitmap) bool {
	return slices.ContainsFunc(t.few, set.Contains) || t.many != nil && t.many.documents.Intersects(set)
}

// appendIn appends the documents of set that have the term.
func (t *term) appendIn(dst []uint32, set *roaring.Bitmap) []uint32 {
	for i, id := range t.few {
		if (i == 0 || t.few[i-1] != id) && set.Contains(id) {
			dst = append(dst, id)
		}
	}
	if t.many != nil {
		dst = append(dst, roaring.And(&t.many.documents, set).ToArray()...)
	}
	return dst
}

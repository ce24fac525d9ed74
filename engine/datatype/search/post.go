package search

// Adding a document to the terms of its values, and removing it.

import (
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
)

func (d *document) size() int { return documentSize + len(d.key) + cellSize*int(d.fields) }

func (ix *index) add(key string, values [][]string) *document {
	d := ix.docs.insert(key)
	d.fields = uint32(len(values))
	for int(d.id) >= ix.lengths.Len() {
		ix.lengths.Append(0)
	}
	*ix.lengths.At(int(d.id)) = 0
	var scratch [256]uint32
	cells := append(scratch[:0], make([]uint32, len(values))...)
	for i, f := range ix.columns {
		for j, s := range values[i] {
			if j > 0 && f.kind == textField {
				cells = append(cells, 0)
			}
			cells = ix.addValue(cells, d, f, s)
		}
		cells[i] = uint32(len(cells))<<1 | uint32(truth(values[i] != nil))
	}
	d.cells = append(d.cells, cells...)
	ix.records += len(cells) - len(values)
	ix.changeAll().Add(d.id)
	words := *ix.lengths.At(int(d.id))
	for len(ix.byLength) <= lengthClass(words) {
		ix.byLength = append(ix.byLength, roaring.New())
	}
	ix.byLength[lengthClass(words)].Add(d.id)
	ix.words, ix.docBytes = ix.words+int(words), ix.docBytes+d.size()
	return d
}

func (ix *index) addValue(cell []uint32, d *document, f *field, s string) []uint32 {
	switch {
	case f.noIndex && f.kind != numericField:
	case f.kind == vectorField:
		cell = append(cell, ix.postVector(d, f, s))
	case f.kind == tagField:
		for more := true; more; {
			tag := s
			more = false
			if f.separator != "" {
				tag, s, more = strings.Cut(s, f.separator)
			}
			if tag = f.normalize(strings.TrimSpace(tag)); tag != "" || f.indexEmpty {
				cell = append(cell, ix.post(d, f, tag))
			}
		}
	case f.kind == textField && (s != "" || !f.indexEmpty):
		words := make([]string, 0, wordBatch)
		for _, word := range tokens(s) {
			if words = append(words, word); len(words) == wordBatch {
				cell, words = ix.postWords(cell, d, f, words), words[:0]
			}
		}
		cell = ix.postWords(cell, d, f, words)
	default:
		cell = append(cell, ix.post(d, f, s))
	}
	return cell
}

func (f *field) normalize(s string) string {
	if f.caseSensitive {
		return s
	}
	return fold(s)
}

func (ix *index) stemOf(f *field, text string) string {
	if f.kind != textField || f.noStem {
		return text
	}
	return ix.stem.of(text)
}

// post adds a document to a term.
func (ix *index) post(d *document, f *field, text string) uint32 {
	t := ix.terms[f.number].get(text)
	if t == nil {
		t = ix.newTerm(f, text)
	}
	t.add(d.id)
	return t.id
}

const wordBatch = 32

// postWords is post for up to wordBatch words of a text. It appends the ids of those that are not stop words.
func (ix *index) postWords(cell []uint32, d *document, f *field, words []string) []uint32 {
	var entries [wordBatch]*uint32
	for i, word := range words {
		entries[i] = ix.recent.entry(ix.seed, f, word)
	}
	ix.prefetch(entries[:len(words)])
	for i, word := range words {
		id := *entries[i]
		if id != 0 && ix.vocabulary.at(id).text == word && ix.vocabulary.at(id).field == uint32(f.number) {
			ix.vocabulary.at(id).add(d.id)
		} else if ix.stopwords[word] {
			continue
		} else {
			id = ix.post(d, f, word)
			*entries[i] = id
			ix.recent.misses++
		}
		cell = append(cell, id)
		*ix.lengths.At(int(d.id))++
	}
	ix.recent.grow(int(ix.vocabulary.last))
	return cell
}

// prefetch loads what postWords will read, level by level, so that the CPU's cache misses overlap (BenchmarkText). The result only
// keeps the loads in the code.
//
//go:noinline
func (ix *index) prefetch(entries []*uint32) (sum uint32) {
	terms := make([]*term, 0, wordBatch)
	for _, id := range entries {
		sum += *id
	}
	for _, id := range entries {
		if *id != 0 {
			terms = append(terms, ix.vocabulary.at(*id))
		}
	}
	for _, t := range terms {
		sum += uint32(len(t.text)) + t.field
	}
	for _, t := range terms {
		if t.text != "" && len(t.few) > 0 {
			sum += uint32(t.text[0]) + t.few[len(t.few)-1]
		}
	}
	return sum
}

func (ix *index) newTerm(f *field, text string) *term {
	dict, id := ix.terms[f.number], ix.vocabulary.allocate()
	t := ix.vocabulary.at(id)
	*t = term{text: strings.Clone(text), id: id, few: t.first[:0], field: uint32(f.number)}
	ix.termBytes += termSize + len(text)
	dict.tree.Set(entryOf(text, id))
	if stem := ix.stemOf(f, t.text); stem != text {
		dict.stems[stem] = append(dict.stems[stem], t)
		ix.termBytes += entrySize
	}
	return t
}

// remove takes out a document, which may be nil.
func (ix *index) remove(d *document) {
	ix.unlist(d)
	ix.retire(d)
}

// unlist hides a document, which may be nil, from new queries.
func (ix *index) unlist(d *document) {
	if d != nil {
		ix.changeAll().Remove(d.id)
		ix.records -= len(d.cells) - len(ix.columns)
		ix.words, ix.docBytes = ix.words-int(*ix.lengths.At(int(d.id))), ix.docBytes-d.size()
		ix.docs.unlink(d)
	}
}

// retire purges an unlisted document as soon as no snapshot can have it.
func (ix *index) retire(d *document) {
	switch {
	case d == nil:
	case len(ix.snapshots) > 0:
		ix.retired = append(ix.retired, d.id)
	default:
		ix.purge(d)
	}
}

func (ix *index) purge(d *document) {
	for _, f := range ix.columns {
		for _, id := range d.cell(f) {
			if id != 0 && ix.vocabulary.at(id).remove(d.id) {
				ix.dropTerm(f, ix.vocabulary.at(id))
			}
		}
	}
	ix.byLength[lengthClass(*ix.lengths.At(int(d.id)))].Remove(d.id)
	ix.docs.release(d.id)
}

func (ix *index) dropTerm(f *field, t *term) {
	dict := ix.terms[f.number]
	dict.tree.Delete(entryOf(t.text, t.id))
	ix.termBytes -= termSize + len(t.text)
	if f.kind == vectorField {
		dict.dropVector(t)
	}
	if stem := ix.stemOf(f, t.text); stem != t.text {
		ix.termBytes -= entrySize
		dict.stems[stem] = slices.DeleteFunc(dict.stems[stem], func(other *term) bool { return other == t })
		if len(dict.stems[stem]) == 0 {
			delete(dict.stems, stem)
		}
	}
	ix.vocabulary.release(t.id)
}

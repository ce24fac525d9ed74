package search

// The content of an index: a sorted dictionary of terms for each field, and the terms of each document. Numbers and
// positions are terms too. Nothing here yields, so other units never see half an update.

import (
	"hash/maphash"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tidwall/btree"

	"github.com/evald/evald/engine"
)

type index struct {
	*schema
	content
	name, definition string
	broken           error // the stored definition cannot be read; the schema covers no key
	ks               *engine.Keyspace
	view             engine.ViewSet
	seed             maphash.Seed
	uses             [5]int // queries by dialect
}

type content struct {
	docs      []*document // by id
	free      []uint32    // unused ids
	byKey     map[string]*document
	all       *roaring.Bitmap
	terms     []dictionary // by field
	words     int          // in all TEXT fields
	records   int          // terms of all documents
	termBytes int
	docBytes  int

	queue    []string // invalid keys
	queued   map[string]bool
	expiring btree.Map[string, *document] // by expiryKey
	lapsed   map[string]bool              // keys that were indexed without something expired
	lapsedAt int64                        // the latest time of that
	building bool
	cursor   uint64
	scanned  int

	failures failures
}

// failures counts the documents that could not be indexed.
type failures struct {
	count              int
	lastError, lastKey string
}

type document struct {
	key   string
	cells [][]*term // by field, nil if it is missing. Text is in order, with a nil term between values.
	sum   uint64    // hash of the indexed values
	until int64     // see engine.Peeked
	id    uint32
	words uint32
}

type dictionary struct {
	btree.Map[string, *term]
	stems    map[string][]*term // the terms that differ from their stem
	failures failures
}

// A term has the ids of its documents in few or, once there were more than maxFew, in many.
type term struct {
	text string
	few  []uint32
	many *roaring.Bitmap
}

const maxFew = 64

// Estimated bytes, including the share of maps and trees. TestMemory compares them with the heap.
const (
	documentSize = 112
	cellSize     = 24
	recordSize   = 12
	termSize     = 104
	entrySize    = 64 // in queue, expiring, lapsed or stems
	fieldSize    = 512
)

func (t *term) count() int {
	if t.many != nil {
		return int(t.many.GetCardinality())
	}
	return len(t.few)
}

func (t *term) add(id uint32) {
	switch n := len(t.few); {
	case t.many != nil:
		t.many.Add(id)
	case n > 0 && t.few[n-1] == id: // the word repeats
	case n < maxFew:
		t.few = append(t.few, id)
	default:
		t.many, t.few = roaring.BitmapOf(append(t.few, id)...), nil
	}
}

// remove reports whether id was the last document.
func (t *term) remove(id uint32) bool {
	if t.many != nil {
		return t.many.CheckedRemove(id) && t.many.IsEmpty()
	}
	i := slices.Index(t.few, id)
	if i >= 0 {
		t.few = slices.Delete(t.few, i, i+1)
	}
	return i >= 0 && len(t.few) == 0
}

func newIndex(ks *engine.Keyspace, name, definition string, view engine.ViewSet) *index {
	ix := &index{schema: &schema{}, name: name, definition: definition, ks: ks, view: view, seed: maphash.MakeSeed()}
	ix.broken = try(func() { ix.schema = parseSchema(definition) })
	ix.reset()
	return ix
}

func (ix *index) reset() {
	ix.content = content{byKey: map[string]*document{}, all: roaring.New(), terms: make([]dictionary, len(ix.fields)),
		queued: map[string]bool{}, lapsed: map[string]bool{}, building: true}
	for i := range ix.terms {
		ix.terms[i].stems = map[string][]*term{}
	}
}

func (ix *index) memory() int64 {
	return int64(ix.termBytes) + int64(ix.docBytes) + int64(ix.records)*recordSize +
		int64(len(ix.queue)+ix.expiring.Len()+len(ix.lapsed))*entrySize + int64(len(ix.fields)*fieldSize+2*len(ix.definition))
}

func (ix *index) invalidate(key []byte) {
	if !ix.queued[string(key)] {
		s := string(key)
		ix.queued[s], ix.queue = true, append(ix.queue, s)
	}
}

// behind reports whether the content may differ from the keyspace.
func (ix *index) behind() bool {
	return ix.building || len(ix.queue) > 0 || ix.firstExpired() != nil || ix.rewound()
}

func (ix *index) firstExpired() *document {
	if _, d, ok := ix.expiring.Min(); ok && d.until < ix.ks.Now() {
		return d
	}
	return nil
}

// rewound reports whether expired data may be live again: a preempted script resumes at its own, earlier time.
func (ix *index) rewound() bool { return len(ix.lapsed) > 0 && ix.ks.Now() < ix.lapsedAt }

// advance does a small part of the work of an index that is behind.
func (ix *index) advance() {
	switch d := ix.firstExpired(); {
	case ix.rewound():
		for key := range ix.lapsed {
			ix.invalidate([]byte(key))
		}
		ix.lapsed, ix.lapsedAt = map[string]bool{}, 0
	case d != nil:
		ix.refresh(d.key)
	case len(ix.queue) > 0:
		last := len(ix.queue) - 1
		key := ix.queue[last]
		ix.queue = slices.Delete(ix.queue, last, last+1)
		delete(ix.queued, key)
		if last == 0 && cap(ix.queue) > 4*largeBacklog {
			ix.queue, ix.queued = nil, map[string]bool{}
		}
		ix.refresh(key)
	}
	if ix.building { // in every call, so that writers cannot starve the build
		ix.cursor = ix.ks.DB(0).PeekKeys(ix.cursor, func(key []byte) {
			ix.scanned++
			if ix.covers(key) {
				ix.refresh(string(key))
			}
		})
		ix.building = ix.cursor != 0
	}
}

// refresh indexes the current value of a key. As in RediSearch, one unfit value keeps the whole document out.
func (ix *index) refresh(key string) {
	var r record
	d, exists := ix.byKey[key], r.open(ix, key)
	delete(ix.lapsed, key)
	if r.Lapsed {
		ix.lapsed[key], ix.lapsedAt = true, max(ix.lapsedAt, r.now)
	}
	var values [][]string
	if exists {
		values = ix.extract(&r)
	}
	if values == nil {
		ix.remove(d)
		return
	}
	if sum := ix.sum(values); d == nil || d.sum != sum {
		ix.remove(d)
		d = ix.add(key, values)
		d.sum = sum
	}
	ix.setExpiry(d, r.Until)
}

// extract returns the values of each field, or nil after it has noted a failure.
func (ix *index) extract(r *record) [][]string {
	values, all := make([][]string, len(ix.fields)), make([]string, 0, len(ix.fields))
	for i, f := range ix.fields {
		from, present := len(all), false
		if f.noIndex && !f.sortable {
			continue
		}
		if err := try(func() { all, present = r.values(all, f) }); err != nil {
			for _, sum := range []*failures{&ix.failures, &ix.terms[i].failures} {
				*sum = failures{sum.count + 1, f.name + ": " + strings.TrimPrefix(err.Error(), "ERR "), string(r.key)}
			}
			return nil
		}
		if present {
			values[i] = all[from:]
		}
	}
	return values
}

func (ix *index) sum(values [][]string) (sum uint64) {
	for i, list := range values {
		if list != nil {
			sum = maphash.Comparable(ix.seed, [2]uint64{sum, uint64(i)})
		}
		for _, s := range list {
			sum = maphash.Comparable(ix.seed, [2]uint64{sum, maphash.String(ix.seed, s)})
		}
	}
	return sum
}

func (d *document) expiryKey() string { return bitsTerm(uint64(d.until)) + bitsTerm(uint64(d.id)) }

func (ix *index) setExpiry(d *document, until int64) {
	if d.until != 0 {
		ix.expiring.Delete(d.expiryKey())
	}
	d.until = until
	if until != 0 {
		ix.expiring.Set(d.expiryKey(), d)
	}
}

func (d *document) size() int { return documentSize + len(d.key) + cellSize*len(d.cells) }

func (ix *index) add(key string, values [][]string) *document {
	d := &document{key: key, id: uint32(len(ix.docs)), cells: make([][]*term, len(values))}
	if last := len(ix.free) - 1; last >= 0 {
		d.id, ix.free = ix.free[last], ix.free[:last]
		ix.docs[d.id] = d
	} else {
		ix.docs = append(ix.docs, d)
	}
	var scratch [64]*term
	for i, list := range values {
		cell := scratch[:0]
		for _, s := range list {
			cell = ix.addValue(cell, d, ix.fields[i], s)
		}
		if list != nil {
			d.cells[i] = append([]*term{}, cell...)
			ix.records += len(cell)
		}
	}
	ix.byKey[key] = d
	ix.all.Add(d.id)
	ix.words, ix.docBytes = ix.words+int(d.words), ix.docBytes+d.size()
	return d
}

func (ix *index) addValue(cell []*term, d *document, f *field, s string) []*term {
	switch {
	case f.noIndex && f.kind != numericField:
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
		if len(cell) > 0 {
			cell = append(cell, nil)
		}
		for _, word := range tokens(s) {
			if !ix.stopwords[word] {
				cell = append(cell, ix.post(d, f, word))
				d.words++
			}
		}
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

// post adds a document to a term. Vectors are not looked up, so they stay out of the dictionary.
func (ix *index) post(d *document, f *field, text string) *term {
	dict := &ix.terms[f.number]
	t, ok := dict.Get(text)
	if !ok {
		t = &term{text: text}
		ix.termBytes += termSize + len(text)
		if f.kind != vectorField {
			t.text = strings.Clone(text)
			dict.Set(t.text, t)
		}
		if stem := ix.stemOf(f, t.text); stem != text {
			dict.stems[stem] = append(dict.stems[stem], t)
			ix.termBytes += entrySize
		}
	}
	t.add(d.id)
	return t
}

// remove takes out a document, which may be nil.
func (ix *index) remove(d *document) {
	if d == nil {
		return
	}
	for i, cell := range d.cells {
		ix.records -= len(cell)
		for _, t := range cell {
			if t != nil && t.remove(d.id) {
				ix.dropTerm(ix.fields[i], t)
			}
		}
	}
	ix.setExpiry(d, 0)
	delete(ix.byKey, d.key)
	ix.all.Remove(d.id)
	ix.docs[d.id], ix.free = nil, append(ix.free, d.id)
	ix.words, ix.docBytes = ix.words-int(d.words), ix.docBytes-d.size()
}

func (ix *index) dropTerm(f *field, t *term) {
	dict := &ix.terms[f.number]
	dict.Delete(t.text)
	ix.termBytes -= termSize + len(t.text)
	if stem := ix.stemOf(f, t.text); stem != t.text {
		ix.termBytes -= entrySize
		dict.stems[stem] = slices.DeleteFunc(dict.stems[stem], func(other *term) bool { return other == t })
		if len(dict.stems[stem]) == 0 {
			delete(dict.stems, stem)
		}
	}
}

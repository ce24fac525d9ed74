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
	record           record // for refresh
	uses             [5]int // queries by dialect
	established      bool   // its build may exceed maxmemory slightly: it was stored or complete, and has not been stopped since
}

type content struct {
	docs       documentTable
	vocabulary slab[term]
	all        *roaring.Bitmap
	terms      []*dictionary // by field
	words      int           // in all TEXT fields
	records    int           // terms of all documents
	termBytes  int
	docBytes   int

	queue    []string // invalid keys
	queued   map[string]bool
	until    map[string]int64  // see engine.Peeked; an unfit document has it too, because its unfit field may expire
	expiring btree.Set[string] // that time, followed by the key
	lapsed   map[string]bool   // keys that were indexed without something expired
	lapsedAt int64             // the latest time of that
	building bool
	cursor   uint64
	scanned  int

	stopped *stop // nil unless maxmemory has stopped the build; the content is then empty
	settled int64 // memory when it was last up to date
	checked int64 // memory when maxmemory was last checked, or the least since

	failures failures
}

// failures counts the documents that could not be indexed.
type failures struct {
	count              int
	lastError, lastKey string
}

type document struct {
	key string
	// cells begins with end<<1|present for each field, followed by the ids of its terms. Text is in order, with 0
	// between values.
	cells  []uint32
	sum    uint64 // hash of the indexed values
	id     uint32
	words  uint32
	fields uint32
	next   uint32 // see documentTable
}

func (d *document) has(f *field) bool { return d.cells[f.number]&1 != 0 }

func (d *document) cell(f *field) []uint32 {
	from := d.fields
	if f.number > 0 {
		from = d.cells[f.number-1] >> 1
	}
	return d.cells[from : d.cells[f.number]>>1]
}

func (ix *index) text(term uint32) string { return ix.vocabulary.at(term).text }

// A term has the ids of its documents in few or, once there were more than maxFew, in many.
type term struct {
	text  string
	few   []uint32
	many  *roaring.Bitmap
	first [3]uint32 // the initial array of few
	id    uint32
}

const maxFew = 64

// Estimated bytes, including the share of maps and trees. TestMemory compares them with the heap.
const (
	documentSize = 84
	cellSize     = 4
	recordSize   = 8
	termSize     = 92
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
	ix.content = content{docs: documentTable{seed: ix.seed, first: map[uint32]uint32{}}, all: roaring.New(),
		until: map[string]int64{}, queued: map[string]bool{}, lapsed: map[string]bool{}, building: true}
	for range ix.fields {
		ix.terms = append(ix.terms, newDictionary(&ix.vocabulary))
	}
}

func (ix *index) memory() int64 {
	return int64(ix.termBytes) + int64(ix.docBytes) + int64(ix.records)*recordSize +
		int64(len(ix.queue)+2*len(ix.until)+len(ix.lapsed))*entrySize + int64(len(ix.fields)*fieldSize+2*len(ix.definition))
}

func (ix *index) invalidate(key []byte) {
	if !ix.queued[string(key)] {
		s := string(key)
		ix.queued[s], ix.queue = true, append(ix.queue, s)
	}
}

// behind reports whether the content may differ from the keyspace.
func (ix *index) behind() bool {
	_, expired := ix.firstExpired()
	return ix.building || len(ix.queue) > 0 || expired || ix.rewound()
}

func (ix *index) firstExpired() (key string, ok bool) {
	if s, ok := ix.expiring.Min(); ok && int64(termBits(s[:8])) < ix.ks.Now() {
		return s[8:], true
	}
	return "", false
}

// rewound reports whether expired data may be live again: a preempted script resumes at its own, earlier time.
func (ix *index) rewound() bool { return len(ix.lapsed) > 0 && ix.ks.Now() < ix.lapsedAt }

// advance does a small part of the work of an index that is behind.
func (ix *index) advance() {
	switch key, expired := ix.firstExpired(); {
	case ix.rewound():
		for key := range ix.lapsed {
			ix.invalidate([]byte(key))
		}
		ix.lapsed, ix.lapsedAt = map[string]bool{}, 0
	case expired:
		ix.refresh(key)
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
	r := &ix.record
	defer r.close()
	d, exists := ix.docs.find(key), r.open(ix, key)
	delete(ix.lapsed, key)
	if r.Lapsed {
		ix.lapsed[key], ix.lapsedAt = true, max(ix.lapsedAt, r.now)
	}
	var values [][]string
	if exists {
		values = ix.extract(r)
		ix.setExpiry(key, r.Until)
	} else {
		ix.setExpiry(key, 0)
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
}

// extract returns the values of each field, or nil if the index's FILTER excludes the key or it has noted a failure.
func (ix *index) extract(r *record) [][]string {
	if !ix.admits(r) {
		return nil
	}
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

func (ix *index) setExpiry(key string, until int64) {
	old := ix.until[key]
	if old != until && old != 0 {
		ix.expiring.Delete(bitsTerm(uint64(old)) + key)
		delete(ix.until, key)
	}
	if old != until && until != 0 {
		s := bitsTerm(uint64(until)) + key
		ix.expiring.Insert(s)
		ix.until[s[8:]] = until
	}
}

func (d *document) size() int { return documentSize + len(d.key) + cellSize*int(d.fields) }

func (ix *index) add(key string, values [][]string) *document {
	d := ix.docs.insert(key)
	d.fields = uint32(len(values))
	var scratch [128]uint32
	cells := append(scratch[:0], make([]uint32, len(values))...)
	for i, f := range ix.fields {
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
	ix.all.Add(d.id)
	ix.words, ix.docBytes = ix.words+int(d.words), ix.docBytes+d.size()
	return d
}

func (ix *index) addValue(cell []uint32, d *document, f *field, s string) []uint32 {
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
func (ix *index) post(d *document, f *field, text string) uint32 {
	dict := ix.terms[f.number]
	t := dict.get(text)
	if t == nil {
		id := ix.vocabulary.allocate()
		t = ix.vocabulary.at(id)
		*t = term{text: text, id: id, few: t.first[:0]}
		ix.termBytes += termSize + len(text)
		if f.kind != vectorField {
			t.text = strings.Clone(text)
			dict.tree.Set(entryOf(text, id))
		}
		if stem := ix.stemOf(f, t.text); stem != text {
			dict.stems[stem] = append(dict.stems[stem], t)
			ix.termBytes += entrySize
		}
	}
	t.add(d.id)
	return t.id
}

// remove takes out a document, which may be nil.
func (ix *index) remove(d *document) {
	if d == nil {
		return
	}
	for _, f := range ix.fields {
		for _, id := range d.cell(f) {
			ix.records--
			if id != 0 && ix.vocabulary.at(id).remove(d.id) {
				ix.dropTerm(f, ix.vocabulary.at(id))
			}
		}
	}
	ix.all.Remove(d.id)
	ix.words, ix.docBytes = ix.words-int(d.words), ix.docBytes-d.size()
	ix.docs.delete(d)
}

func (ix *index) dropTerm(f *field, t *term) {
	dict := ix.terms[f.number]
	dict.tree.Delete(entryOf(t.text, t.id))
	ix.termBytes -= termSize + len(t.text)
	if stem := ix.stemOf(f, t.text); stem != t.text {
		ix.termBytes -= entrySize
		dict.stems[stem] = slices.DeleteFunc(dict.stems[stem], func(other *term) bool { return other == t })
		if len(dict.stems[stem]) == 0 {
			delete(dict.stems, stem)
		}
	}
	ix.vocabulary.release(t.id)
}

package search

// Finding terms by text and documents by key. The entries hold ids and no pointers, for the same reason as slabs do.

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/tidwall/btree"

	"github.com/evald/evald/engine/datatype/search/ann"
)

// A dictionary has the terms of one field, in order.
type dictionary struct {
	tree       *btree.BTreeG[termEntry]
	vocabulary *slab[term]
	sought     string             // the text of an entry with id 0
	stems      map[string][]*term // the terms that differ from their stem
	vectors    *ann.Store         // of a vector field that has any
	failures   failures
}

type termEntry struct {
	prefix uint64 // the first bytes of the text, which decide most comparisons
	id     uint32
}

func newDictionary(vocabulary *slab[term]) *dictionary {
	d := &dictionary{vocabulary: vocabulary, stems: map[string][]*term{}}
	d.tree = btree.NewBTreeGOptions(func(a, b termEntry) bool {
		return a.prefix < b.prefix || a.prefix == b.prefix && d.text(a) < d.text(b)
	}, btree.Options{NoLocks: true})
	return d
}

func (d *dictionary) text(e termEntry) string {
	if e.id == 0 {
		return d.sought
	}
	return d.vocabulary.at(e.id).text
}

func entryOf(text string, id uint32) termEntry {
	var prefix [8]byte
	copy(prefix[:], text)
	return termEntry{binary.BigEndian.Uint64(prefix[:]), id}
}

// get returns a term or nil.
func (d *dictionary) get(text string) *term {
	d.sought = text
	e, ok := d.tree.Get(entryOf(text, 0))
	d.sought = ""
	if !ok {
		return nil
	}
	return d.vocabulary.at(e.id)
}

// ascend visits the terms from a text on.
func (d *dictionary) ascend(from string, visit func(*term) bool) { d.walk(from, false, visit) }

// walk visits terms in order, from a text or from the first in that direction. It takes them in batches, because terms may be added
// while visit has yielded.
func (d *dictionary) walk(from string, descending bool, visit func(*term) bool) {
	var batch [128]termEntry
	pivot, scan := entryOf(from, 0), d.tree.Ascend
	if descending {
		scan = d.tree.Descend
		if from == "" {
			pivot, _ = d.tree.Max()
		}
	}
	for size := 4; ; size = min(4*size, len(batch)) {
		n := 0
		d.sought = from
		scan(pivot, func(e termEntry) bool {
			batch[n] = e
			n++
			return n < size
		})
		d.sought = ""
		for _, e := range batch[:min(n, size-1)] {
			if !visit(d.vocabulary.at(e.id)) {
				return
			}
		}
		if n < size {
			return
		}
		pivot = batch[n-1]
	}
}

// A termCache remembers the ids of words by their hash, which spares indexing most searches of a dictionary. An entry may name any term.
type termCache struct {
	ids    []uint32
	misses int
}

const (
	minCache = 16
	maxCache = 1 << 20
)

func (c *termCache) entry(seed maphash.Seed, f *field, word string) *uint32 {
	if c.ids == nil {
		c.ids = make([]uint32, minCache)
	}
	return &c.ids[(maphash.String(seed, word)+uint64(f.number))&uint64(len(c.ids)-1)]
}

// grow enlarges a cache that misses often, to at most 16 entries for each term.
func (c *termCache) grow(terms int) {
	if c.misses > len(c.ids)/8 && len(c.ids) < min(4*terms, maxCache) {
		c.ids, c.misses = make([]uint32, 4*len(c.ids)), 0
	}
}

// A documentTable chains the documents whose keys have the same hash.
type documentTable struct {
	slab[document]
	seed  maphash.Seed
	first map[uint32]uint32
	count int
}

func (t *documentTable) hash(key string) uint32 { return uint32(maphash.String(t.seed, key)) }

// find returns a document or nil.
func (t *documentTable) find(key string) *document {
	for id := t.first[t.hash(key)]; id != 0; id = t.at(id).next {
		if t.at(id).key == key {
			return t.at(id)
		}
	}
	return nil
}

func (t *documentTable) insert(key string) *document {
	id, h := t.allocate(), t.hash(key)
	*t.at(id) = document{key: key, id: id, next: t.first[h]}
	t.first[h] = id
	t.count++
	return t.at(id)
}

// unlink makes a document impossible to find. It keeps its id until release.
func (t *documentTable) unlink(d *document) {
	h := t.hash(d.key)
	first := t.first[h]
	link := &first
	for *link != d.id {
		link = &t.at(*link).next
	}
	*link = d.next
	t.first[h] = first
	if first == 0 {
		delete(t.first, h)
	}
	t.count--
}

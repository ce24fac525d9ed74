package search

// Finding terms by text and documents by key. The entries hold ids and no pointers, for the same reason as slabs do.

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/tidwall/btree"
)

// A dictionary has the terms of one field, in order.
type dictionary struct {
	tree       *btree.BTreeG[termEntry]
	vocabulary *slab[term]
	sought     string             // the text of an entry with id 0
	stems      map[string][]*term // the terms that differ from their stem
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

// ascend visits the terms from a text on. visit may look up others: the tree has found its start by then.
func (d *dictionary) ascend(from string, visit func(*term) bool) {
	d.sought = from
	d.tree.Ascend(entryOf(from, 0), func(e termEntry) bool { return visit(d.vocabulary.at(e.id)) })
	d.sought = ""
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

func (t *documentTable) delete(d *document) {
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
	t.release(d.id)
}

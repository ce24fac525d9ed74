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
	"github.com/evald/evald/engine/chunked"
	"github.com/evald/evald/engine/datatype/search/ann"
)

type index struct {
	*schema
	content
	name, definition string
	broken           error // the stored definition cannot be read; the schema covers no key
	ks               *engine.Keyspace
	view             engine.ViewSet
	seed, vectorSeed maphash.Seed
	columns          []*field          // the fields, and then the hidden ones of orders
	orders           map[*field]*field // see orderField
	vector           []float64         // for postVector
	snapshots        []*snapshot       // of preempted queries, and of the running one
	record           record            // for refresh
	uses             [5]int            // queries by dialect
	graphQueries     int
	approximate      bool // its HNSW fields are to have graphs: see graphRow
	hasGraphs        bool
	builders         ann.Builders
	established      bool // its build may exceed maxmemory slightly: it was stored or complete, and has not been stopped since
}

type content struct {
	docs       documentTable
	vocabulary slab[term]
	recent     termCache
	all        *roaring.Bitmap // change it through changeAll
	allShared  bool
	retired    []uint32             // removed documents that a snapshot may have
	lengths    chunked.List[uint32] // words, by document
	byLength   []*roaring.Bitmap    // see lengthClass
	terms      []*dictionary        // by column
	stores     []*dictionary        // those of vector fields
	words      int                  // in all TEXT fields
	records    int                  // terms of all documents
	termBytes  int
	docBytes   int

	queue    []string          // invalid keys
	queued   map[string]bool   // the same; true if it had no document then
	until    map[string]int64  // see engine.Peeked; an unfit document has it too, because its unfit field may expire
	expiring btree.Set[string] // that time, followed by the key
	lapsed   map[string]bool   // keys that were indexed without something expired
	lapsedAt int64             // the latest time of that
	building bool
	cursor   uint64
	scanned  int
	forecast forecast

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

// Estimated bytes, including the share of maps and trees. TestMemory compares them with the heap.
const (
	documentSize = 96
	cellSize     = 4
	recordSize   = 8
	termSize     = 96
	entrySize    = 64 // in queue, expiring, lapsed or stems
	fieldSize    = 512
)

func newIndex(ks *engine.Keyspace, name, definition string, view engine.ViewSet) *index {
	ix := &index{schema: &schema{}, name: name, definition: definition, ks: ks, view: view, seed: maphash.MakeSeed(),
		vectorSeed: maphash.MakeSeed()}
	ix.broken = try(func() { ix.schema = parseSchema(definition) })
	ix.addOrderFields()
	ix.reset()
	return ix
}

func (ix *index) reset() {
	for _, dict := range ix.stores {
		if dict.vectors != nil {
			dict.vectors.StopGraph()
		}
	}
	ix.content = content{docs: documentTable{seed: ix.seed, first: map[uint32]uint32{}}, all: roaring.New(),
		until: map[string]int64{}, queued: map[string]bool{}, lapsed: map[string]bool{}, building: true}
	for i, f := range ix.columns {
		if ix.terms = append(ix.terms, newDictionary(&ix.vocabulary)); f.kind == vectorField {
			ix.stores = append(ix.stores, ix.terms[i])
		}
	}
}

// memory leaves out the queue. Indexing frees it, so no key may be evicted and no write refused for it.
func (ix *index) memory() int64 {
	bytes := 4*len(ix.recent.ids) + len(ix.fields)*fieldSize + 2*len(ix.definition)
	for _, dict := range ix.stores {
		if dict.vectors != nil {
			bytes += dict.vectors.SampleMemory()
		}
	}
	return int64(bytes) + ix.contentMemory() + int64(len(ix.lapsed))*entrySize
}

// contentMemory is the part of memory that grows with the documents.
func (ix *index) contentMemory() int64 {
	bytes := ix.termBytes + ix.docBytes
	for _, dict := range ix.stores {
		if dict.vectors != nil {
			bytes += dict.vectors.Memory() - dict.vectors.SampleMemory()
		}
	}
	return int64(bytes) + int64(ix.records)*recordSize + int64(2*len(ix.until))*entrySize
}

func (ix *index) invalidate(key []byte) {
	if _, ok := ix.queued[string(key)]; ok {
		return
	}
	s := string(key)
	isNew := ix.docs.find(s) == nil
	ix.queued[s], ix.queue = isNew, append(ix.queue, s)
	if isNew {
		ix.forecast.newKeys++
	}
}

// behind reports whether the content may differ from the keyspace.
func (ix *index) behind() bool {
	_, expired := ix.firstExpired()
	return ix.building || len(ix.queue) > 0 || expired || ix.rewound() || ix.purgeable()
}

func (ix *index) purgeable() bool { return len(ix.retired) > 0 && len(ix.snapshots) == 0 }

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
		if ix.queued[key] {
			ix.forecast.newKeys--
		}
		delete(ix.queued, key)
		if last == 0 && cap(ix.queue) > 4*largeBacklog {
			ix.queue, ix.queued = nil, map[string]bool{}
		}
		before := ix.contentMemory()
		ix.refresh(key)
		ix.forecast.addQueued(ix.contentMemory() - before)
	case ix.purgeable():
		last := len(ix.retired) - 1
		ix.purge(ix.docs.at(ix.retired[last]))
		ix.retired = ix.retired[:last]
	}
	if ix.building { // in every call, so that writers cannot starve the build
		before, docs := ix.contentMemory(), ix.docs.count
		ix.cursor = ix.ks.DB(0).PeekKeys(ix.cursor, func(key []byte) {
			ix.scanned++
			if ix.covers(key) {
				ix.refresh(string(key))
			}
		})
		ix.forecast.addScanned(ix.cursor, ix.contentMemory()-before, ix.docs.count-docs)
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
		ix.unlist(d)
		ix.add(key, values).sum = sum
		ix.retire(d) // only now, so that the terms that both have stay
	}
}

// extract returns the values of each field, or nil if the index's FILTER excludes the key or it has noted a failure.
func (ix *index) extract(r *record) [][]string {
	if !ix.admits(r) {
		return nil
	}
	values, all := make([][]string, len(ix.columns)), make([]string, 0, len(ix.columns))
	var extracted extraction
	for i, f := range ix.fields {
		from, present := len(all), false
		if f.noIndex && !f.sortable {
			continue
		}
		if err := try(func() { all, present = r.values(all, f, &extracted) }); err != nil {
			for _, sum := range []*failures{&ix.failures, &ix.terms[i].failures} {
				*sum = failures{sum.count + 1, f.name + ": " + strings.TrimPrefix(err.Error(), "ERR "), string(r.key)}
			}
			return nil
		}
		if present {
			values[i] = all[from:]
		}
		if order := ix.orders[f]; present && order != nil {
			all = append(all, r.orderTerm(f, values[i]))
			values[order.number] = all[len(all)-1:]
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

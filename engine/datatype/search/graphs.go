package search

// Which indexes have HNSW graphs, and keeping vectors in their stores.

import (
	"encoding/binary"
	"hash/maphash"
	"runtime"
	"slices"
	"strings"

	"github.com/evald/evald/engine/datatype/search/ann"
)

// creation returns the arguments of the index's FT.CREATE.
func (ix *index) creation() string {
	line, _, _ := strings.Cut(ix.definition, "\n")
	return line
}

func (cat *Catalog) exact() bool { return cat.ExactVectors != nil && cat.ExactVectors() }

// noteGraphRow follows a change of an index's row or of its graphRow.
func (cat *Catalog) noteGraphRow(name string) {
	if row := cat.row(indexRow + name); row != nil {
		ix, marker := row.index, cat.row(graphRow+name)
		ix.approximate = marker != nil && marker.value == ix.creation() && slices.ContainsFunc(ix.fields, (*field).declaresGraph)
	}
}

func (f *field) declaresGraph() bool {
	return (f.vector.algorithm == "HNSW" || f.vector.algorithm == vamana) && !f.noIndex
}

func (cat *Catalog) wantsGraphs(ix *index) bool { return ix.approximate && !cat.exact() }

// setGraphs starts or stops the graphs of an index. No query may be running on it.
func (cat *Catalog) setGraphs(ix *index, on bool) {
	if cat.builders == nil && !cat.manualGraphs {
		cat.builders = make(ann.Builders, max(1, runtime.GOMAXPROCS(0)/2))
	}
	ix.hasGraphs, ix.builders = on, cat.builders
	for _, f := range ix.fields {
		if store := ix.terms[f.number].vectors; store != nil {
			store.StopGraph()
			ix.startGraph(f, store)
		}
	}
}

func (ix *index) startGraph(f *field, store *ann.Store) {
	if ix.hasGraphs && f.declaresGraph() {
		store.StartGraph(f.vector.graphEdges(), min(f.vector.construction, maxConstruction), ix.builders)
	}
}

// Close stops the goroutines that build graphs.
func (cat *Catalog) Close() {
	for _, ix := range cat.indexes {
		cat.setGraphs(ix, false)
	}
}

// vectorStatistics sums up the stores of an index. backlog counts the vectors that wait for a graph.
func (ix *index) vectorStatistics() (vectors, backlog, bytes int) {
	for _, dict := range ix.stores {
		if store := dict.vectors; store != nil {
			vectors, bytes = vectors+store.Len(), bytes+store.Memory()
			if graph := store.Graph(); graph != nil {
				backlog += graph.Backlog()
			}
		}
	}
	return vectors, backlog, bytes
}

// Building counts the indexes that cannot answer yet, or only slowly because more than a tenth of their graphs is missing.
func (cat *Catalog) Building() (n int) {
	for _, ix := range cat.indexes {
		if vectors, backlog, _ := ix.vectorStatistics(); ix.building || backlog > largeBacklog+vectors/10 {
			n++
		}
	}
	return n
}

// postVector adds a document to the term of a vector, whose text is a hash. Equal vectors share it, so a document that is indexed again
// keeps its place in the graph.
func (ix *index) postVector(d *document, f *field, blob string) uint32 {
	sum := binary.BigEndian.AppendUint64(make([]byte, 0, 16), maphash.String(ix.seed, blob))
	text := string(binary.BigEndian.AppendUint64(sum, maphash.String(ix.vectorSeed, blob)))
	dict := ix.terms[f.number]
	t := dict.get(text)
	if t == nil {
		if dict.vectors == nil {
			dict.vectors = ann.NewStore(f.vector.annMetric(), f.vector.dimensions)
			ix.startGraph(f, dict.vectors)
		}
		t = ix.newTerm(f, text)
		ix.vector = f.vector.decode(ix.vector[:0], blob)
		t.field = dict.vectors.Add(t.id, ix.vector)
	}
	t.add(d.id)
	return t.id
}

func (dict *dictionary) dropVector(t *term) {
	if dict.vectors.Remove(t.field); dict.vectors.Len() == 0 {
		dict.vectors.StopGraph()
		dict.vectors = nil
	}
}

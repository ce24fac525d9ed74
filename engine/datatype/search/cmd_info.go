package search

// The commands that describe indexes.

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

// Count returns the number of indexes.
func (cat *Catalog) Count() int { return len(cat.indexes) }

func (c *call) listIndexes() { c.replySet(c.cat.names(indexRow)) }

func (c *call) tagValues() {
	c.open()
	f := c.fieldOfKind(c.next("the field"), tagField)
	c.buildLimit = time.Duration(c.cat.setting("TIMEOUT")) * time.Millisecond
	c.acquireToRead()
	var tags []string
	c.ix.terms[f.number].ascend("", func(t *term) bool {
		if c.hold(valueSize); c.ix.current(c.state.all) || t.in(c.state.all) {
			tags = append(tags, t.text)
		}
		return true
	})
	c.replySet(tags)
}

// info does not wait for a build. node-redis reads the reply by position up to the stop words, so the statistics of
// structures that only RediSearch has are present, as 0 or nan.
func (c *call) info() {
	c.open()
	ix, done := c.ix, 1.0
	if !c.built() {
		c.x.KS.ReadViews(ix.view)
	} else if err := try(c.acquire); err != errIndexStopped {
		check(err)
	}
	failed, status := ix.failures, "OK"
	if ix.stopped != nil {
		done, failed.lastError, status = ix.stopped.progress, string(errIndexStopped), "OOM failure"
	} else if ix.building {
		done = ix.progress()
	}
	var attributes, statistics []value
	terms, keyType := 0, "HASH"
	for i, f := range ix.fields {
		attributes = append(attributes, f.describe(c.x.Reply.Proto()))
		statistics = append(statistics, pairs{"identifier", f.identifier, "attribute", f.name,
			"Index Errors", ix.terms[i].failures.describe()})
		if f.kind == textField {
			terms += ix.terms[i].tree.Len()
		}
	}
	if ix.json {
		keyType = "JSON"
	}
	vectors, backlog, vectorBytes := ix.vectorStatistics()
	const mb, zero = 1 << 20, double(0)
	inverted, nan := double(ix.termBytes)+double(ix.records)*recordSize, double(math.NaN())
	options, definition := []value{}, pairs{"key_type", keyType, "prefixes", listOf(ix.prefixes)}
	if ix.noHighlight {
		options = append(options, "NOHL")
	}
	if ix.filter != nil {
		definition = append(definition, "filter", ix.filter.text)
	}
	info := pairs{"index_name", ix.name, "index_options", options,
		"index_definition", append(definition, "default_score", double(ix.score), "default_language", ix.language),
		"attributes", attributes, "num_docs", ix.docs.count, "max_doc_id", int(ix.docs.last), "num_terms", terms,
		"num_records", ix.records, "inverted_sz_mb", inverted / mb, "vector_index_sz_mb", double(vectorBytes) / mb,
		"total_inverted_index_blocks", 0, "offset_vectors_sz_mb", zero, "doc_table_size_mb", double(ix.docBytes) / mb,
		"sortable_values_size_mb", zero, "key_table_size_mb", zero,
		"records_per_doc_avg", double(ix.records) / double(ix.docs.count), "bytes_per_record_avg", inverted / double(ix.records),
		"offsets_per_term_avg", nan, "offset_bits_per_record_avg", nan,
		"hash_indexing_failures", ix.failures.count, "indexing", int(truth(ix.building)), "percent_indexed", double(done),
		"gc_stats", pairs{"bytes_collected", zero, "total_ms_run", zero, "total_cycles", zero, "average_cycle_time_ms", nan},
		"cursor_stats", c.cursorStatistics()}
	if ix.ownStopwords {
		info = append(info, "stopwords_list", listOf(slices.Sorted(maps.Keys(ix.stopwords))))
	}
	c.reply(append(info, "total_index_memory_sz_mb", double(ix.memory())/mb, "vector_search", vectorSearch(c.cat.wantsGraphs(ix)),
		"vector_stats", pairs{"distinct_vectors", vectors, "graph_backlog", backlog, "graph_queries", ix.graphQueries},
		"dialect_stats", pairs{"dialect_1", ix.uses[1], "dialect_2", ix.uses[2], "dialect_3", ix.uses[3], "dialect_4", ix.uses[4]},
		"Index Errors", append(failed.describe(), "background indexing status", status), "field statistics", statistics))
}

func (f failures) describe() pairs {
	return pairs{"indexing failures", f.count, "last indexing error", cmp.Or(f.lastError, "N/A"),
		"last indexing error key", cmp.Or(f.lastKey, "N/A")}
}

func (f *field) describe(proto int) value {
	p := []value{"identifier", f.identifier, "attribute", f.name, "type", f.kind}
	switch v := f.vector; f.kind {
	case textField:
		p = append(p, "WEIGHT", double(f.weight))
	case tagField:
		p = append(p, "SEPARATOR", f.separator)
	case shapeField:
		p = append(p, "coord_system", "FLAT")
	case vectorField:
		p = append(p, "algorithm", v.algorithm, "data_type", v.element, "dim", v.dimensions, "distance_metric", v.metric)
		if v.algorithm == "HNSW" {
			p = append(p, "M", v.edges, "ef_construction", v.construction)
		} else if v.algorithm == vamana {
			p = append(append(p, "graph_max_degree", 2*v.edges, "construction_window_size", v.construction), v.hints...)
		}
	}
	var flags []value
	for _, flag := range f.flags() {
		if *flag.set {
			flags = append(flags, flag.name)
		}
	}
	if proto == 2 {
		return append(p, flags...)
	}
	return append(pairs(p), "flags", flags)
}

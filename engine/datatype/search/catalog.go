package search

import (
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/search/ann"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/prefix"
)

// The prefixes of stored rows. A name follows.
const (
	indexRow = string(namedrow.Search) + "i" // holds the quoted arguments of FT.CREATE and of each FT.ALTER, one command per line
	// An index that has this row, with the arguments of its FT.CREATE, searches its HNSW fields by graph. Release 0.2.0 promised exact
	// results, and neither writes nor reads it.
	graphRow   = string(namedrow.Search) + "g"
	aliasRow   = string(namedrow.Search) + "a" // holds the name of the index
	settingRow = string(namedrow.Search) + "c" // holds a decimal number
	wordRow    = string(namedrow.Search) + "d" // empty; the name is the decimal length of a dictionary's name, ":", that name and a word
	// A synonym has two rows. Their names have three parts, of which the first two are counted.
	groupRow  = string(namedrow.Search) + "s" // index, word and group; holds the word
	memberRow = string(namedrow.Search) + "m" // index, group and word; empty
)

// Catalog holds a keyspace's indexes, aliases, settings and dictionaries. Its commands need Attach.
type Catalog struct {
	Placement Placement // nil unless the server is a shard
	// Room and Log serve maxmemory. Without them, indexes grow without a limit.
	Room func() Room
	Log  *slog.Logger
	// ExactVectors, if set, reports whether all vector queries must be exact.
	ExactVectors func() bool
	// Parameter, if set, returns the value of a parameter that package searchsetting declares.
	Parameter func(name string) int

	ks       *engine.Keyspace
	rows     btree.Map[string, *catalogRow]
	bytes    int // of rows
	indexes  []*index
	covering prefix.Index[*index] // by the outermost prefixes of each, so a key finds an index once
	cursors  cursors
	created  int  // indexes so far; it assigns their views
	turn     int  // of the index that Step serves next
	evicting bool // eviction has had a turn since the memory exceeded the limit
	running  int  // commands; all but one are preempted

	backlog backlog
	peeked  []byte // a key, for queuedBytes

	builders     ann.Builders
	eagerness    int  // effort that a test adds to every step of a query, to have it preempted everywhere
	manualGraphs bool // a test builds the graphs step by step

	callbackWork int64 // ns that callbacks have spent on backlogs since the last Step

	contended  engine.ViewSet // writers wait for these, so no long query may begin on them
	graceTurns int            // until that ends
}

type catalogRow struct {
	value string
	index *index // of an indexRow
}

// Attach connects the catalog to a keyspace that is not loaded yet.
func (cat *Catalog) Attach(ks *engine.Keyspace) {
	cat.ks = ks
	ks.RegisterRows(namedrow.Search, cat)
}

func (cat *Catalog) row(name string) *catalogRow {
	row, _ := cat.rows.Get(name)
	return row
}

// names returns the sorted names that follow a prefix.
func (cat *Catalog) names(prefix string) (names []string) {
	cat.rows.Ascend(prefix, func(row string, _ *catalogRow) bool {
		name, ok := strings.CutPrefix(row, prefix)
		if ok {
			names = append(names, name)
		}
		return ok
	})
	return names
}

// find returns the index with this name or alias, or nil.
func (cat *Catalog) find(name string) *index {
	if alias := cat.row(aliasRow + name); alias != nil {
		name = alias.value
	}
	if row := cat.row(indexRow + name); row != nil {
		return row.index
	}
	return nil
}

func (cat *Catalog) newRow(name, value string) *catalogRow {
	row := &catalogRow{value: value}
	if name, ok := strings.CutPrefix(name, indexRow); ok {
		cat.created++
		row.index = newIndex(cat.ks, name, value, 1<<(cat.created%64))
	}
	return row
}

// put sets a row, or deletes it if row is nil.
func (cat *Catalog) put(name string, row *catalogRow) {
	if old, ok := cat.rows.Delete(name); ok {
		cat.bytes -= entrySize + len(name) + len(old.value)
		cat.indexes = slices.DeleteFunc(cat.indexes, func(ix *index) bool { return ix == old.index })
		if old.index != nil {
			cat.setGraphs(old.index, false)
			for _, p := range old.index.outermostPrefixes() {
				cat.covering.Remove(p, old.index)
			}
		}
	}
	if row != nil {
		cat.bytes += entrySize + len(name) + len(row.value)
		cat.rows.Set(name, row)
		if row.index != nil {
			cat.indexes = append(cat.indexes, row.index)
			for _, p := range row.index.outermostPrefixes() {
				cat.covering.Add(p, row.index)
			}
		}
	} else if name, ok := strings.CutPrefix(name, indexRow); ok {
		cat.cursors.closeIndex(name)
	}
	if kind := name[:min(len(name), len(indexRow))]; kind == indexRow || kind == graphRow {
		cat.noteGraphRow(name[len(kind):])
	}
	cat.ks.Observe(nil)
	if cat.rows.Len() > 0 {
		cat.ks.Observe(cat)
	}
}

// change is put as part of the running unit. An index that undo restores is still valid: the changes that it has missed
// are undone first.
func (cat *Catalog) change(name string, row *catalogRow) {
	old := cat.row(name)
	cat.ks.RunAlone()
	cat.ks.TouchRow([]byte(name), func() { cat.put(name, old) })
	cat.ks.Stats().Dirty++
	cat.put(name, row)
}

// Row implements engine.RowSource.
func (cat *Catalog) Row(name []byte) ([]byte, bool) {
	if row := cat.row(string(name)); row != nil {
		return []byte(row.value), true
	}
	return nil, false
}

// LoadRow implements engine.RowSource.
func (cat *Catalog) LoadRow(name, value []byte) error {
	cat.SetRow(name, value)
	return nil
}

// SetRow implements engine.RowSource.
func (cat *Catalog) SetRow(name, value []byte) {
	row := cat.newRow(string(name), string(value))
	if row.index != nil {
		row.index.established = true
	}
	cat.put(string(name), row)
}

// DropRow implements engine.RowSource.
func (cat *Catalog) DropRow(name []byte) { cat.put(string(name), nil) }

// Views implements engine.Observer.
func (cat *Catalog) Views(key []byte) (views engine.ViewSet) {
	for ix := range cat.covering.Matches(key) {
		views |= ix.view
	}
	return views
}

// Invalidate implements engine.Observer.
func (cat *Catalog) Invalidate(key []byte, removed bool) {
	for ix := range cat.covering.Matches(key) {
		if ix.stopped != nil {
			continue
		}
		if removed { // at once, so that eviction sees the memory that it frees
			ix.remove(ix.docs.find(string(key)))
			ix.setExpiry(string(key), 0)
		}
		ix.invalidate(key)
	}
}

// InvalidateAll implements engine.Observer.
func (cat *Catalog) InvalidateAll() {
	for _, ix := range cat.indexes {
		ix.reset()
	}
}

// InvalidateSlots implements engine.SlotObserver.
func (cat *Catalog) InvalidateSlots(changed func(slot int) bool) {
	for _, ix := range cat.indexes {
		if slot := ix.slot(); slot == AllSlots || changed(slot) {
			ix.reset()
			cat.cursors.closeIndex(ix.name)
		}
	}
}

// Flushing implements engine.Observer. As in RediSearch, a flush drops the definitions too, unless other shards use them.
func (cat *Catalog) Flushing() {
	if cat.distributed() {
		return
	}
	for _, name := range cat.names("") {
		if !strings.HasPrefix(name, settingRow) {
			cat.change(name, nil)
		}
	}
}

// Contended implements engine.Observer. The writers resume in the turn after the one in which the reader ends.
func (cat *Catalog) Contended(views engine.ViewSet) {
	cat.contended, cat.graceTurns = cat.contended|views, 2
}

// Memory implements engine.Observer.
func (cat *Catalog) Memory() (n int64) {
	for _, ix := range cat.indexes {
		n += ix.memory()
	}
	return n + int64(cat.bytes+cat.cursors.bytes)
}

// Behind reports whether Step has work.
func (cat *Catalog) Behind() bool {
	return cat.graceTurns > 0 || cat.resumable() != nil ||
		slices.ContainsFunc(cat.indexes, func(ix *index) bool { return ix.behind() || ix.hasGraphs != cat.wantsGraphs(ix) })
}

const (
	stepBudget    = int64(300 * time.Microsecond)
	maxStepBudget = int64(10 * time.Millisecond)
	largeBacklog  = 1024 // invalid keys
)

// Step builds and updates indexes for a short time. No unit may be preempted. Under a large backlog, the time grows with
// the ns that the loop's turn took, so that writers do not outrun the indexes and their memory accounting.
func (cat *Catalog) Step(nanotime func() int64, turn int64) {
	cat.graceTurns, cat.callbackWork = max(0, cat.graceTurns-1), 0
	cat.backlog.worst = 0
	if cat.graceTurns == 0 {
		cat.contended = 0
	}
	if ix := cat.resumable(); ix != nil {
		cat.Log.Info("Building a search index again: there may be enough memory", "index", ix.name)
		ix.reset()
	}
	for _, ix := range cat.indexes {
		if ix.hasGraphs != cat.wantsGraphs(ix) {
			cat.setGraphs(ix, !ix.hasGraphs)
		}
	}
	budget := stepBudget
	if slices.ContainsFunc(cat.indexes, func(ix *index) bool { return len(ix.queue) > largeBacklog }) {
		budget = min(budget+8*turn, maxStepBudget)
	}
	end := nanotime() + budget
	for range cat.indexes {
		cat.turn = (cat.turn + 1) % len(cat.indexes)
		ix := cat.indexes[cat.turn]
		for ix.behind() {
			if !cat.advance(ix, false) || nanotime() >= end {
				return
			}
		}
	}
}

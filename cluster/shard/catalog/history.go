package catalog

// What a catalog records about the changes that it contains. These records are ordinary rows, so every shard has them.

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine/namedrow"
)

const (
	historyRow = "Chistory"
	// markPrefix and a subject name the row that has the version of the subject's last change, in the form of VersionRow.
	markPrefix = "Cmark:"

	maxTerms = 128
	maxMarks = 4096
)

// IsRecord reports whether a row describes the catalog's changes. Only a Source writes those rows, and all shards copy them.
func IsRecord(name string) bool { return name == historyRow || strings.HasPrefix(name, markPrefix) }

// subject names the rows that a merge takes from one side as a whole, because they refer to each other.
func subject(row string) string {
	switch row[0] {
	case namedrow.User:
		return "user " + row[1:]
	case namedrow.Parameter:
		return "parameter " + row[1:]
	case namedrow.Library, namedrow.Version, namedrow.Trigger:
		return "libraries"
	case namedrow.Script, namedrow.ScriptName, namedrow.Catalog: // the last records SCRIPT FLUSH
		return "scripts"
	case namedrow.Search:
		return "search indexes"
	case namedrow.TimeZones:
		return "time zones"
	}
	return "rows " + row[:1]
}

// A history is the set of versions whose changes a catalog contains: a version vector with an entry for each term of shard 0.
type history struct {
	Stamp uint64            // of the newest term. Its entry is stored in VersionRow, so historyRow changes only once in a term
	Ends  map[uint64]uint64 // by stamp, the last number of each term
	// Base is where the history begins. Every version with a lower number is presumed to precede it.
	Base Version
	// Unmarked is a version after which every change has a mark.
	Unmarked Version
}

// parseHistory reads the historyRow of a catalog with version v. If the row does not describe v, the history begins at v.
func parseHistory(row []byte, v Version) history {
	var h history
	if json.Unmarshal(row, &h) != nil || h.Stamp != v.Stamp || h.Ends == nil {
		h = history{Ends: map[uint64]uint64{}, Base: v, Unmarked: v}
	}
	h.add(v)
	return h
}

func (h *history) add(v Version) {
	if v.Stamp != 0 {
		h.Ends[v.Stamp] = max(h.Ends[v.Stamp], v.Number)
	}
}

// lists reports whether the catalog is known to contain v. includes also accepts what is only presumed.
func (h *history) lists(v Version) bool    { return v == h.Base || v.Number <= h.Ends[v.Stamp] }
func (h *history) includes(v Version) bool { return v.Number < h.Base.Number || h.lists(v) }

func (h *history) join(other *history) {
	for stamp, number := range other.Ends {
		h.add(Version{number, stamp})
	}
	h.raiseBase(other.Base)
}

func (h *history) raiseBase(v Version) {
	if v.Number > h.Base.Number {
		h.Base = v
	}
}

// row forgets the oldest terms beyond maxTerms, and returns the stored form.
func (h *history) row() Row {
	stamps := slices.SortedFunc(maps.Keys(h.Ends), func(a, b uint64) int {
		return cmp.Or(cmp.Compare(h.Ends[a], h.Ends[b]), cmp.Compare(a, b))
	})
	for _, stamp := range stamps[:max(0, len(stamps)-maxTerms)] {
		h.raiseBase(Version{h.Ends[stamp], stamp})
		delete(h.Ends, stamp)
	}
	value, _ := json.Marshal(h) // plain data
	return Row{Name: historyRow, Value: value}
}

func (s *Source) readMarks() {
	s.marks = map[string]Version{}
	for _, name := range s.state.Names() {
		if subject, ok := strings.CutPrefix(name, markPrefix); ok {
			value, _ := s.state.Get(name)
			s.marks[subject] = ParseVersion(value)
		}
	}
}

// mark records that the current version has changed a subject.
func (s *Source) mark(subject string) {
	v := s.state.Version()
	s.marks[subject] = v
	s.state.Put(Row{Name: markPrefix + subject, Value: v.Encode()})
	if len(s.marks) <= s.markLimit {
		return
	}
	for _, old := range slices.Sorted(maps.Keys(s.marks)) { // a deleted user's mark would otherwise stay forever
		if s.marks[old].Number+uint64(s.markLimit/2) <= v.Number {
			delete(s.marks, old)
			s.state.Put(Row{Name: markPrefix + old, Deleted: true})
		}
	}
	s.restart(v)
}

// restart makes the current version the first in the journal, so every shard gets the whole catalog. The marks describe all changes after
// unmarked.
func (s *Source) restart(unmarked Version) {
	s.history.Unmarked = unmarked
	s.state.Put(s.history.row())
	s.journal = []change{{version: s.state.Version()}}
}

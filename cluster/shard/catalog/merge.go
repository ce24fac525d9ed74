package catalog

// How a shard 0 that has returned to an older state gets back the changes that another shard still has.

import (
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine/namedrow"
)

// An Offer is the whole catalog of another shard, with its records.
type Offer struct {
	Version Version
	Rows    []Row
}

// A Merge is the outcome of Source.Merge.
type Merge struct {
	Done bool // false: shard 0 had all changes of the offer
	// Overridden lists the subjects, such as "user ann" or "libraries", in which the offer has replaced changes of shard 0.
	Overridden []string
}

// lacks reports whether a shard's version has changes that this catalog has lost.
func (s *Source) lacks(have Version) bool {
	if have.Stamp == 0 { // only its number tells where it comes from
		return have.Number > s.state.Version().Number
	}
	return !s.history.includes(have)
}

// Merge adds the changes of an offer to the catalog.
//
// The old copy of shard 0 may have accepted changes of its own, which no client has seen confirmed. A subject that only it has changed
// stays as it is. If both sides have changed a subject, the offer wins: the other change was made to outdated rows, and could bring back a
// revoked password. Only the deletion of a user always stands.
func (s *Source) Merge(o Offer) (m Merge) {
	if !s.lacks(o.Version) {
		return m
	}
	rows := map[string][]byte{}
	for _, row := range o.Rows {
		rows[row.Name] = row.Value
	}
	theirs := parseHistory(rows[historyRow], o.Version)
	delete(rows, historyRow)
	delete(rows, VersionRow)

	names := slices.AppendSeq(s.state.Names(), maps.Keys(rows))
	slices.Sort(names)
	s.merging = true
	for _, name := range slices.Compact(names) {
		if name == historyRow {
			continue
		}
		about, isMark := strings.CutPrefix(name, markPrefix)
		if !isMark {
			about = subject(name)
		}
		own := s.marks[about]
		changed := own.Number > s.history.Base.Number && !theirs.lists(own)
		if changed && !theirs.includes(own) && s.keeps(about, &theirs, ParseVersion(rows[markPrefix+about])) {
			continue
		}
		value, exists := rows[name]
		if put(s.state, Row{name, value, !exists}) && changed && !isMark {
			m.Overridden = append(m.Overridden, about)
		}
	}
	s.merging = false

	s.history.join(&theirs)
	s.advance(max(s.state.Version().Number, o.Version.Number), "")
	s.readMarks()
	s.restart(theirs.Unmarked) // the catalog now differs from theirs only in subjects that have a mark
	s.merged = s.state.Version().Number
	slices.Sort(m.Overridden)
	return Merge{true, slices.Compact(m.Overridden)}
}

// keeps reports whether shard 0's change of a subject stands. mark is the other side's last change of it, if that is recorded.
func (s *Source) keeps(subject string, theirs *history, mark Version) bool {
	if user, ok := strings.CutPrefix(subject, "user "); ok {
		if _, exists := s.state.Get(string(namedrow.User) + user); !exists {
			return true
		}
	}
	return s.history.includes(theirs.Unmarked) && s.history.includes(mark)
}

// Superseded reports whether a merge has followed a version of this term. A command that ended at that version has run on outdated rows.
func (s *Source) Superseded(number uint64) bool { return number < s.merged }

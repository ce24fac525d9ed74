// Package catalog copies what all shards share, such as libraries and users, from shard 0 to the others.
//
// The leader of every other shard keeps telling shard 0's leader its durable version, and gets the rows that have changed
// since. That request is also the acknowledgement. If the version has changes that shard 0 lacks, shard 0 asks for that shard's
// catalog and merges it (history.go, merge.go). The logic has no I/O or clock; service.go runs it.
package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
)

// A Version identifies a state of the catalog. The zero Version means that the shard has none yet.
type Version struct {
	Number uint64
	Stamp  uint64 // random for each term of shard 0, because an older copy of it uses numbers again
}

// VersionRow is the named row that has a shard's Version: its number and stamp, in decimal.
const VersionRow = "Cversion"

// ParseVersion reads the value of VersionRow. It returns the zero Version for anything else.
func ParseVersion(value []byte) (v Version) {
	if _, err := fmt.Sscan(string(value), &v.Number, &v.Stamp); err != nil {
		return Version{}
	}
	return v
}

// Encode returns the value of VersionRow.
func (v Version) Encode() []byte { return fmt.Append(nil, v.Number, v.Stamp) }

// A Row is the new state of a named row.
type Row struct {
	Name    string
	Value   []byte
	Deleted bool
}

// An Update takes a shard from one version to another.
type Update struct {
	From, To Version
	Full     bool // Rows are the whole catalog
	Wanted   bool // shard 0 has lost changes that the receiver has, and asks for an Offer
	Reverts  bool // a shard 0 of release 0.8.0 has lost such changes, and undoes them
	Rows     []Row
}

// State is one shard's catalog. Changes that are made together commit together.
type State interface {
	Version() Version
	SetVersion(Version)
	Names() []string
	Get(name string) (value []byte, ok bool)
	Put(Row)
}

// put stores a row and returns true, unless it is equal already. So no index is rebuilt without need.
func put(s State, row Row) bool {
	old, ok := s.Get(row.Name)
	if ok != row.Deleted && bytes.Equal(old, row.Value) {
		return false
	}
	s.Put(row)
	return true
}

// Apply applies the update, unless it is for another version.
func (u *Update) Apply(s State) {
	if u.From != s.Version() || u.To.Number <= u.From.Number {
		return
	}
	sent := map[string]bool{}
	for _, row := range u.Rows {
		sent[row.Name] = true
		put(s, row)
	}
	if u.Full {
		for _, name := range s.Names() {
			if !sent[name] {
				s.Put(Row{Name: name, Deleted: true})
			}
		}
	}
	s.SetVersion(u.To)
}

// A Source is shard 0's leader for one term. Its journal is not durable: a shard whose version that lacks gets everything.
type Source struct {
	state   State
	stamp   uint64
	journal []change // the last one has the current version
	limit   int      // of its length
	acked   map[int]uint64

	history   history
	marks     map[string]Version // by subject
	markLimit int
	merging   bool
	merged    uint64 // the version that the last merge has made
}

type change struct {
	version Version
	name    string
}

// NewSource begins a term.
func NewSource(s State, random func() uint64) *Source {
	row, _ := s.Get(historyRow)
	src := &Source{state: s, stamp: random() | 1, journal: []change{{version: s.Version()}}, limit: 1 << 14, acked: map[int]uint64{},
		history: parseHistory(row, s.Version()), markLimit: maxMarks}
	src.readMarks()
	return src
}

// Changed raises the version, as part of the change to the named row. It ignores the rows that the Source itself is writing.
func (s *Source) Changed(name string) {
	if s.merging || IsRecord(name) {
		return
	}
	if len(s.journal) >= s.limit {
		s.journal = slices.Delete(s.journal, 0, s.limit/2)
	}
	s.advance(s.state.Version().Number, name)
	s.mark(subject(name))
}

func (s *Source) advance(past uint64, name string) {
	v := Version{past + 1, s.stamp}
	s.history.add(v)
	if s.history.Stamp != s.stamp {
		s.history.Stamp = s.stamp
		s.state.Put(s.history.row())
	}
	s.state.SetVersion(v)
	s.journal = append(s.journal, change{v, name})
}

// Pull notes a shard's durable version and returns what it lacks. The update may leave only when the state is durable.
func (s *Source) Pull(shard int, have Version) Update {
	if s.lacks(have) {
		s.acked[shard] = 0
		return Update{From: have, To: have, Wanted: true}
	}
	at, known := slices.BinarySearchFunc(s.journal, have.Number, func(c change, n uint64) int { return cmp.Compare(c.version.Number, n) })
	known = known && s.journal[at].version == have && have.Number != 0
	var names []string
	if known {
		s.acked[shard] = max(s.acked[shard], have.Number)
		for _, c := range s.journal[at+1:] {
			if c.name != "" {
				names = append(names, c.name, markPrefix+subject(c.name))
			}
		}
		if have.Stamp != s.state.Version().Stamp {
			names = append(names, historyRow)
		}
	} else {
		if have.Number >= s.state.Version().Number { // versions never fall; a deposed leader cannot commit this
			s.advance(have.Number, "")
		}
		s.acked[shard], names = 0, s.state.Names()
	}
	slices.Sort(names)
	u := Update{From: have, To: s.state.Version(), Full: !known}
	for _, name := range slices.Compact(names) {
		value, ok := s.state.Get(name)
		u.Rows = append(u.Rows, Row{name, value, !ok})
	}
	return u
}

// Lagging returns which of so many shards are not known to have a version.
func (s *Source) Lagging(shards int, number uint64) (list []int) {
	for shard := range s.acked {
		shards = max(shards, shard+1)
	}
	for shard := 1; shard < shards; shard++ {
		if s.acked[shard] < number {
			list = append(list, shard)
		}
	}
	return list
}

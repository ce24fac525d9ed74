// Package catalog copies what all shards share, such as libraries and users, from shard 0 to the others.
//
// The leader of every other shard keeps telling shard 0's leader its durable version, and gets the rows that have changed
// since. That request is also the acknowledgement. This file has the logic, without I/O or a clock; service.go runs it.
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
	Stamp  uint64 // random: a shard 0 that was recovered from an older state uses numbers again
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
	Reverts  bool // shard 0 has lost changes that the receiver has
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

// Apply applies the update, unless it is for another version. Rows that are equal already are left alone, so that no index
// is rebuilt.
func (u *Update) Apply(s State) {
	if u.From != s.Version() || u.To.Number <= u.From.Number {
		return
	}
	sent := map[string]bool{}
	for _, row := range u.Rows {
		sent[row.Name] = true
		if old, ok := s.Get(row.Name); ok == row.Deleted || !bytes.Equal(old, row.Value) {
			s.Put(row)
		}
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

// A Source is shard 0's leader for one term. It keeps nothing durable: a shard whose version its journal lacks gets everything.
type Source struct {
	state   State
	random  func() uint64
	journal []change // the last one has the current version
	limit   int      // of its length
	acked   map[int]uint64
}

type change struct {
	version Version
	name    string
}

// NewSource begins a term.
func NewSource(s State, random func() uint64) *Source {
	return &Source{state: s, random: random, journal: []change{{version: s.Version()}}, limit: 1 << 14, acked: map[int]uint64{}}
}

// Changed raises the version, as part of the change to the named row.
func (s *Source) Changed(name string) {
	if len(s.journal) >= s.limit {
		s.journal = slices.Delete(s.journal, 0, s.limit/2)
	}
	s.advance(s.state.Version().Number, name)
}

func (s *Source) advance(past uint64, name string) {
	v := Version{past + 1, s.random()}
	s.state.SetVersion(v)
	s.journal = append(s.journal, change{v, name})
}

// Pull notes a shard's durable version and returns what it lacks. The update may leave only when the state is durable.
func (s *Source) Pull(shard int, have Version) Update {
	at, known := slices.BinarySearchFunc(s.journal, have.Number, func(c change, n uint64) int { return cmp.Compare(c.version.Number, n) })
	known = known && s.journal[at].version == have && have.Number != 0
	reverts := !known && have.Stamp != 0 && have.Number >= s.state.Version().Number
	var names []string
	if known {
		s.acked[shard] = max(s.acked[shard], have.Number)
		for _, c := range s.journal[at+1:] {
			names = append(names, c.name)
		}
	} else {
		s.acked[shard], names = 0, s.state.Names()
		if have.Number >= s.state.Version().Number { // versions never fall; a deposed leader cannot commit this
			s.advance(have.Number, "")
		}
	}
	slices.Sort(names)
	u := Update{From: have, To: s.state.Version(), Full: !known, Reverts: reverts}
	for _, name := range slices.Compact(names) {
		if name != "" {
			value, ok := s.state.Get(name)
			u.Rows = append(u.Rows, Row{name, value, !ok})
		}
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

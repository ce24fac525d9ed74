// Package topo decides what shards announce, how announcements merge, and which shards shard 0 admits. It has no I/O,
// clock or goroutine.
package topo

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/bits"
	"reflect"
	"slices"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
)

// MaxShards bounds shard numbers, those of removed shards included.
const MaxShards = 4096

// A Record is one announcement of a shard's leader. It is never changed.
type Record struct {
	shard.Shard
	Generation uint64 // of the shard's Entry
	Seq        uint64 // orders the records of one term
}

// newer also prefers a record to its copy without Format, which an older release may have stored.
func (r *Record) newer(old *Record) bool {
	return old == nil || cmp.Or(cmp.Compare(r.Generation, old.Generation), cmp.Compare(r.Term, old.Term), cmp.Compare(r.Seq, old.Seq),
		cmp.Compare(r.Format, old.Format)) > 0
}

// An Update is the message between processes, and the stored form of a Table.
type Update struct {
	Registry *Registry `json:",omitempty"`
	Records  []*Record `json:",omitempty"`
	// Unclaimed has, by their last owner, the slots that are between two shards.
	Unclaimed map[int]slots.Set `json:",omitempty"`
}

// UnmarshalJSON refuses shard numbers that are out of range.
func (u *Update) UnmarshalJSON(text []byte) error {
	type plain Update
	if err := json.Unmarshal(text, (*plain)(u)); err != nil {
		return err
	}
	if slices.ContainsFunc(u.Records, func(r *Record) bool { return r == nil || r.Number < 0 || r.Number >= MaxShards }) ||
		u.Registry != nil && len(u.Registry.Entries) > MaxShards {
		return errors.New("invalid shard number")
	}
	return nil
}

// A Table is what one process has heard. Updates may arrive in any order, and more than once.
type Table struct {
	Registry *Registry // nil until shard 0 has been heard
	records  []*Record // by number; nil: not heard
	owner    [slots.Count]uint16
	own      *Record // nil unless this process leads
	seq      uint64
}

// Record returns the newest record of a shard, or nil.
func (t *Table) Record(number int) *Record {
	if number >= len(t.records) {
		return nil
	}
	return t.records[number]
}

// Merge takes what is newer in u, and reports whether there was any.
func (t *Table) Merge(u Update) (changed bool) {
	first := t.Registry == nil
	if u.Registry != nil && u.Registry.Version > t.Version() {
		t.Registry, changed = u.Registry, true
	}
	for _, r := range u.Records {
		if r.newer(t.Record(r.Number)) {
			t.records = append(t.records, make([]*Record, max(0, r.Number+1-len(t.records)))...)
			t.records[r.Number], changed = r, true
		}
	}
	for number, set := range u.Unclaimed {
		if first && number >= 0 && number < len(t.records) {
			t.assign(set, number)
		}
	}
	return changed
}

// Version returns the version of the registry, or 0.
func (t *Table) Version() uint64 {
	if t.Registry == nil {
		return 0
	}
	return t.Registry.Version
}

func (t *Table) assign(set slots.Set, number int) {
	for i, word := range &set {
		for ; word != 0; word &= word - 1 {
			t.owner[64*i+bits.TrailingZeros64(word)] = uint16(number)
		}
	}
}

// shards returns every shard by number. The registry stands in for one that has not announced itself.
func (t *Table) shards() []shard.Shard {
	list := make([]shard.Shard, 0, max(len(t.records), len(cmp.Or(t.Registry, &Registry{}).Entries)))
	for i := 0; i == 0 || i < len(t.records) || t.Registry.Entry(i) != nil; i++ {
		s, r, e := shard.Shard{Number: i}, t.Record(i), t.Registry.Entry(i)
		switch {
		case e != nil && e.Removed:
			s.Removed = true
		case r != nil && (e == nil || r.Generation >= e.Generation):
			s = r.Shard
			s.Nodes = slices.Clone(s.Nodes)
		case e != nil && e.Seed.ID != 0:
			s.Nodes, s.Leader, s.Format = []cluster.Node{e.Seed}, e.Seed.ID, e.Format
		}
		list = append(list, s)
	}
	return list
}

// Topology gives each slot to the claimant with the highest epoch, and returns the result.
func (t *Table) Topology() *shard.Topology {
	list := t.shards()
	order := make([]*shard.Shard, len(list))
	for i := range list {
		order[i] = &list[i]
	}
	slices.SortStableFunc(order, func(a, b *shard.Shard) int { return cmp.Compare(a.Epoch, b.Epoch) })
	for _, s := range order {
		t.assign(s.Slots, s.Number)
	}
	return &shard.Topology{Shards: list, Owner: t.owner}
}

// Unclaimed returns the slots that no shard claims, not counting the shard except.
func (t *Table) Unclaimed(except int) slots.Set {
	rest := slots.All()
	for _, s := range t.shards() {
		if s.Number != except {
			rest = rest.Without(s.Slots)
		}
	}
	return rest
}

// Snapshot returns the update that makes an empty table equal to t.
func (t *Table) Snapshot() Update {
	u := Update{Registry: t.Registry, Unclaimed: map[int]slots.Set{},
		Records: slices.DeleteFunc(slices.Clone(t.records), func(r *Record) bool { return r == nil })}
	rest := t.Unclaimed(-1)
	for slot, owner := range &t.owner {
		if owner != 0 && rest.Has(slot) {
			set := u.Unclaimed[int(owner)]
			set.Add(slot)
			u.Unclaimed[int(owner)] = set
		}
	}
	return u
}

// CheckFormat is shard.Shard.CheckFormat for the newest announcement of a shard, if there is one.
func (t *Table) CheckFormat(number int) error {
	if r := t.Record(number); r != nil {
		return r.CheckFormat()
	}
	return nil
}

// Lead says that this process leads s, and reports whether that is news. Replication progress is not announced.
func (t *Table) Lead(s shard.Shard, generation uint64) bool {
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Nodes {
		n := &s.Nodes[i]
		n.Match, n.Lag, n.Behind, n.Unproven = 0, 0, 0, false
	}
	if t.own != nil && t.own.Generation == generation && reflect.DeepEqual(t.own.Shard, s) {
		return false
	}
	t.seq++
	t.own = &Record{s, generation, t.seq}
	t.Merge(Update{Records: []*Record{t.own}})
	return true
}

// Resign ends the announcements, and reports whether there were any.
func (t *Table) Resign() bool {
	led := t.Leads()
	t.own = nil
	return led
}

// Leads reports whether this process announces its shard.
func (t *Table) Leads() bool { return t.own != nil }

// A Peer is a process of some shard.
type Peer struct {
	Shard    int
	ID       uint64
	Host     string
	Port     int
	PeerPort int // see cluster.Node
}

// PeerOf returns the Peer that is a node of a shard.
func PeerOf(shard int, n cluster.Node) Peer { return Peer{shard, n.ID, n.Host, n.Port, n.PeerPort} }

// Node returns the process's id and address.
func (p Peer) Node() cluster.Node {
	return cluster.Node{ID: p.ID, Host: p.Host, Port: p.Port, PeerPort: p.PeerPort}
}

// Peers returns all known processes.
func (t *Table) Peers() []Peer {
	list := make([]Peer, 0, 3*len(t.records))
	for _, s := range t.shards() {
		for _, n := range s.Nodes {
			list = append(list, PeerOf(s.Number, n))
		}
	}
	return list
}

// Audience returns the processes to which this one announces.
func (t *Table) Audience() []Peer {
	if t.own == nil {
		return nil
	}
	return slices.DeleteFunc(t.Peers(), func(p Peer) bool { return p.ID == t.own.Leader })
}

// A Cursor is what the other end of a connection has. The receiver starts the connection by sending one.
type Cursor struct {
	Seq      uint64 `json:"-"`
	Registry uint64
}

// Next returns what a connection must carry next, if anything, and advances c. Only shard 0 sends the registry.
func (t *Table) Next(c *Cursor) (u Update, ok bool) {
	if t.own == nil {
		return u, false
	}
	if c.Seq != t.own.Seq {
		u.Records, c.Seq = []*Record{t.own}, t.own.Seq
	}
	if t.own.Number == 0 && c.Registry < t.Version() {
		u.Registry, c.Registry = t.Registry, t.Version()
	}
	return u, u.Records != nil || u.Registry != nil
}

package topo

// The registry of shards, which shard 0 stores in its log.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/engine/storeformat"
)

// A Registry lists all shards there have been. It is never changed: a new one replaces it.
type Registry struct {
	Cluster string // as in every shard's ownership row
	// Incarnation is new in a restored copy of the cluster. Processes of different incarnations refuse each other.
	Incarnation string
	Version     uint64
	Entries     []Entry // by number
}

// A Place says which supervisors run a shard, and in which of their directories.
type Place struct {
	Machines string `json:",omitempty"` // the first address that they had; "" for those of shard 0
	Index    int
}

// An Entry describes one shard.
type Entry struct {
	Place
	Group      string       // id of its Raft group or its unreplicated directory; "" until it has enrolled
	Generation uint64       // rises when another group takes over
	Seed       cluster.Node // the node that enrolled
	Format     byte         `json:",omitempty"` // of that node; see Enrollment
	Slots      slots.Set    // with which an empty store starts,
	Epoch      uint64       // and their epoch
	Removed    bool         `json:",omitempty"`
}

// NewRegistry divides all slots among count shards, with the boundaries that redis-cli --cluster create chooses.
func NewRegistry(id string, count int) *Registry {
	r := &Registry{Cluster: id}
	bound := func(i int) int { return (2*i*slots.Count + count) / (2 * count) }
	for i := range count {
		r.Entries = append(r.Entries, Entry{Place: Place{Index: i}, Epoch: 1,
			Slots: slots.Of(slots.Range{First: bound(i), Last: bound(i+1) - 1})})
	}
	return r
}

// Entry returns the entry of a shard, or nil. r may be nil.
func (r *Registry) Entry(number int) *Entry {
	if r == nil || number < 0 || number >= len(r.Entries) {
		return nil
	}
	return &r.Entries[number]
}

// Find returns the number of a group's shard, or -1. r may be nil.
func (r *Registry) Find(group string) int {
	if r == nil || group == "" {
		return -1
	}
	return slices.IndexFunc(r.Entries, func(e Entry) bool { return e.Group == group })
}

func (r *Registry) next() *Registry {
	return &Registry{r.Cluster, r.Incarnation, r.Version + 1, slices.Clone(r.Entries)}
}

// TakeOver makes group shard 0. A new incarnation forgets every address.
func (r *Registry) TakeOver(group, incarnation string) *Registry {
	r = r.next()
	if r.Incarnation != incarnation {
		r.Incarnation = incarnation
		for i := range r.Entries {
			r.Entries[i].Seed = cluster.Node{}
		}
	}
	r.Entries[0].Group = group
	r.Entries[0].Generation++
	return r
}

// Remove marks a shard as removed.
func (r *Registry) Remove(number int) *Registry {
	r = r.next()
	e := &r.Entries[number]
	*e = Entry{Place: e.Place, Group: e.Group, Removed: true}
	return r
}

// A Claim is the ownership row that a store already has.
type Claim struct {
	Cluster string
	Shard   int
	Epoch   uint64
}

// An Enrollment asks shard 0 for a shard number.
type Enrollment struct {
	Place
	Group string
	Node  cluster.Node
	Claim *Claim // nil: the store is empty
	Reset int    // the shard whose loss the operator accepts, or 0
	// Format is the newest store format that the node reads, and so the format of the group that it has bootstrapped.
	Format byte `json:",omitempty"`

	References []string `json:",omitempty"` // see mesh.Admission
}

// Lost returns the refusal of an empty directory in the place of a shard that owns slots.
func Lost(number int) error {
	if number == 0 {
		return fmt.Errorf("the data of shard %d, which holds the catalog, is missing: put it back, or rebuild it with "+
			"evald cluster recover", number)
	}
	return fmt.Errorf("the data of shard %d is missing: put its directory back, rebuild it with evald cluster recover, or start "+
		"once with --reset-shard %[1]d to serve its slots without their keys", number)
}

// ErrOutdated is wrapped by the error of CheckAge.
var ErrOutdated = errors.New("predates a slot move")

// CheckAge refuses a store that lacks a slot move which the shard, or the new owner of one of its slots, has announced.
func (t *Table) CheckAge(number int, epoch uint64, owned slots.Set) error {
	for _, r := range t.records {
		if r != nil && r.Epoch > epoch && (r.Number == number || owned.Without(r.Slots) != owned) {
			return fmt.Errorf("this copy of shard %d %w (epoch %d, not %d): use a newer one, or pass it to "+
				"evald cluster recover --from", number, ErrOutdated, epoch, r.Epoch)
		}
	}
	return nil
}

// Enroll returns a registry that contains q's group. It is idempotent. running reports whether a shard's leader is
// connected.
func (t *Table) Enroll(r *Registry, q Enrollment, running func(number int) bool) (*Registry, error) {
	if r.Find(q.Group) >= 0 {
		return r, nil
	}
	if q.Format < storeformat.Minimum {
		return nil, fmt.Errorf("this node does not read store format %d: %s", storeformat.Minimum, storeformat.UpgradeAdvice)
	}
	if format := shard.CommonFormat(t.shards(), -1); format > q.Format {
		return nil, fmt.Errorf("the cluster has store format %d, which this release of evald does not read: upgrade this node", format)
	}
	r = r.next()
	number := slices.IndexFunc(r.Entries, func(e Entry) bool { return e.Place == q.Place && !e.Removed })
	switch reset := r.Entry(q.Reset); {
	case q.Claim != nil:
		number = q.Claim.Shard
	case number >= 0:
	case q.Reset == 0:
		number, r.Entries = len(r.Entries), append(r.Entries, Entry{})
	case reset == nil:
		return nil, fmt.Errorf("--reset-shard: the cluster has no shard %d", q.Reset)
	case reset.Machines == q.Machines:
		return nil, fmt.Errorf("--reset-shard %d replaces one shard, and this directory would add another: use evald cluster recover "+
			"to replace several, or drop the flag to add one", q.Reset)
	default: // a replacement with a new address
		number = q.Reset
	}
	e, last := r.Entry(number), t.Record(max(number, 0))
	switch {
	case number >= MaxShards:
		return nil, fmt.Errorf("all %d shard numbers are used", MaxShards)
	case e == nil || number == 0 || q.Claim != nil && q.Claim.Cluster != r.Cluster:
		return nil, fmt.Errorf("the directory holds shard %d of another cluster: use an empty one", number)
	case e.Removed:
		return nil, fmt.Errorf("shard %d was removed from the cluster: delete its directory", number)
	case running(number):
		return nil, fmt.Errorf("shard %d is already running with another directory", number)
	case q.Claim != nil:
		if err := t.CheckAge(number, q.Claim.Epoch, slots.Set{}); err != nil {
			return nil, err
		}
	case e.Group == "":
	case t.Unclaimed(number).Len() == 0:
		e.Slots = slots.Set{}
	case q.Reset != number:
		return nil, Lost(number)
	case last == nil || last.Slots != t.Unclaimed(number):
		return nil, fmt.Errorf("cannot reset shard %d, because its slots are uncertain: use evald cluster recover", number)
	default:
		e.Slots = last.Slots
	}
	if last != nil {
		e.Epoch = last.Epoch + 1
	}
	e.Place, e.Group, e.Seed, e.Format = q.Place, q.Group, q.Node, q.Format
	e.Generation++
	return r, nil
}

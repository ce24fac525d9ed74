package recovery

// What the recovery command and a running shard say to each other, as JSON.

import (
	"errors"
	"reflect"

	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
)

// A Report is the reply to CLUSTER INSPECT.
type Report struct {
	Number    int
	Copy      *Copy // nil unless the node is its shard's leader
	Databases int
	Known     topo.Update
	Connected []int // the other shards whose leaders are connected to this node
	Rows      []Row `json:",omitempty"` // of the catalog, on request
}

// A Row is a named row. Names need not be UTF-8.
type Row struct{ Name, Value []byte }

// Examine describes the keyspace of a shard.
func Examine(ks *engine.Keyspace) *Copy {
	c := &Copy{Ownership: *ks.Ownership(), Time: ks.NowMicros()}
	for slot := range slots.Count {
		if u := ks.SlotUsage(slot); u.Keys+u.Records > 0 {
			c.Held.Add(slot)
		}
	}
	return c
}

// An Assignment is the argument of CLUSTER ASSIGN. It gives a running shard its slots and ends its handovers.
type Assignment struct {
	Expected engine.Ownership // on which the plan rests
	Epoch    uint64
	Slots    slots.Set
}

// Assignment returns the request for a shard whose action is Assign.
func (s *Shard) Assignment() Assignment { return Assignment{s.Base.Ownership, s.Epoch, s.Slots} }

// ErrChanged says that a plan is out of date.
var ErrChanged = errors.New("the shard has changed since it was examined")

// Same reports whether two ownerships differ at most in what is left to purge.
func Same(a, b engine.Ownership) bool {
	a.Leftover = b.Leftover
	return reflect.DeepEqual(a, b)
}

// Apply returns the ownership that replaces old. The shard must then restart its move.Machine.
func (a *Assignment) Apply(old *engine.Ownership) (*engine.Ownership, error) {
	if !Same(*old, a.Expected) {
		return nil, ErrChanged
	}
	if a.Epoch <= old.Epoch {
		return nil, errors.New("the epoch must rise")
	}
	return &engine.Ownership{Cluster: old.Cluster, Shard: old.Shard, Epoch: a.Epoch, Slots: a.Slots,
		Leftover: old.Leftover.With(old.Slots).Without(a.Slots)}, nil
}

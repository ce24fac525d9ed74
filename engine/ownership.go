package engine

import (
	"encoding/json"

	"github.com/evald/evald/engine/slots"
)

// ownershipRow holds Ownership as JSON. A keyspace without it is not a shard.
const ownershipRow = "!slots"

// Ownership says which slots a shard serves. It commits with the data, so the shard's own log is the authority.
// A value is never changed: a new one replaces it.
type Ownership struct {
	Cluster string // UUID that all shards share
	Shard   int
	// Epoch rises with every change of Slots. A shard that gains slots takes a higher one than their previous owner had.
	Epoch uint64
	Slots slots.Set

	Leftover slots.Set // not owned; their keys are purged unless a move needs them
	Prepared *Handover // an import that only its source may decide
	Released *Handover // a committed export that its target has not confirmed
}

// Vacant reports whether the shard has no slots, and cannot get any without a new move. A release counts until its target has confirmed
// it, because a failover undoes one that is not committed.
func (o *Ownership) Vacant() bool {
	return o.Slots.Len() == 0 && o.Prepared == nil && o.Released == nil
}

// A Handover is the durable record of a slot move.
type Handover struct {
	ID, Token uint64 // chosen by the source and by the target
	Peer      int    // the other shard
	Slots     slots.Set
	Time      int64 // of the release or, in Prepared, of the source's last write; unix us
}

// Ownership returns nil unless the keyspace is a shard.
func (ks *Keyspace) Ownership() *Ownership { return ks.ownership }

// SetOwnership changes it as part of the running unit.
func (ks *Keyspace) SetOwnership(o *Ownership) {
	old := ks.ownership
	ks.record(touch{kind: touchShape, undo: func() { ks.useOwnership(old) }})
	ks.useOwnership(o)
}

func (ks *Keyspace) encodeOwnership(w RowWriter) {
	if ks.ownership != ks.storedOwnership {
		value, _ := json.Marshal(ks.ownership) // plain data
		w.Set([]byte(ownershipRow), value)
		ks.storedOwnership = ks.ownership
	}
}

func (ks *Keyspace) applyOwnership(value []byte) error {
	o := new(Ownership)
	if err := json.Unmarshal(value, o); err != nil {
		return err
	}
	ks.useOwnership(o)
	ks.storedOwnership = o
	return nil
}

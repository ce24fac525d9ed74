package search

// Indexes on a shard. Every shard has all definitions, but only one that has all keys of an index may answer from it.

import (
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// AllSlots stands for the slot of an index whose keys may be in any.
const AllSlots = -1

// ErrUntagged refuses such an index.
const ErrUntagged command.Error = "ERR with several shards, all prefixes of an index must have the same hash tag, " +
	"as in PREFIX 1 {shop}:item:"

// Placement is the shard that a catalog is on.
type Placement interface {
	// Distributed reports whether a shard other than shard 0 owns slots. Clients then repeat definitions on every primary.
	Distributed() bool
	// Serves returns an error unless the command may use the keys of a slot, or of AllSlots.
	Serves(x *command.Ctx, slot int) error
}

func (cat *Catalog) distributed() bool { return cat.Placement != nil && cat.Placement.Distributed() }

// RowNames returns the names of all rows.
func (cat *Catalog) RowNames() []string { return cat.names("") }

// Slot returns the slot of the index with this name or alias.
func (cat *Catalog) Slot(name string) (slot int, ok bool) {
	ix := cat.find(name)
	if ix == nil {
		return 0, false
	}
	return ix.slot(), true
}

// Untagged counts the indexes that need AllSlots.
func (cat *Catalog) Untagged() (n int) {
	for _, ix := range cat.indexes {
		if ix.slot() == AllSlots {
			n++
		}
	}
	return n
}

func (ix *index) slot() int {
	slot := AllSlots
	if ix.broken != nil {
		return slot
	}
	for i, prefix := range ix.prefixes {
		_, tag, _ := strings.Cut(prefix, "{")
		own := int(engine.Slot([]byte(prefix)))
		if strings.IndexByte(tag, '}') <= 0 || i > 0 && own != slot {
			return AllSlots
		}
		slot = own
	}
	return slot
}

// requireAllKeys fails unless this server has every key of c.ix.
func (c *call) requireAllKeys() {
	if c.cat.Placement != nil && !c.x.KS.Replaying {
		check(c.cat.Placement.Serves(c.x, c.ix.slot()))
	}
}

// repeats reports whether the command's arguments are the last thing that defined ix, and may be a client's repetition.
func (c *call) repeats(ix *index, suffix string) bool {
	if ix == nil || !c.cat.distributed() || !strings.HasSuffix("\n"+ix.definition, "\n"+suffix) {
		return false
	}
	c.authorize(ix, redefine)
	return true
}

package server

// Which shard runs a command. The keyspace's ownership row decides; the topology only supplies the address for MOVED.
// Within the shard, router then chooses the node.

import (
	"bytes"
	"fmt"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/slots"
)

const (
	errSwapDB     command.Error = "ERR SWAPDB is not allowed in cluster mode"
	errSlotMoving command.Error = "TRYAGAIN Script attempted to access an undeclared key whose slot is moving"
	errSortBy     command.Error = "ERR BY" + sortDenied
	errSortGet    command.Error = "ERR GET" + sortDenied

	sortDenied = " option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots."
)

// slotRouter applies Redis Cluster's rules, unless this shard owns all slots.
type slotRouter struct {
	*router
	shards *shardMember
	ks     *engine.Keyspace
	env    *command.Env
	moves  *slotMoves

	checked *engine.Ownership // for which partial holds
	partial bool

	// What would fail if the slots were split.
	crossCalls, crossCallbacks uint64
	crossedAt                  int64  // unix s
	crossedIn                  uint64 // the unit after the one counted last
}

// split reports whether other shards own slots.
func (sr *slotRouter) split() bool {
	own := sr.ks.Ownership()
	if own == nil {
		return !sr.shards.state.Whole()
	}
	if own != sr.checked {
		sr.checked, sr.partial = own, own.Slots.Len() < slots.Count
	}
	return sr.partial
}

func (sr *slotRouter) owns(slot int) bool {
	if own := sr.ks.Ownership(); own != nil {
		return own.Slots.Has(slot)
	}
	return sr.shards.state.Whole()
}

// redirect takes the place of router.redirect on a shard.
func (sr *slotRouter) redirect(x *command.Ctx) error {
	c, ok := x.Client.(*conn)
	if !ok || sr.env.Loading {
		return sr.router.redirect(x)
	}
	if err := sr.moves.guard(c, x); err != nil {
		return err
	}
	split := sr.split()
	sr.env.Standalone = !split && !sr.member.inCluster()
	slot, broken := sr.classify(c, x)
	var err error
	switch {
	case broken == nil, split && broken == errOtherSlot && x.Script.AnySlot:
	case split && slot >= 0 && !sr.owns(slot): // admit says so
	case split:
		return broken
	default:
		sr.count(x)
		if broken != errOtherSlot && sr.moves.freezes() {
			err = errPark
		}
	}
	if slot >= 0 && err == nil {
		err = sr.admit(c, x, slot)
	}
	switch {
	case err == nil && split && sr.member.leads:
		return nil
	case err == nil:
		return sr.router.redirect(x)
	case x.Script == nil:
		return err
	case slot < 0 || sr.owns(slot):
		return errSlotMoving
	}
	return errNotLocal
}

// classify returns the slot of a call, and the rule of Redis Cluster that it breaks. It keeps c.slot up to date.
func (sr *slotRouter) classify(c *conn, x *command.Ctx) (slot int, broken error) {
	if x.Spec == sr.specs.exec {
		slot = sr.slotOfAll(c.tx.queued)
		for i := 0; i < len(c.tx.queued) && broken == nil; i++ { // they may have been queued before the first move
			broken = leavesSlot(c.tx.queued[i].spec, c.tx.queued[i].args, slot)
		}
	} else {
		slot = sr.slotOf(x.Spec, x.Args)
		broken = leavesSlot(x.Spec, x.Args, slot)
	}
	if x.Script == nil || c.slot == noSlot && slot >= 0 {
		c.slot = slot
	}
	switch {
	case slot == crossSlot && x.Script != nil:
		broken = errNotLocal
	case slot == crossSlot:
		broken = errCrossSlot
	case broken == nil && slot != noSlot && slot != c.slot:
		broken = errOtherSlot
	}
	return slot, broken
}

// leavesSlot refuses the commands that reach keys which their arguments do not name.
func leavesSlot(spec *command.Spec, args [][]byte, slot int) error {
	switch spec.FullName() {
	case "swapdb":
		return errSwapDB
	case "sort", "sort_ro":
		for i := 2; i+1 < len(args); i++ {
			by, get := bytes.EqualFold(args[i], []byte("by")), bytes.EqualFold(args[i], []byte("get"))
			switch {
			case by && !patternWithin(args[i+1], slot):
				return errSortBy
			case get && !patternWithin(args[i+1], slot):
				return errSortGet
			case by, get, bytes.EqualFold(args[i], []byte("store")):
				i++
			}
		}
	}
	return nil
}

// patternWithin reports whether every key that a SORT pattern forms is in slot.
func patternWithin(pattern []byte, slot int) bool {
	fixed, _, formsKeys := bytes.Cut(pattern, []byte("*"))
	_, tag, _ := bytes.Cut(fixed, []byte("{"))
	return !formsKeys || bytes.IndexByte(tag, '}') > 0 && int(engine.Slot(fixed)) == slot
}

// admit returns nil if this shard serves slot now.
func (sr *slotRouter) admit(c *conn, x *command.Ctx, slot int) error {
	switch {
	case sr.moves.waits(x, slot):
		return errPark
	case sr.owns(slot):
		return nil
	}
	t := sr.shards.network.Topology()
	owner := int(t.Owner[slot])
	if self := sr.shards.network.Self(); owner == self && !sr.member.leads {
		return sr.moved(c, slot)
	} else if owner == self || owner >= len(t.Shards) {
		return errPark // until the owner has announced itself
	}
	n := t.Shards[owner].Entrance()
	if n == nil {
		return errPark
	}
	return command.Error(fmt.Sprintf("MOVED %d %s:%d", slot, sr.member.hostFor(c, n), sr.member.portFor(c, n)))
}

// count counts a unit that crosses slots, once.
func (sr *slotRouter) count(x *command.Ctx) {
	unit := sr.shards.s.running.units + 1
	switch {
	case sr.crossedIn == unit:
	case x.Script != nil && x.Script.Callback:
		sr.crossCallbacks++
	default:
		sr.crossCalls++
	}
	sr.crossedIn, sr.crossedAt = unit, sr.clock.Millis/1000
}

// replayable refuses a primary's command that names a key of another shard.
func (sr *slotRouter) replayable(spec *command.Spec, args [][]byte) error {
	if sr.shards == nil || spec.Flags&command.PubSub != 0 {
		return nil
	}
	sr.refs, _ = spec.KeyRefs(sr.refs[:0], args)
	for _, r := range sr.refs {
		if slot := int(engine.Slot(args[r.Arg])); r.Arg != 0 && !sr.owns(slot) {
			return fmt.Errorf("shard %d does not own slot %d: it must have all slots of its primary", sr.shards.network.Self(), slot)
		}
	}
	return nil
}

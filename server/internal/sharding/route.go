package sharding

// Which shard runs a command. The keyspace's ownership row decides; the topology only supplies the address for MOVED.
// Within the shard, the server then chooses the node.

import (
	"bytes"
	"fmt"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/server/internal/route"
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
	*Shard

	refs    []command.KeyRef  // scratch
	checked *engine.Ownership // for which partial holds
	partial bool

	// What would fail if the slots were split.
	crossCalls, crossCallbacks uint64
	crossedAt                  int64  // unix s
	crossingReset              bool   // the stored time is older than CONFIG RESETSTAT
	crossedIn                  uint64 // the unit after the one counted last
}

// split reports whether other shards own slots.
func (sr *slotRouter) split() bool {
	own := sr.host.KS.Ownership()
	if own == nil {
		return !sr.state.Whole()
	}
	if own != sr.checked {
		sr.checked, sr.partial = own, own.Slots.Len() < slots.Count
	}
	return sr.partial
}

func (sr *slotRouter) owns(slot int) bool {
	if own := sr.host.KS.Ownership(); own != nil {
		return own.Slots.Has(slot)
	}
	return sr.state.Whole()
}

// Redirect returns an error if a command must not run on this process. It is the shard's command.Env.Redirect.
func (sh *Shard) Redirect(x *command.Ctx) error {
	if x.Spec.Placement == command.OnAllShards {
		if c, ok := x.Client.(Client); ok && c.HasParts() {
			return nil
		}
	}
	if err := sh.place(x); err != nil {
		return err
	}
	return sh.routes.redirect(x)
}

func isExec(x *command.Ctx) bool { return x.Spec.FullName() == "exec" }

func (sr *slotRouter) redirect(x *command.Ctx) error {
	c, ok := x.Client.(Client)
	if !ok || sr.host.Env.Loading {
		return sr.host.Clients.Route(x)
	}
	if err := sr.moves.guard(c, x); err != nil {
		return err
	}
	split := sr.split()
	sr.host.Env.Standalone = !split && !sr.replicated()
	slot, broken := sr.classify(c, x)
	var err error
	switch {
	case broken == nil, broken == route.ErrOtherSlot && (split && x.Script.AnySlot || x.Script.AllShards):
	case split && slot >= 0 && !sr.owns(slot): // admit says so
	case split:
		return broken
	default:
		sr.count(x)
		if broken != route.ErrOtherSlot && sr.moves.freezes() {
			err = route.ErrPark
		}
	}
	if slot >= 0 && err == nil {
		err = sr.admit(c, x, slot)
	}
	switch {
	case err == nil && split && sr.host.Group.Leads():
		return nil
	case err == nil:
		return sr.host.Clients.Route(x)
	case x.Script == nil:
		return err
	case slot < 0 || sr.owns(slot):
		return errSlotMoving
	}
	return route.ErrNotLocal
}

// classify returns the slot of a call, and the rule of Redis Cluster that it breaks. It keeps the client's slot up to date.
func (sr *slotRouter) classify(c Client, x *command.Ctx) (slot int, broken error) {
	if isExec(x) {
		slot, broken = sr.classifyTransaction(c)
	} else {
		slot = sr.host.Clients.SlotOf(x.Spec, x.Args)
		broken = leavesSlot(x.Spec, x.Args, slot)
	}
	if x.Script == nil || c.Slot() == route.NoSlot && slot >= 0 {
		c.SetSlot(slot)
	}
	switch {
	case slot == route.CrossSlot && x.Script != nil:
		broken = route.ErrNotLocal
	case slot == route.CrossSlot:
		broken = route.ErrCrossSlot
	case broken == nil && slot != route.NoSlot && slot != c.Slot():
		broken = route.ErrOtherSlot
	}
	return slot, broken
}

// classifyTransaction checks the queued commands again: they may have been queued before the first move.
func (sr *slotRouter) classifyTransaction(c Client) (slot int, broken error) {
	slot = sr.host.Clients.SlotOfTransaction(c)
	for i := 0; broken == nil; i++ {
		spec, args := c.Queued(i)
		if spec == nil {
			break
		}
		broken = leavesSlot(spec, args, slot)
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
func (sr *slotRouter) admit(c Client, x *command.Ctx, slot int) error {
	switch {
	case sr.moves.waits(x, slot):
		return route.ErrPark
	case sr.owns(slot):
		return nil
	}
	t := sr.network.Topology()
	owner := int(t.Owner[slot])
	if self := sr.network.Self(); owner == self && !sr.host.Group.Leads() {
		return sr.host.Clients.Moved(c, slot, nil)
	} else if owner == self || owner >= len(t.Shards) {
		return route.ErrPark // until the owner has announced itself
	}
	n := t.Shards[owner].Entrance()
	if n == nil {
		return route.ErrPark
	}
	return sr.host.Clients.Moved(c, slot, n)
}

// count counts a unit that crosses slots, once.
func (sr *slotRouter) count(x *command.Ctx) {
	unit := sr.host.Loop.Units() + 1
	switch {
	case sr.crossedIn == unit:
	case x.Script != nil && x.Script.Callback:
		sr.crossCallbacks++
	default:
		sr.crossCalls++
	}
	sr.crossedIn, sr.crossedAt = unit, sr.host.Clock.Millis/1000
}

// Replayable refuses a primary's command that names a key of another shard.
func (sh *Shard) Replayable(spec *command.Spec, args [][]byte) error {
	sr := &sh.routes
	if !sh.Enabled() || spec.Flags&command.PubSub != 0 {
		return nil
	}
	sr.refs, _ = spec.KeyRefs(sr.refs[:0], args)
	for _, r := range sr.refs {
		if slot := int(engine.Slot(args[r.Arg])); r.Arg != 0 && !sr.owns(slot) {
			return fmt.Errorf("shard %d does not own slot %d: it must have all slots of its primary", sr.network.Self(), slot)
		}
	}
	return nil
}

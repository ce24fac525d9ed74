package sharding

// Where slot moves (cluster/shard/move) meet the loop, the store and the clients.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/move"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/server/internal/route"
)

const (
	errMoveLink  command.Error = "ERR a shard cannot become a replica while slots are moving"
	errMoveFlush command.Error = "TRYAGAIN a slot move is being handed over"
)

// slotMoves runs the moves of a shard, and is their move.Host.
type slotMoves struct {
	*engine.Keyspace
	sh *Shard

	machine  *move.Machine // nil unless this node leads a shard
	links    *move.Links
	unsynced []uint64          // turns of Save that may not be on disk yet, oldest first
	scan     engine.SlotScan   // of the purge
	told     *engine.Ownership // that clients have been told of
	topology *shard.Topology   // when parked commands last tried again
	more     bool              // step has more to do
	holding  bool              // a command may be parked for a move

	succeeded, failed, bytes int64 // of exports
	maxFreeze                time.Duration
}

// active reports whether a move involves this shard. While it is leaving the cluster, it refuses new ones.
func (mv *slotMoves) active() bool {
	own := mv.Ownership()
	return mv.machine != nil && mv.machine.Active() > 0 || own != nil && (own.Prepared != nil || own.Released != nil)
}

// close is called when the leadership ends.
func (mv *slotMoves) close() {
	if mv.machine != nil {
		mv.machine.Close()
		mv.links.Close()
		mv.machine, mv.links, mv.more = nil, nil, false
	}
}

// leads reports whether there is a machine, and starts it if it is time.
func (mv *slotMoves) leads() bool {
	h := &mv.sh.host
	if mv.machine == nil && h.Group.Leads() && mv.Ownership() != nil && !h.Env.Loading && !mv.InUnit() && !mv.held() {
		mv.links = move.Listen(mv.sh.network, h.Loop.Wake)
		mv.machine = move.New(mv)
	}
	return mv.machine != nil
}

// held reports whether moves must not read or write now. A backup relies on the pause.
func (mv *slotMoves) held() bool { return mv.sh.host.Loop.Preempted() || mv.sh.paused() }

// Moving reports whether a move involves this shard.
func (sh *Shard) Moving() bool { return sh.moves.active() }

// MovesNeed says when the slot moves need their next step: at once, or within a millisecond.
func (sh *Shard) MovesNeed() (now, soon bool) { return sh.moves.more, sh.moves.polls() }

// StepMoves runs in every iteration of a shard, after its commands.
func (sh *Shard) StepMoves() {
	mv, h := &sh.moves, &sh.host
	mv.more = false
	if mv.leads() && (!mv.machine.Idle() || len(mv.links.Arrivals) > 0) {
		stage := mv.machine.Stage()
		if mv.held() {
			mv.machine.Hold()
		} else {
			mv.work()
		}
		t := mv.sh.network.Topology() // the target may announce itself while a script is preempted
		if mv.holding && mv.machine.Stage() != stage || t != mv.topology {
			mv.holding, mv.topology = false, t
			h.Clients.Unpark()
		}
	}
	if own := mv.Ownership(); own != mv.told && !h.Loop.Preempted() && !h.Env.Loading {
		if mv.told != nil && mv.told.Slots != own.Slots {
			var gone func(string) bool
			if lost := mv.told.Slots.Without(own.Slots); lost.Len() > 0 {
				gone = func(key string) bool { return lost.Has(int(engine.Slot([]byte(key)))) }
			}
			h.Clients.SlotsChanged(gone)
			h.Clients.Unpark()
		}
		mv.told = own
	}
}

// work takes one step, and more for half as long as the clients have taken in this iteration.
func (mv *slotMoves) work() {
	now := mv.sh.host.Clock.Now()
	for end := now + (now-mv.sh.host.Loop.TurnBegan())/2; ; {
		mv.receive()
		mv.more = mv.machine.Step() || len(mv.links.Arrivals) > 0
		if !mv.more || mv.sh.host.Clock.Now() >= end {
			return
		}
	}
}

// importBudget is how many bytes of records end the receiving in one step.
const importBudget = 32 << 10

func (mv *slotMoves) receive() {
	for n, size := len(mv.links.Arrivals), 0; n > 0 && size < importBudget; n-- {
		a := <-mv.links.Arrivals
		mv.sh.host.Loop.Tick() // the comparison of clocks needs a time after the arrival
		mv.machine.Receive(a.From, &a.Message)
		size += len(a.Records)
	}
}

// polls reports whether the machine has timers running.
func (mv *slotMoves) polls() bool { return mv.machine != nil && !mv.machine.Idle() }

// waits reports whether a call for a slot must wait. A nil x stands for a read.
func (mv *slotMoves) waits(x *command.Ctx, slot int) bool {
	if mv.machine == nil || !mv.machine.Waits(slot, true) {
		return false
	}
	mv.holding = true
	writes := x != nil && (x.Mode == command.FromClient && x.Spec.CallFlags(x.Args)&(command.Write|command.MayReplicate) != 0 || isExec(x))
	return mv.machine.Waits(slot, writes)
}

// freezes is waits for a call that may use any slot.
func (mv *slotMoves) freezes() bool {
	frozen := mv.polls() && mv.Frozen()
	mv.holding = mv.holding || frozen
	return frozen
}

// guard holds or refuses the commands that would destroy the keys of a move.
func (mv *slotMoves) guard(c Client, x *command.Ctx) error {
	own := mv.Ownership()
	if own == nil || own.Prepared == nil && !mv.polls() || !mv.sh.host.Group.Leads() {
		return nil
	}
	for i := 0; ; i++ {
		spec, args := x.Spec, x.Args
		if isExec(x) {
			spec, args = c.Queued(i)
		}
		if spec == nil || i > 0 && !isExec(x) {
			return nil
		}
		switch name := spec.FullName(); {
		case name == "replicaof" || name == "slaveof" || name == "failover" && !mv.sh.replicated():
			return errMoveLink
		case own.Prepared == nil || !flushes(name, args):
		case x.Script != nil:
			return errMoveFlush
		default:
			mv.holding = true
			return route.ErrPark
		}
	}
}

func flushes(name string, args [][]byte) bool {
	return name == "flushall" || name == "flushdb" || strings.HasPrefix(name, "debug") && bytes.EqualFold(args[1], []byte("flushall"))
}

func (mv *slotMoves) Uptime() time.Duration       { return time.Duration(mv.sh.host.Clock.Now()) }
func (mv *slotMoves) RoundTrip() time.Duration    { return mv.sh.network.RoundTrip() }
func (mv *slotMoves) Random() uint64              { return rand.Uint64() }
func (mv *slotMoves) Catalog() uint64             { return mv.sh.catalog.version.Number }
func (mv *slotMoves) Send(to int, m move.Message) { mv.links.Send(to, m) }

// Durable stays below a turn of Save until that is on disk, so that no other shard hears of a state that a power failure could undo.
func (mv *slotMoves) Durable() uint64 {
	store := mv.sh.host.Store
	for len(mv.unsynced) > 0 && store.Synced(mv.unsynced[0]) {
		mv.unsynced = mv.unsynced[1:]
	}
	if len(mv.unsynced) > 0 {
		return min(store.Durable(), mv.unsynced[0]-1)
	}
	return store.Durable()
}

func (mv *slotMoves) Export(set *slots.Set) move.Exporter { return mv.Keyspace.Export(set) }

func (mv *slotMoves) LastWrite() int64 {
	if mv.TurnTouched() {
		return mv.NowMicros()
	}
	return mv.Timestamp()
}

func (mv *slotMoves) Written() uint64 {
	if !mv.sh.host.Store.Persistent() {
		return 0
	}
	return mv.sh.turn()
}

func (mv *slotMoves) Save(o *engine.Ownership) {
	h := &mv.sh.host
	if !h.Loop.Unit(func() { mv.SetOwnership(o) }) {
		panic("server: the state of a slot move could not be written")
	}
	h.Store.Commit()
	h.Loop.Wake() // for the announcement
	mv.unsynced = append(mv.unsynced, mv.Written())
}

func (mv *slotMoves) Ended(m *move.Status) {
	mv.sh.host.Log.Info("A slot move has ended", "state", string(m.State), "export", m.Export, "slots", m.Slots.String(),
		"peer", m.Peer, "bytes", m.Bytes, "why", m.Message)
	if !m.Export {
		return
	}
	mv.bytes, mv.maxFreeze = mv.bytes+m.Bytes, max(mv.maxFreeze, m.Freeze)
	switch m.State {
	case move.Succeeded:
		mv.succeeded++
	case move.Failed:
		mv.failed++
	}
}

func (mv *slotMoves) Admit(size int64) error {
	h := &mv.sh.host
	switch limit := int64(h.Config.MaxMemory); {
	case mv.Linked():
		return errors.New("the target is a replica (REPLICAOF)")
	case mv.sh.state.Leaving():
		return errors.New("the target is being removed")
	case h.Store.WriteError() != nil:
		return fmt.Errorf("the target refuses writes: %w", h.Store.WriteError())
	case limit > 0 && size > 0 && h.Store.UsedMemory()+size > limit:
		return fmt.Errorf("the target lacks memory: it uses %d bytes of maxmemory %d, and needs %d more", h.Store.UsedMemory(), limit, size)
	}
	return nil
}

func (mv *slotMoves) Purge(set *slots.Set) (done bool) {
	mv.sh.host.Loop.Unit(func() { done = mv.Keyspace.Purge(&mv.scan, set) })
	return done
}

type slotImport struct {
	*engine.Importer
	unit func(func()) bool
}

func (mv *slotMoves) Import(set *slots.Set) move.Importer {
	return slotImport{mv.Keyspace.Import(set), mv.sh.host.Loop.Unit}
}

func (im slotImport) Apply(records []byte) (err error) {
	if !im.unit(func() { err = im.Importer.Apply(records) }) {
		return cmp.Or(err, errors.New("internal error on the target: see its log"))
	}
	return err
}

// info returns the names and values of a shard's fields in INFO cluster.
func (mv *slotMoves) info() []any {
	active, doubt := 0, 0
	if mv.machine != nil {
		active = mv.machine.Active()
	}
	if own := mv.Ownership(); own != nil && (own.Prepared != nil || own.Released != nil) {
		doubt = 1
	}
	hidden, _ := mv.Foreign()
	return []any{"slot_moves_active", active, "slot_moves_in_doubt", doubt, "slot_moves_succeeded", mv.succeeded,
		"slot_moves_failed", mv.failed, "slot_move_bytes", mv.bytes, "slot_move_max_freeze_us", mv.maxFreeze.Microseconds(),
		"slot_hidden_keys", hidden}
}

package server

// Where slot moves (internal/shard/move) meet the loop, the store and the clients.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/shard"
	"github.com/evald/evald/internal/shard/move"
	"github.com/evald/evald/internal/slots"
)

const (
	errMoveUnsharded command.Error = "ERR this server is not a shard: start it with --shards"
	errMoveFollower  command.Error = "ERR Slot migration can only be used on primary nodes."
	errMoveLinked    command.Error = "ERR slots cannot move while a shard is a replica (REPLICAOF)"
	errMoveLink      command.Error = "ERR a shard cannot become a replica while slots are moving"
	errMoveFlush     command.Error = "TRYAGAIN a slot move is being handed over"
	errNoMoves       command.Error = "ERR No migrations ongoing"
)

// slotMoves runs the moves of a shard, and is their move.Host.
type slotMoves struct {
	*engine.Keyspace
	s *Server

	machine  *move.Machine // nil unless this node leads a shard
	links    *move.Links
	scan     engine.SlotScan   // of the purge
	told     *engine.Ownership // that clients have been told of
	topology *shard.Topology   // when parked commands last tried again
	more     bool              // step has more to do
	holding  bool              // a command may be parked for a move

	succeeded, failed, bytes int64 // of exports
	maxFreeze                time.Duration
}

func (mv *slotMoves) open(s *Server) {
	mv.Keyspace, mv.s = s.ks, s
	s.shards.moving = func() bool {
		own := s.ks.Ownership()
		return mv.machine != nil && mv.machine.Active() > 0 || own != nil && (own.Prepared != nil || own.Released != nil)
	}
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
	s := mv.s
	if mv.machine == nil && s.member.leads && mv.Ownership() != nil && !s.env.Loading && !mv.InUnit() && !mv.held() {
		mv.links = move.Listen(s.shards.network, s.Wake)
		mv.machine = move.New(mv)
	}
	return mv.machine != nil
}

// held reports whether moves must not read or write now. A backup relies on the pause.
func (mv *slotMoves) held() bool { return mv.s.preempt.depth > 0 || mv.s.paused.until != 0 }

// step runs in every iteration of a shard, after its commands.
func (mv *slotMoves) step() {
	s := mv.s
	mv.more = false
	if mv.leads() && (!mv.machine.Idle() || len(mv.links.Arrivals) > 0) {
		stage := mv.machine.Stage()
		if mv.held() {
			mv.machine.Hold()
		} else {
			mv.work()
		}
		t := s.shards.network.Topology() // the target may announce itself while a script is preempted
		if mv.holding && mv.machine.Stage() != stage || t != mv.topology {
			mv.holding, mv.topology = false, t
			s.router.unpark()
		}
	}
	if own := mv.Ownership(); own != mv.told && s.preempt.depth == 0 && !s.env.Loading {
		if mv.told != nil && mv.told.Slots != own.Slots {
			mv.handOver(mv.told.Slots.Without(own.Slots))
		}
		mv.told = own
	}
}

// work takes one step, and more for half as long as the clients have taken in this iteration.
func (mv *slotMoves) work() {
	now := mv.s.clock.Now()
	for end := now + (now-mv.s.turnBegan)/2; ; {
		mv.receive()
		mv.more = mv.machine.Step() || len(mv.links.Arrivals) > 0
		if !mv.more || mv.s.clock.Now() >= end {
			return
		}
	}
}

// importBudget is how many bytes of records end the receiving in one step.
const importBudget = 32 << 10

func (mv *slotMoves) receive() {
	for n, size := len(mv.links.Arrivals), 0; n > 0 && size < importBudget; n-- {
		a := <-mv.links.Arrivals
		mv.s.tick() // the comparison of clocks needs a time after the arrival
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
	writes := x != nil && (x.Mode == command.FromClient && mayWrite(x.Spec, x.Args) || x.Spec == mv.s.specs.exec)
	return mv.machine.Waits(slot, writes)
}

// freezes is waits for a call that may use any slot.
func (mv *slotMoves) freezes() bool {
	frozen := mv.polls() && mv.Frozen()
	mv.holding = mv.holding || frozen
	return frozen
}

// guard holds or refuses the commands that would destroy the keys of a move.
func (mv *slotMoves) guard(c *conn, x *command.Ctx) error {
	own := mv.Ownership()
	if own == nil || own.Prepared == nil && !mv.polls() || !mv.s.member.leads {
		return nil
	}
	calls := []queued{{spec: x.Spec, args: x.Args}}
	if x.Spec == mv.s.specs.exec {
		calls = c.tx.queued
	}
	for _, q := range calls {
		switch name := q.spec.FullName(); {
		case name == "replicaof" || name == "slaveof" || name == "failover" && !mv.s.member.inCluster():
			return errMoveLink
		case own.Prepared == nil || !flushes(name, q.args):
		case x.Script != nil:
			return errMoveFlush
		default:
			mv.holding = true
			return errPark
		}
	}
	return nil
}

func flushes(name string, args [][]byte) bool {
	return name == "flushall" || name == "flushdb" || strings.HasPrefix(name, "debug") && bytes.EqualFold(args[1], []byte("flushall"))
}

// handOver ends what clients have open in slots that have left, on the leader and on followers.
func (mv *slotMoves) handOver(lost slots.Set) {
	s := mv.s
	gone := func(key string) bool { return lost.Has(int(engine.Slot([]byte(key)))) }
	s.repl.down.reset("the shard's slots have changed", false)
	defer s.router.unpark()
	if lost.Len() == 0 {
		return
	}
	for _, c := range s.clients.all {
		if slices.ContainsFunc(c.watched, func(w *watch) bool { return gone(w.key[1:]) }) {
			c.flags |= dirtyCAS
		}
		if w := c.wait; w != nil && slices.ContainsFunc(w.keys, func(name string) bool { return gone(name[1:]) }) {
			s.waits.remove(c)
			s.router.park(c, w.args)
		}
	}
	s.ownUnit(func() {
		s.ks.SawAll()
		s.tracked.invalidateSlots(gone)
	})
	for channel, subscribers := range s.hub.shards {
		if !gone(channel) {
			continue
		}
		for _, c := range slices.Clone(subscribers) {
			s.hub.remove(c, shardSpace, channel)
			c.confirm("sunsubscribe", []byte(channel), c.subscriptionCount(shardSpace))
			s.clients.wrote(c)
		}
	}
}

// invalidateSlots invalidates keys of whose changes this server will not hear. Broadcast clients may have cached any.
func (tr *tracker) invalidateSlots(gone func(key string) bool) {
	const maxSearched = 50_000 // more would lengthen the handover
	if len(tr.keys) > maxSearched {
		tr.invalidateAll()
		return
	}
	for key := range tr.keys {
		if gone(key) {
			tr.invalidate([]byte(key))
		}
	}
	for c := range tr.bcast {
		tr.pushes.queue(push{c: c, kind: "flush"})
	}
}

func (mv *slotMoves) Uptime() time.Duration       { return time.Duration(mv.s.clock.Now()) }
func (mv *slotMoves) Random() uint64              { return rand.Uint64() }
func (mv *slotMoves) Catalog() uint64             { return mv.s.catalog.version.Number }
func (mv *slotMoves) Send(to int, m move.Message) { mv.links.Send(to, m) }
func (mv *slotMoves) Durable() uint64             { return mv.s.gate.durable }

func (mv *slotMoves) Export(set *slots.Set) move.Exporter { return mv.Keyspace.Export(set) }

func (mv *slotMoves) Written() uint64 {
	if mv.s.store == nil {
		return 0
	}
	return mv.s.shards.turn()
}

func (mv *slotMoves) Save(o *engine.Ownership) {
	s := mv.s
	if !s.ownUnit(func() { mv.SetOwnership(o) }) {
		panic("server: the state of a slot move could not be written")
	}
	s.commit()
	s.Wake() // for the announcement
	if s.store != nil && !s.member.inCluster() && s.config.AppendFsync != "always" {
		if err := s.store.Sync(); err != nil {
			s.ending.err, s.ending.stopped = err, true
		}
		s.acknowledge()
	}
}

func (mv *slotMoves) Ended(m *move.Status) {
	mv.s.opts.Log.Info("A slot move has ended", "state", string(m.State), "export", m.Export, "slots", m.Slots.String(),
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
	s := mv.s
	switch limit := int64(s.config.MaxMemory); {
	case mv.Linked():
		return errors.New("the target is a replica (REPLICAOF)")
	case s.shards.state.Leaving():
		return errors.New("the target is being removed")
	case s.diskError != nil:
		return fmt.Errorf("the target refuses writes: %w", s.diskError)
	case limit > 0 && size > 0 && s.usedMemory()+size > limit:
		return fmt.Errorf("the target lacks memory: it uses %d bytes of maxmemory %d, and needs %d more", s.usedMemory(), limit, size)
	}
	return nil
}

func (mv *slotMoves) Purge(set *slots.Set) (done bool) {
	mv.s.ownUnit(func() { done = mv.Keyspace.Purge(&mv.scan, set) })
	return done
}

type slotImport struct {
	*engine.Importer
	unit func(func()) bool
}

func (mv *slotMoves) Import(set *slots.Set) move.Importer {
	return slotImport{mv.Keyspace.Import(set), mv.s.ownUnit}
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

func (mv *slotMoves) commands(m *member) []command.Spec {
	sharded := func(do command.Handler) command.Handler {
		return m.clustered(func(x *command.Ctx) error {
			switch {
			case m.shards == nil:
				return errMoveUnsharded
			case mv.Ownership() == nil:
				return errClusterDown
			}
			return do(x)
		})
	}
	const change = clusterChange | command.NoScript | command.NoMulti
	return []command.Spec{
		{Name: "migrateslots", Arity: -4, Since: "7.2.0", Do: sharded(mv.migrate),
			Flags:      change,
			Syntax:     "SLOTSRANGE start-slot end-slot [start-slot end-slot ...] NODE node-id",
			Summary:    "Moves slots to another shard in the background.",
			Complexity: "O(N) where N is the number of slots"},
		{Name: "cancelslotmigrations", Arity: 2, Since: "7.2.0", Do: sharded(mv.cancel),
			Flags:      change,
			Summary:    "Cancels the moves from this shard that have not committed.",
			Complexity: "O(N) where N is the number of moves"},
		{Name: "getslotmigrations", Arity: 2, Since: "7.2.0", Do: sharded(mv.list),
			Flags:      clusterAdmin | command.NoScript,
			Summary:    "Lists the active and recent slot moves of this shard.",
			Complexity: "O(N) where N is the number of moves",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "slot-stats", Arity: -4, Since: "7.2.0", Do: sharded(move.SlotStats),
			Flags:      command.Stale,
			Syntax:     "<SLOTSRANGE start-slot end-slot | ORDERBY metric [LIMIT limit] [ASC | DESC]>",
			Summary:    "Returns the number of keys and bytes in each slot of this shard.",
			Complexity: "O(N) where N is the number of slots",
			Tips:       []string{"nondeterministic_output", "request_policy:all_shards"}},
	}
}

func (mv *slotMoves) migrate(x *command.Ctx) error {
	switch {
	case mv.machine == nil:
		return errMoveFollower
	case mv.Linked() || mv.s.repl.failover != nil:
		return errMoveLinked
	}
	return mv.machine.Migrate(x, mv.s.shards.network.Topology())
}

func (mv *slotMoves) cancel(x *command.Ctx) error {
	switch {
	case mv.machine == nil:
		return errMoveFollower
	case mv.machine.Cancel() == 0:
		return errNoMoves
	}
	mv.s.router.unpark()
	x.Reply.Status("OK")
	return nil
}

func (mv *slotMoves) list(x *command.Ctx) error {
	if mv.machine == nil {
		x.Reply.Array(0)
		return nil
	}
	mv.machine.List(x.Reply, mv.s.shards.network.Topology())
	return nil
}

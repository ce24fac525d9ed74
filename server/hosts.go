package server

// The event loop, the store and the Raft group as the packages sharding and replication see them. Their interfaces describe the methods.

import (
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/replication"
	"github.com/evald/evald/server/internal/sharding"
)

// hostLoop implements sharding.Loop.
type hostLoop struct {
	ending    *ending
	inbox     *inbox
	preempt   *preemption
	running   *running
	sockets   *sockets
	turnBegan *int64
	ownUnit   func(func()) bool
	tick      func()
}

func (s *Server) hostLoop() *hostLoop {
	return &hostLoop{ending: &s.ending, inbox: &s.inbox, preempt: &s.preempt, running: &s.running, sockets: &s.sockets,
		turnBegan: &s.turnBegan, ownUnit: s.ownUnit, tick: s.tick}
}

func (h *hostLoop) Unit(f func()) bool    { return h.ownUnit(f) }
func (h *hostLoop) Units() uint64         { return h.running.units }
func (h *hostLoop) Preempted() bool       { return h.preempt.depth > 0 }
func (h *hostLoop) Tick()                 { h.tick() }
func (h *hostLoop) TurnBegan() int64      { return *h.turnBegan }
func (h *hostLoop) Fail(err error)        { h.ending.err, h.ending.stopped = err, true }
func (h *hostLoop) Leaving() bool         { return h.ending.leaving }
func (h *hostLoop) Wake()                 { h.sockets.wake() }
func (h *hostLoop) Post(f func())         { h.inbox.post(f) }
func (h *hostLoop) Done() <-chan struct{} { return h.ending.done }

// hostStore implements sharding.Store and replication.Store.
type hostStore struct {
	ks       *engine.Keyspace
	commits  *commits
	disk     *diskRoom
	freezer  *freezer
	gate     *gate
	memory   *memoryUse
	slowDisk *slowDisk
	store    *Store // points to nil if nothing is durable
	commit   func()
}

func (s *Server) hostStore() *hostStore {
	return &hostStore{ks: s.ks, commits: &s.commits, disk: &s.disk, freezer: &s.freezer, gate: &s.gate, memory: &s.memory,
		slowDisk: &s.slowDisk, store: &s.store, commit: s.commit}
}

func (h *hostStore) Persistent() bool        { return *h.store != nil }
func (h *hostStore) Committed() uint64       { return h.commits.newest }
func (h *hostStore) Durable() uint64         { return h.gate.durable }
func (h *hostStore) Synced(turn uint64) bool { return h.slowDisk.synced(turn) }
func (h *hostStore) WriteError() error       { return h.disk.err }
func (h *hostStore) UsedMemory() int64       { return h.memory.used() }
func (h *hostStore) CommitNow()              { h.commit() }
func (h *hostStore) CommitWaits() bool       { return h.freezer.holdsTurn() }
func (h *hostStore) Freeze() (thaw func())   { return h.freezer.freeze() }
func (h *hostStore) Frozen() bool            { return h.freezer.active() }
func (h *hostStore) FlushAhead() func()      { return flushAhead(*h.store) }

func (h *hostStore) Commit() {
	if !h.CommitWaits() {
		h.commit()
	}
}

func (h *hostStore) Checkpoint(dir string, done func(error)) {
	h.freezer.checkpoint((*h.store).Checkpoint, dir, done)
}

func (h *hostStore) NewestTurn() uint64 {
	if h.gate.enabled && h.ks.TurnTouched() {
		return h.ks.Turn()
	}
	return h.commits.newest
}

func (h *hostStore) CommitIfLarge() {
	if h.ks.TurnBytes() > turnLimit {
		h.CommitNow()
	}
}

// snapshotStore is a Store that can read its rows as of the turns handed over so far, once these are durable.
type snapshotStore interface {
	ReadCommitted(read func(engine.RowScanner) error) error
}

func (h *hostStore) RowReader() (func(func(engine.RowScanner) error) error, error) {
	switch store := (*h.store).(type) {
	case nil:
		return nil, nil
	case rowStore:
		return store.ReadRows, nil
	case snapshotStore:
		return store.ReadCommitted, nil
	}
	return nil, (*h.store).Sync()
}

// hostGroup implements sharding.Group and replication.Group.
type hostGroup struct {
	config     *config.Table
	leadership *leadership
	member     *member
	repl       *replication.Replicator
	shards     *sharding.Shard
}

func (s *Server) hostGroup() *hostGroup {
	return &hostGroup{config: s.config, leadership: &s.leadership, member: &s.member, repl: &s.repl, shards: &s.shards}
}

func (h *hostGroup) View() *cluster.View                  { return h.member.view }
func (h *hostGroup) Leads() bool                          { return h.member.leads }
func (h *hostGroup) Fresh() bool                          { return h.member.fresh(h.config.ReplicaMaxLag) }
func (h *hostGroup) Transfer(to uint64, done func(error)) { h.leadership.transfer(to, done) }
func (h *hostGroup) Transferring() bool                   { return h.member.handover != nil }
func (h *hostGroup) FailingOver() bool                    { return h.repl.FailingOver() }

func (h *hostGroup) CatchUp() func(done func()) {
	store := h.member.store
	if h.member.leads {
		return nil
	}
	return func(done func()) { store.ReadIndex(func(bool) { done() }) }
}

func (h *hostGroup) InCluster() bool               { return h.member.inCluster() }
func (h *hostGroup) GoodFollowers() int            { return h.member.goodReplicas() }
func (h *hostGroup) RaftRole(x *command.Ctx) error { return h.member.role(x) }
func (h *hostGroup) RaftInfo(b *strings.Builder)   { h.member.infoReplication(b) }

func (h *hostGroup) Replayable(spec *command.Spec, args [][]byte) error {
	return h.shards.Replayable(spec, args)
}

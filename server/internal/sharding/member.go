package sharding

// Where a server meets the other shards (cluster/shard/mesh).

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/forward"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/slots"
)

// A Shard is a server's place among the shards. Every server has one, because any store may hold a shard's rows. Unless Enabled,
// only Open, Check, Commands, Cron, Forming, Moving and Replayable may be called.
type Shard struct {
	host    Host
	network shard.Network // nil: the server is not a shard
	state   mesh.Member

	routes  slotRouter
	moves   slotMoves
	catalog sharedCatalog
	backup  backupPause
	tasks   leaderTasks

	topology *shard.Topology // as of this iteration
	requests []func()        // of other processes, which wait for Step
	leadAt   int64           // uptime at which this node asks for the leadership, if it is the preferred one

	life, term    context.Context // of the server; of its leadership, else nil
	stop, endTerm context.CancelFunc

	termBegan int64 // uptime
	hasFed    bool  // the shard has had a replica by REPLICAOF in this term

	electionTimeout atomic.Int64 // the parameter, for other goroutines

	admitted  bool // clients are served: the shard has a catalog
	listens   bool // and so are other shards
	forwarder forward.Forwarder
	messages  forward.Broadcaster
}

// Open registers the shard's rows. It runs once the keyspace and the configuration exist.
func (sh *Shard) Open(h Host) {
	sh.host, sh.state.Mesh = h, h.Mesh
	sh.state.Host = mesh.Host{KS: h.KS, Unit: h.Loop.Unit, Turn: sh.turn, Durable: h.Store.Synced, Moving: sh.moves.active}
	sh.routes, sh.moves = slotRouter{Shard: sh}, slotMoves{Keyspace: h.KS, sh: sh}
	sh.catalog, sh.backup, sh.tasks = sharedCatalog{sh: sh, rows: map[string][]byte{}}, backupPause{sh: sh}, leaderTasks{loop: h.Loop}
	h.KS.RegisterRows(namedrow.Member, &sh.state)
	h.KS.RegisterRows(namedrow.Catalog, &sh.catalog)
	if h.Mesh != nil {
		sh.network = h.Mesh
	}
}

// Enabled reports whether the server is a shard.
func (sh *Shard) Enabled() bool { return sh.network != nil }

func (sh *Shard) replicated() bool { return sh.host.Mesh.Options().Replicated }

// Network returns the connections to the other shards.
func (sh *Shard) Network() shard.Network { return sh.network }

// Check returns an error if the store belongs to another shard, or to none that this server may be.
func (sh *Shard) Check() error { return sh.state.Check() }

// Join starts to answer the other shards, before the store is loaded. handshake introduces this server's published messages.
func (sh *Shard) Join(handshake string) {
	sh.life, sh.stop = context.WithCancel(context.Background())
	sh.electionTimeout.Store(int64(sh.host.Config.ElectionTimeout) * int64(time.Millisecond))
	sh.admitted = sh.network.Self() == 0
	sh.forwarder.Network, sh.messages.Network, sh.messages.Handshake = sh.network, sh.network, handshake
	sh.catalog.service.Network, sh.catalog.service.Host, sh.catalog.service.Log = sh.network, &sh.catalog, sh.host.Log
	sh.host.Indexes.Placement, sh.host.Clock.Sharded = sh, true
	if g := sh.host.Mesh.StartTime(); g != nil {
		sh.host.Clock.StartFrom(*g, sh.host.KS)
	}
	sh.host.Mesh.Attach(sh)
}

// Close ends everything that Join has started.
func (sh *Shard) Close() {
	if sh.stop != nil {
		sh.stop()
	}
	sh.moves.close()
	sh.host.Mesh.Attach(nil)
	sh.host.Mesh.Resign()
}

// Step runs in every iteration, before its commands. It returns false if the server must stop.
func (sh *Shard) Step() bool {
	h := &sh.host
	if h.Env.Loading || h.KS.InUnit() {
		return true
	}
	leads := h.Group.Leads()
	if !leads {
		sh.state.Follow()
	}
	for _, decide := range sh.requests {
		decide()
	}
	sh.requests = nil
	if leads {
		sh.storeUsage()
		if err := sh.state.Lead(h.Group.View()); err != nil {
			h.Loop.Fail(err)
			return false
		}
	}
	if t := sh.network.Topology(); t != sh.topology {
		sh.topology, h.KS.ShardsFormat = t, shard.CommonFormat(t.Shards, sh.network.Self())
		h.Clients.Unpark()
	}
	sh.Serve()
	return true
}

// turn returns the turn that will have everything written so far.
func (sh *Shard) turn() uint64 {
	if !sh.host.KS.TurnTouched() {
		return sh.host.Store.Committed()
	}
	sh.Wake() // an inline commit wakes nothing
	return sh.host.KS.Turn()
}

// Wake implements mesh.Server.
func (sh *Shard) Wake() { sh.host.Loop.Wake() }

// Decide implements mesh.Server.
func (sh *Shard) Decide(q mesh.Request) error {
	h, result := &sh.host, make(chan error, 1)
	done := func(err error) { result <- err }
	decide := func() {
		switch {
		case q.LoadUsers:
			done(h.Shared.LoadACLFile())
		case !h.Group.Leads() || h.Group.Transferring():
			done(mesh.ErrRetry)
		case q.Lead == 0:
			sh.state.Decide(q, done)
		case !sh.replicated() || sh.moves.active() || sh.paused() || outranks(h.Group.View(), q.Lead):
			done(mesh.ErrRetry)
		default:
			h.Group.Transfer(q.Lead, done)
		}
	}
	h.Loop.Post(func() { sh.requests = append(sh.requests, decide) })
	select {
	case err := <-result:
		return err
	case <-h.Loop.Done():
		return mesh.ErrRetry
	}
}

// outranks reports whether this node has a better replica-priority than another, which then is not preferred after all.
func outranks(v *cluster.View, id uint64) bool {
	self, other := v.Node(v.Self), v.Node(id)
	return self != nil && other != nil && self.Outranks(other)
}

func (sh *Shard) paused() bool {
	until, _ := sh.host.Clients.Paused()
	return until != 0 || sh.host.Store.Frozen()
}

// How many ms the preferred node of a shard follows before it asks for the leadership.
const (
	leadAfterStart    = 3000
	leadAfterFailover = 600_000 // an operator may have moved it on purpose
	leadRetry         = 30_000
)

// Cron runs ten times a second, also on a server that is not a shard.
func (sh *Shard) Cron() {
	h, links := &sh.host, sh.host.Mesh
	if h.Env.Loading {
		return
	}
	if err := sh.Check(); err != nil {
		h.Loop.Fail(err)
	}
	if links == nil {
		return
	}
	sh.electionTimeout.Store(int64(h.Config.ElectionTimeout) * int64(time.Millisecond))
	own := h.KS.Ownership()
	h.Clock.SetGuide(links.Clock(h.Clock))
	h.Clock.Unobserved = own != nil && own.Vacant()
	if sh.state.Leaving() {
		links.Refresh() // nothing is announced to a removed shard
	}
	if sh.routes.split() {
		h.Clients.Split()
	}
	switch now := h.Clock.Uptime; {
	case !links.Options().Preferred || h.Loop.Leaving():
	case h.Group.Leads():
		sh.leadAt = now + leadAfterFailover
	case sh.leadAt == 0 || own == nil || !h.Group.Fresh():
		sh.leadAt = max(sh.leadAt, now+leadAfterStart)
	case now >= sh.leadAt && h.Indexes.Building() == 0 && h.Indexes.Stopped() == 0: // or else queries would wait or fail
		sh.leadAt = now + leadRetry
		go links.AskToLead()
	}
}

// TimeOffset returns how far this shard's time is ahead of shard 0's.
// follows is false on a leader that lacks a recent sample.
func (sh *Shard) TimeOffset() (offset time.Duration, follows bool) { return sh.host.Mesh.TimeOffset() }

// Forming reports whether some slots belong to a shard that this process has never heard.
func (sh *Shard) Forming() bool {
	if sh.network == nil || !sh.routes.split() {
		return false
	}
	var claimed slots.Set
	unheard := sh.host.KS.Ownership() == nil
	for _, s := range sh.network.Topology().Shards {
		claimed, unheard = claimed.With(s.Slots), unheard || s.Term == 0 && !s.Removed
	}
	return unheard && claimed.Len() < slots.Count
}

// Info returns the names and values of a shard's fields in INFO cluster.
func (sh *Shard) Info() []any {
	owned, count, r := 0, 0, &sh.routes
	if own := sh.host.KS.Ownership(); own != nil {
		owned = own.Slots.Len()
	} else if !r.split() {
		owned = slots.Count
	}
	for _, s := range sh.network.Topology().Shards {
		if !s.Removed {
			count++
		}
	}
	usage, expects := sh.state.Usage(), 0
	if usage.Replica {
		expects = 1
	}
	fields := []any{"shard", sh.network.Self(), "shards", count, "shard_slots", owned, "cross_slot_calls", r.crossCalls,
		"cross_slot_callbacks", r.crossCallbacks, "cross_slot_last_time", max(r.crossedAt, usage.CrossedAt),
		"shard_expects_replica", expects}
	return append(append(fields, sh.moves.info()...), sh.catalogInfo()...)
}

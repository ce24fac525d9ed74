package server

// What a shard does across all shards: the catalog, forwarded commands, published messages and backups.

import (
	"context"
	"crypto/sha256"
	"net"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/search"
	"github.com/evald/evald/internal/shard"
	"github.com/evald/evald/internal/shard/backup"
	"github.com/evald/evald/internal/shard/forward"
)

// acrossShards exists only on a shard.
type acrossShards struct {
	s       *Server
	network shard.Network
	tasks   leaderTasks

	life, term    context.Context // of the server; of its leadership, else nil
	stop, endTerm context.CancelFunc

	admitted  bool // clients are served: the shard has a catalog
	listens   bool // and so are other shards
	forwarder forward.Forwarder
	backup    backupPause

	messages  forward.Broadcaster
	publisher *conn // the internal client whose output they are, so that they wait for their commit
}

// newAcrossShards hooks into the subsystems, before the store is loaded.
func newAcrossShards(s *Server, network shard.Network) *acrossShards {
	a := &acrossShards{s: s, network: network, tasks: leaderTasks{inbox: &s.inbox}, admitted: network.Self() == 0}
	a.life, a.stop = context.WithCancel(context.Background())
	a.forwarder.Network, a.messages.Network, a.backup.s = network, network, s
	a.messages.Handshake = string(appendCall(nil, []byte("MESSAGES"), []byte(s.runID)))
	s.catalog.service.Network, s.catalog.service.Host = network, &s.catalog
	s.indexes.Placement, s.hub.otherShards = a, a.publishing
	s.scripts.Distributed, s.scripts.OnFlush, s.acl.distributed = a.Distributed, s.catalog.scriptsFlushed, a.Distributed
	s.acl.lastSet = map[string][sha256.Size]byte{}
	s.env.Redirect = func(x *command.Ctx) error {
		if err := a.route(x); err != nil {
			return err
		}
		return s.shards.routes.redirect(x)
	}
	return a
}

// step runs once in each turn, while no script is preempted.
func (a *acrossShards) step() {
	a.lead()
	if len(a.tasks.list) > 0 {
		a.tasks.run()
	}
	if !a.listens && a.admit() {
		a.listens = true
		a.network.Handle(forward.Service, a.accept)
	}
}

// lead begins what only a leader does, if that is due. It must precede the leader's first change of the catalog.
func (a *acrossShards) lead() {
	if s := a.s; a.term == nil && s.member.leads && s.ks.Ownership() != nil {
		term, end := context.WithCancel(a.life)
		a.term, a.endTerm = term, end
		s.catalog.begin(term)
		a.network.Handle(backup.Service, func(_ int, c net.Conn) { backup.Serve(term, c, &a.backup) })
	}
}

// resign ends what only a leader does.
func (a *acrossShards) resign() {
	if a.term != nil {
		a.endTerm()
		a.term = nil
		a.s.catalog.end()
	}
}

// admit reports whether the shard has its users. Clients that connected earlier must then authenticate.
func (a *acrossShards) admit() bool {
	if s := a.s; !a.admitted && s.catalog.version.Number != 0 && !s.env.Loading {
		a.admitted = true
		for _, c := range s.clients.all {
			if c.user == s.acl.defaultUser {
				c.setUser(c.user, c.user.Open() && !s.acl.isProtectedFrom(c))
			}
		}
	}
	return a.admitted
}

// accept serves a process of another shard, which speaks as in cluster_proxy_handshake.go.
func (a *acrossShards) accept(_ int, nc net.Conn) {
	a.s.serveStream(nc, func(c *conn) bool {
		c.flags, c.forwarded = c.flags|fromNode, true
		a.s.clients.add(c)
		return true
	})
}

// replaceLink closes the earlier connections of c's sender, whose messages would now be out of order.
func (a *acrossShards) replaceLink(c *conn) {
	for _, old := range slices.Clone(a.s.clients.all) {
		if old.forwarded && old.flags&link != 0 && old.name == c.name && old != c {
			a.s.clients.close(old)
		}
	}
}

func (a *acrossShards) publishing() *conn {
	if a.publisher == nil {
		a.publisher = a.s.newInternalClient("shard-messages", a.s.acl.defaultUser, a)
	}
	a.publisher.queued = 0 // the limit of a subscriber does not apply
	return a.publisher
}

func (a *acrossShards) replies(b []byte) { a.messages.Send(a.life, b) }
func (a *acrossShards) closed()          { a.publisher = nil }

// Distributed implements search.Placement.
func (a *acrossShards) Distributed() bool { return a.network.Self() != 0 || a.s.shards.routes.split() }

// moving reports whether commands on a slot, or on search.AllSlots, must wait for a move.
func (a *acrossShards) moving(slot int) bool {
	if slot == search.AllSlots {
		return a.s.moves.freezes()
	}
	return a.s.moves.waits(nil, slot)
}

// Serves implements search.Placement. The keys of a frozen slot may still be read.
func (a *acrossShards) Serves(x *command.Ctx, slot int) error {
	switch {
	case slot == search.AllSlots && a.Distributed():
		return search.ErrUntagged
	case slot != search.AllSlots && !a.s.shards.routes.owns(slot):
		return errOtherShard
	case x.Spec.Flags&command.Write != 0 && a.moving(slot):
		return errSlotMoving
	}
	return nil
}

// info writes the fields of INFO cluster.
func (a *acrossShards) info(b *strings.Builder) {
	sc, lagging, silence := &a.s.catalog, 0, int64(0)
	if sc.source != nil {
		lagging = len(sc.service.Lagging(sc.source, sc.version.Number))
	} else if a.term != nil {
		silence = int64(sc.service.Silence().Seconds())
	}
	writeFields(b, "catalog_version", sc.version.Number, "catalog_lagging_shards", lagging, "catalog_lag_seconds", silence,
		"search_untagged_indexes", a.s.indexes.Untagged(), "pubsub_dropped_bytes", a.messages.Dropped.Load())
}

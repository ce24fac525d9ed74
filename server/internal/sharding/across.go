package sharding

// What a shard does across all shards: the duties of its leader, published messages, and the placement of indexes.

import (
	"context"
	"net"

	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/cluster/shard/forward"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/search"
)

// Serve does the work that other shards wait for. Step includes it. The server also calls it once after loading.
func (sh *Shard) Serve() {
	sh.Lead()
	if len(sh.tasks.list) > 0 {
		sh.tasks.run()
	}
	if !sh.listens && sh.admit() {
		sh.listens = true
		sh.network.Handle(forward.Service, func(_ int, c net.Conn) { sh.host.Clients.Accept(c) })
	}
}

// Lead begins what only a leader does, if that is due. It must precede the leader's first change of the catalog.
func (sh *Shard) Lead() {
	if sh.term == nil && sh.host.Group.Leads() && sh.host.KS.Ownership() != nil {
		term, end := context.WithCancel(sh.life)
		sh.term, sh.endTerm = term, end
		sh.termBegan, sh.hasFed = sh.host.Clock.Uptime, false
		sh.catalog.begin(term)
		sh.network.Handle(backup.Service, func(_ int, c net.Conn) { backup.Serve(term, c, &sh.backup) })
	}
}

// Resign ends what only a leader does.
func (sh *Shard) Resign() {
	if sh.term != nil {
		sh.endTerm()
		sh.term = nil
		sh.catalog.end()
	}
	sh.moves.close()
}

// Admitted reports whether the shard has its users. Until then it serves no client.
func (sh *Shard) Admitted() bool { return sh.admitted }

func (sh *Shard) admit() bool {
	if !sh.admitted && sh.catalog.version.Number != 0 && !sh.host.Env.Loading {
		sh.admitted = true
		sh.host.Shared.Admitted()
	}
	return sh.admitted
}

// Publish sends encoded pub/sub messages to the other shards.
func (sh *Shard) Publish(messages []byte) { sh.messages.Send(sh.life, messages) }

// Distributed reports whether the keys are spread over several shards. It implements search.Placement.
func (sh *Shard) Distributed() bool { return sh.network.Self() != 0 || sh.routes.split() }

// moving reports whether commands on a slot, or on search.AllSlots, must wait for a move.
func (sh *Shard) moving(slot int) bool {
	if slot == search.AllSlots {
		return sh.moves.freezes()
	}
	return sh.moves.waits(nil, slot)
}

// Serves implements search.Placement. The keys of a frozen slot may still be read.
func (sh *Shard) Serves(x *command.Ctx, slot int) error {
	switch {
	case slot == search.AllSlots && sh.Distributed():
		return search.ErrUntagged
	case slot != search.AllSlots && !sh.routes.owns(slot):
		return errOtherShard
	case x.Spec.Flags&command.Write != 0 && sh.moving(slot):
		return errSlotMoving
	}
	return nil
}

func (sh *Shard) catalogInfo() []any {
	sc, lagging, silence := &sh.catalog, 0, int64(0)
	if sc.source != nil {
		lagging = len(sc.service.Lagging(sc.source, sc.version.Number))
	} else if sh.term != nil {
		silence = int64(sc.service.Silence().Seconds())
	}
	return []any{"catalog_version", sc.version.Number, "catalog_lagging_shards", lagging, "catalog_lag_seconds", silence,
		"search_untagged_indexes", sh.host.Indexes.Untagged(), "pubsub_dropped_bytes", sh.messages.Dropped.Load()}
}

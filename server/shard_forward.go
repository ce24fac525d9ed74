package server

// Commands without keys that another shard must run. Clients cannot know which, so they are forwarded, not redirected.

import (
	"bytes"
	"context"
	"strings"
	"time"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/search"
	"github.com/evald/evald/internal/shard/forward"
)

const (
	errNoCatalog    command.Error = "LOADING this shard has not received the catalog from shard 0 yet"
	errCatalogMulti command.Error = "ERR this command changes all shards, so it is not allowed in transactions and scripts"
	errMixedConfig  command.Error = "ERR set per-node parameters and those that all shards share in separate commands"
	errOtherShard   command.Error = "ERR another shard has the keys of this index: " +
		"give the script or transaction a key with their hash tag"

	errForward command.Error = "let another shard run the command" // never reaches a client
)

const (
	confirmTime    = 5 * time.Second // for all shards to confirm a change
	scriptLoadTime = time.Second     // the same for SCRIPT LOAD, which succeeds anyway
	leaderSearch   = parkLimit * time.Millisecond
)

// A destination is where one call runs.
type destination struct {
	kind command.Placement
	slot int // whose shard runs it; search.AllSlots: shard 0
}

func (d destination) changesCatalog() bool {
	return d.kind == command.OnCatalog || d.kind == command.WithIndexThenCatalog
}

func (a *acrossShards) destination(x *command.Ctx) (d destination, err error) {
	d = destination{x.Spec.Placement, search.AllSlots}
	switch d.kind {
	case command.OnCatalogIfShared:
		d.kind, err = a.parameters(x.Args[2:])
	case command.WithJob:
		d.slot = int(engine.Slot(x.Args[3]))
	case command.WithIndex, command.WithIndexThenCatalog:
		slot, ok := a.s.indexes.Slot(string(x.Args[1]))
		switch {
		case ok && (d.kind == command.WithIndex || len(x.Args) > 2 && x.Is(2, "dd")):
			d.slot = slot
		case d.kind == command.WithIndexThenCatalog:
			d.kind = command.OnCatalog
		default:
			d.kind = command.OnAnyShard // and fails
		}
	}
	return d, err
}

func (a *acrossShards) parameters(pairs [][]byte) (command.Placement, error) {
	own, shared := false, false
	for i := 0; i < len(pairs); i += 2 {
		p := a.s.config.Find(strings.ToLower(string(pairs[i])))
		if p == nil {
			return command.OnAnyShard, nil // and fails
		}
		shares := a.s.member.sharesWithShards(p)
		own, shared = own || !shares, shared || shares
	}
	switch {
	case !shared:
		return command.OnAnyShard, nil
	case own && a.Distributed():
		return command.OnAnyShard, errMixedConfig
	}
	return command.OnCatalog, nil
}

// route precedes the routing by keys.
func (a *acrossShards) route(x *command.Ctx) error {
	if !a.admitted {
		return errNoCatalog
	}
	if len(x.Spec.Keys) > 0 || x.KS.Replaying {
		return nil
	}
	d, err := a.destination(x)
	c, ok := x.Client.(*conn)
	if d.kind == command.OnAnyShard || !ok {
		return err
	}
	s, direct := a.s, x.Mode == command.FromClient
	here := d.slot == search.AllSlots && a.network.Self() == 0 || d.slot != search.AllSlots && s.shards.routes.owns(d.slot)
	switch {
	case s.env.Loading:
		return command.ErrLoading
	case direct && d.slot != search.AllSlots && a.moving(d.slot):
		return errPark
	case c.forwarded && d.kind == command.OnCatalog && !here: // FT.DROPINDEX DD of an index that is gone meanwhile
	case c.forwarded && !(here && s.member.leads):
		return command.Error(forward.Misdirected)
	case d.kind == command.HereThenCatalog:
		return nil
	case !direct && d.changesCatalog() && a.Distributed():
		return errCatalogMulti
	case !direct:
		return nil // a query calls Serves, and a queued job command has a slot like a key
	case here && (s.member.leads || !a.Distributed() || d.kind == command.WithIndex && c.flags&readsReplica != 0):
		if d.changesCatalog() && a.backup.holds() {
			return errPark
		}
		return nil
	case s.member.store != nil && !s.member.leads:
		return s.member.whenSynced(errForward)
	}
	return errForward
}

// forward lets the leader of another shard run the command, as the client's user.
func (a *acrossShards) forward(c *conn, x *command.Ctx) error {
	if err := c.Refuses(x); err != nil {
		return err
	}
	d, _ := a.destination(x)
	a.replyLater(c, x, a.call(c, d, x.Args))
	return nil
}

// call returns a function that forwards a command. Any goroutine may call that.
func (a *acrossShards) call(c *conn, d destination, args [][]byte) func() ([]byte, error) {
	call := forward.Call{Handshake: string(appendCall(nil, introduction(c)...)), Command: appendCall(nil, args...),
		ReadOnly: d.kind == command.WithIndex, Search: leaderSearch,
		Shard: func() int {
			if d.slot == search.AllSlots {
				return 0
			}
			return int(a.network.Topology().Owner[d.slot])
		}}
	limit := time.Minute
	switch d.kind {
	case command.HereThenCatalog:
		call.Search, limit = 0, scriptLoadTime
	case command.OnCatalog:
		limit = askTime
	}
	store, follows := a.s.member.store, !a.s.member.leads
	return func() ([]byte, error) {
		ctx, cancel := context.WithTimeout(a.life, limit)
		defer cancel()
		reply, err := a.forwarder.Do(ctx, call)
		if err != nil {
			return nil, command.Error(err.Error())
		}
		if follows && store != nil && d.changesCatalog() { // this node has the change too when the client hears of it
			store.ReadIndex(func(bool) { cancel() })
			<-ctx.Done()
		}
		return reply, nil
	}
}

func (a *acrossShards) replyLater(c *conn, x *command.Ctx, work func() ([]byte, error)) {
	silent := c.flags&(replyOff|replySkip) != 0
	_ = a.s.waits.later(x, func(done func([]byte, error)) { // fails only in transactions and scripts
		go func() {
			reply, err := work()
			if silent {
				reply, err = nil, nil
			}
			done(reply, err)
		}()
	})
}

// runUnit runs a command without keys. If that changes the catalog, its reply waits for the other shards.
func (a *acrossShards) runUnit(c *conn, x *command.Ctx, from int) {
	s, sc := a.s, &a.s.catalog
	d, _ := a.destination(x)
	spec, args, before := x.Spec, x.Args, sc.version
	s.runUnit(c, x, from)
	changes := d.changesCatalog() || d.kind == command.HereThenCatalog || spec == s.specs.exec && sc.version != before
	succeeded := c.sent <= from && from < len(c.out.Buf) && c.out.Buf[from] != '-'
	if !changes || !succeeded || a.term == nil || c.flags&(closed|closeAfter) != 0 {
		return
	}
	x.Spec, x.Args, x.Mode = spec, args, command.FromClient
	reply, term, number, turn := bytes.Clone(c.out.Buf[from:]), a.term, sc.version.Number, uint64(0)
	if n := len(c.holds); n > 0 {
		turn = c.holds[n-1].seq
	}
	var spread func() ([]byte, error)
	switch limit := confirmTime; {
	case sc.source != nil:
		if d.kind == command.HereThenCatalog {
			limit = scriptLoadTime
		}
		spread = func() ([]byte, error) {
			if err := sc.service.Await(term, number, limit); err != nil {
				return nil, command.Error("UNCONFIRMED " + err.Error())
			}
			return reply, nil
		}
	case d.kind == command.HereThenCatalog:
		spread = a.call(c, d, args)
	case d.kind == command.WithIndexThenCatalog: // its documents are deleted
		spread = a.call(c, destination{command.OnCatalog, search.AllSlots}, args[:2])
	default:
		return
	}
	c.takeBack(from)
	s.commit()
	a.replyLater(c, x, func() ([]byte, error) {
		if a.tasks.await(term, func() bool { return s.gate.durable >= turn }) != nil {
			return nil, command.Error("UNCONFIRMED leadership lost, so the outcome of the change is unknown")
		}
		answer, err := spread()
		if d.kind == command.HereThenCatalog {
			return reply, nil
		}
		return answer, err
	})
}

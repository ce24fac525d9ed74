package sharding

// Commands without keys that another shard must run. Clients cannot know which, so they are forwarded, not redirected.

import (
	"bytes"
	"context"
	"strings"
	"time"

	"github.com/evald/evald/cluster/shard/catalog"
	"github.com/evald/evald/cluster/shard/forward"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/server/internal/route"
)

const (
	errNoCatalog    command.Error = "LOADING this shard has not received the catalog from shard 0 yet"
	errCatalogMulti command.Error = "ERR this command changes all shards, so it is not allowed in transactions and scripts"
	errMixedConfig  command.Error = "ERR set per-node parameters and those that all shards share in separate commands"
	errOtherShard   command.Error = "ERR another shard has the keys of this index: " +
		"give the script or transaction a key with their hash tag"
)

// These are extended by shard.Timeout, and count from the last byte that has arrived.
const (
	confirmTime    = 5 * time.Second  // for all shards to confirm a change
	scriptLoadTime = time.Second      // the same for SCRIPT LOAD, which succeeds anyway
	changeTime     = 10 * time.Second // for shard 0 to answer a change
	queryTime      = time.Minute      // for another shard to answer a query
)

// leaderSearch returns how long a command waits for the leader of another shard: as long as for that of its own group.
func (sh *Shard) leaderSearch() time.Duration {
	return 4 * (time.Duration(sh.electionTimeout.Load()) + 4*sh.network.RoundTrip())
}

// A destination is where one call runs.
type destination struct {
	kind command.Placement
	slot int // whose shard runs it; search.AllSlots: shard 0
}

func (d destination) changesCatalog() bool {
	return d.kind == command.OnCatalog || d.kind == command.WithIndexThenCatalog
}

func (d destination) readsIndex() bool {
	return d.kind == command.WithIndex || d.kind == command.WithCursor
}

func (sh *Shard) destination(x *command.Ctx) (d destination, err error) {
	d = destination{x.Spec.Placement, search.AllSlots}
	switch d.kind {
	case command.OnCatalogIfShared:
		d.kind, err = sh.parameters(x.Args[2:])
	case command.WithJob:
		d.slot = int(engine.Slot(x.Args[3]))
	case command.WithCursor:
		var ok bool
		if d.slot, ok = sh.host.Indexes.Slot(string(x.Args[2])); !ok {
			d.kind = command.OnAnyShard // and fails
		}
	case command.WithIndex, command.WithIndexThenCatalog:
		slot, ok := sh.host.Indexes.Slot(string(x.Args[1]))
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

func (sh *Shard) parameters(pairs [][]byte) (command.Placement, error) {
	own, shared := false, false
	for i := 0; i < len(pairs); i += 2 {
		p := sh.host.Config.Find(strings.ToLower(string(pairs[i])))
		if p == nil {
			return command.OnAnyShard, nil // and fails
		}
		shares := sh.host.Shared.SharesParameter(p)
		own, shared = own || !shares, shared || shares
	}
	switch {
	case !shared:
		return command.OnAnyShard, nil
	case own && sh.Distributed():
		return command.OnAnyShard, errMixedConfig
	}
	return command.OnCatalog, nil
}

// place precedes the routing by keys.
func (sh *Shard) place(x *command.Ctx) error {
	if !sh.admitted {
		return errNoCatalog
	}
	if len(x.Spec.Keys) > 0 || x.KS.Replaying {
		return nil
	}
	d, err := sh.destination(x)
	c, ok := x.Client.(Client)
	if d.kind == command.OnAnyShard || !ok {
		return err
	}
	if d.kind == command.OnAllShards {
		return sh.placeOnAllShards(c, x)
	}
	group, direct := sh.host.Group, x.Mode == command.FromClient
	here := d.slot == search.AllSlots && sh.network.Self() == 0 || d.slot != search.AllSlots && sh.routes.owns(d.slot)
	switch {
	case x.Env.Loading:
		return command.ErrLoading
	case direct && d.slot != search.AllSlots && sh.moving(d.slot):
		return route.ErrPark
	case c.Forwarded() && d.kind == command.OnCatalog && !here: // FT.DROPINDEX DD of an index that is gone meanwhile
	case c.Forwarded() && !(here && group.Leads()):
		return command.Error(forward.Misdirected)
	case d.kind == command.HereThenCatalog:
		return nil
	case !direct && d.changesCatalog() && sh.Distributed():
		return errCatalogMulti
	case !direct:
		return nil // a query calls Serves, and a queued job command has a slot like a key
	case here && (group.Leads() || !sh.Distributed() || d.readsIndex() && c.ReadsReplica()):
		if d.changesCatalog() && sh.backup.holds() {
			return route.ErrPark
		}
		return nil
	case !group.Leads() && group.View().Syncing: // its users may be out of date, and the other shard trusts it
		return route.ErrPark
	}
	return route.ErrForward
}

// Forward returns a function that lets the leader of another shard run a command for which Redirect has returned
// route.ErrForward. Any goroutine may call that function.
func (sh *Shard) Forward(x *command.Ctx) func() (reply []byte, err error) {
	d, _ := sh.destination(x)
	return sh.call(x.Client.(Client), d, x.Args)
}

// call returns a function that forwards a command. Any goroutine may call that.
func (sh *Shard) call(c Client, d destination, args [][]byte) func() ([]byte, error) {
	handshake, encoded := c.Forwarding(args)
	call := forward.Call{Handshake: handshake, Command: encoded,
		ReadOnly: d.kind == command.WithIndex, Search: sh.leaderSearch(), Timeout: queryTime,
		Shard: func() int {
			if d.slot == search.AllSlots {
				return 0
			}
			return int(sh.network.Topology().Owner[d.slot])
		}}
	switch d.kind {
	case command.HereThenCatalog:
		call.Search, call.Timeout = 0, scriptLoadTime
	case command.OnCatalog:
		call.Timeout = changeTime
	}
	catchUp := sh.host.Group.CatchUp()
	return func() ([]byte, error) {
		ctx, cancel := context.WithCancel(sh.life)
		defer cancel()
		reply, err := sh.forwarder.Do(ctx, call)
		if err != nil {
			return nil, command.Error(err.Error())
		}
		if catchUp != nil && d.changesCatalog() { // this node has the change too when the client hears of it
			catchUp(cancel)
			<-ctx.Done()
		}
		return reply, nil
	}
}

// A Call is a command without keys that is about to run here. If it changes the catalog, its reply waits for the other shards.
type Call struct {
	sh     *Shard
	dest   destination
	client Client
	args   [][]byte
	exec   bool
	before catalog.Version
}

// Begin is called before the command runs.
func (sh *Shard) Begin(x *command.Ctx) Call {
	d, _ := sh.destination(x)
	return Call{sh, d, x.Client.(Client), x.Args, isExec(x), sh.catalog.version}
}

// Spread is called after the command has succeeded with a reply that waits for a turn. It returns nil if the reply may be sent.
// Otherwise the caller commits, and replies what the returned function returns. Any goroutine may call that function.
func (c Call) Spread(reply []byte, turn uint64) func() ([]byte, error) {
	sh, sc, d := c.sh, &c.sh.catalog, c.dest
	loadsScript := d.kind == command.HereThenCatalog
	if changes := d.changesCatalog() || loadsScript || c.exec && sc.version != c.before; !changes || sh.term == nil {
		return nil
	}
	reply, term, number := bytes.Clone(reply), sh.term, sc.version.Number
	var spread func() ([]byte, error)
	switch limit := confirmTime; {
	case sc.source != nil:
		if loadsScript {
			limit = scriptLoadTime
		}
		spread = func() ([]byte, error) {
			if err := sc.service.Await(term, number, limit); err != nil {
				return nil, command.Error("UNCONFIRMED " + err.Error())
			}
			return reply, nil
		}
	case loadsScript:
		spread = sh.call(c.client, d, c.args)
	case d.kind == command.WithIndexThenCatalog: // its documents are deleted
		spread = sh.call(c.client, destination{command.OnCatalog, search.AllSlots}, c.args[:2])
	default:
		return nil
	}
	return func() ([]byte, error) {
		if sh.tasks.await(term, func() bool { return sh.host.Store.Durable() >= turn }) != nil {
			return nil, command.Error("UNCONFIRMED leadership lost, so the outcome of the change is unknown")
		}
		answer, err := spread()
		if loadsScript {
			return reply, nil
		}
		if d.kind == command.WithIndexThenCatalog {
			return afterDeletion(answer, err)
		}
		return answer, err
	}
}

// afterDeletion returns the result of FT.DROPINDEX DD, given that of dropping the index from the catalog. The documents are already
// deleted, so its error must not have a code that says that the command was not run.
func afterDeletion(answer []byte, err error) ([]byte, error) {
	text := ""
	if err != nil {
		text = err.Error()
	} else if line, failed := bytes.CutPrefix(answer, []byte("-")); failed {
		text = string(bytes.TrimSpace(line))
	}
	switch code, reason, _ := strings.Cut(text, " "); code {
	case "CLUSTERDOWN", "LOADING", "TRYAGAIN":
		return nil, command.Error("UNCONFIRMED the documents are deleted, but the index remains: " + reason)
	}
	return answer, err
}

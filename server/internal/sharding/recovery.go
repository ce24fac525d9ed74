package sharding

// A running shard's part in `evald cluster recover` (cluster/shard/recovery).

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/cluster/shard/recovery"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/slots"
)

// requirePermissions keeps a user with +cluster from doing what the rules deny under another name.
func requirePermissions(x *command.Ctx, names ...string) error {
	for _, name := range names {
		spec := x.Env.Table.FindDeclared([]byte(name))
		if spec != nil && !disclose.Permitted(x, spec, bytes.Split([]byte(name), []byte("|"))...) {
			return command.Error("NOPERM this command also needs the permission +" + strings.Join(names, " +"))
		}
	}
	return nil
}

// inspect is CLUSTER INSPECT [CATALOG].
func (sh *Shard) inspect(x *command.Ctx) error {
	if !sh.Enabled() {
		return errMoveUnsharded
	}
	r := recovery.Report{Number: sh.network.Self(), Databases: x.KS.Databases()}
	switch {
	case len(x.Args) == 3 && x.Is(2, "catalog"):
		if err := requirePermissions(x, "acl|list", "config|get", "config|set", "function|dump", "script|show"); err != nil {
			return err
		}
		r.Rows = sh.catalog.dump()
	case len(x.Args) > 2:
		return command.ErrSyntax
	}
	if sh.term != nil {
		r.Copy = recovery.Examine(x.KS)
		r.Copy.Catalog, r.Copy.Lineage = sh.catalog.version.Number, sh.state.Lineage()
		x.KS.SawAll()
	}
	sh.host.Mesh.Read(func(t *topo.Table) { r.Known = t.Snapshot() })
	for _, s := range sh.network.Topology().Shards {
		if leader := s.Node(s.Leader); leader != nil && leader.Alive && s.Number != r.Number {
			r.Connected = append(r.Connected, s.Number)
		}
	}
	text, _ := json.Marshal(r) // plain data
	x.Reply.Bulk(text)
	return nil
}

// dump returns the rows with which a new shard 0 has this shard's catalog, at the same version.
func (sc *sharedCatalog) dump() (rows []recovery.Row) {
	for _, kind := range namedrow.Kinds() {
		if kind.Sharing == namedrow.PerShard {
			continue
		}
		source := sc.sh.host.KS.Rows(kind.Prefix)
		for _, name := range source.(namedrow.Lister).RowNames() {
			if value, ok := source.Row([]byte(name)); ok && (sc.contains(name) || name == versionRow) {
				rows = append(rows, recovery.Row{Name: []byte(name), Value: bytes.Clone(value)})
			}
		}
	}
	return rows
}

// assign is CLUSTER ASSIGN. It replies once the new ownership is on disk.
func (mv *slotMoves) assign(x *command.Ctx) error {
	sh, term := mv.sh, mv.sh.term
	if err := requirePermissions(x, "flushall"); err != nil { // it can drop slots
		return err
	}
	var a recovery.Assignment
	if err := json.Unmarshal(x.Args[2], &a); err != nil {
		return command.Error("ERR invalid assignment: " + err.Error())
	}
	if term == nil {
		return command.Error("ERR this node is not the leader of its shard")
	}
	return sh.host.Clients.Later(x, func() ([]byte, error) {
		var err error
		saved, turn := false, uint64(0)
		ended := sh.tasks.await(term, func() bool {
			if !saved {
				err = mv.reassign(&a)
				saved, turn = true, mv.Written()
			}
			return err != nil || sh.host.Store.Synced(turn)
		})
		return []byte("+OK\r\n"), cmp.Or(ended, err)
	})
}

// reassign ends the moves as a change of leader does, and stores the assignment.
func (mv *slotMoves) reassign(a *recovery.Assignment) error {
	own, err := a.Apply(mv.Ownership())
	if mv.held() {
		err = errors.New("writes are paused")
	}
	if err = cmp.Or(err, mv.sh.host.Store.WriteError()); err != nil {
		return err
	}
	mv.close()
	mv.Save(own)
	mv.sh.host.Clients.Unpark()
	mv.sh.host.Log.Warn("A recovery has assigned this shard's slots", "slots", own.Slots.String(), "epoch", own.Epoch)
	return nil
}

// Local returns what only this process knows for certain, for CLUSTER TOPOLOGY.
func (sh *Shard) Local() *shard.Local {
	l := &shard.Local{Stranger: sh.host.Mesh.Stranger()}
	if r := sh.host.Mesh.Registry(); r != nil {
		l.Incarnation = r.Incarnation
	}
	if own := sh.host.KS.Ownership(); own != nil {
		l.Owned = own.Slots
	} else if !sh.routes.split() {
		l.Owned = slots.All()
	}
	return l
}

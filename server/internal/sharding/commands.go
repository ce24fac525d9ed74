package sharding

// The CLUSTER subcommands that move slots, and remove and recover shards.

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/route"
)

const (
	errMoveUnsharded command.Error = "ERR this server is not a shard: start it with --shards"
	errMoveFollower  command.Error = "ERR Slot migration can only be used on primary nodes."
	errMoveLinked    command.Error = "ERR slots cannot move while a shard is a replica (REPLICAOF)"
	errNoMoves       command.Error = "ERR No migrations ongoing"
)

// Commands declares the subcommands. clustered wraps a handler so that a server outside any cluster refuses it.
func (sh *Shard) Commands(clustered func(command.Handler) command.Handler) []command.Spec {
	mv := &sh.moves
	sharded := func(do command.Handler) command.Handler {
		return clustered(func(x *command.Ctx) error {
			switch {
			case !sh.Enabled():
				return errMoveUnsharded
			case mv.Ownership() == nil:
				return route.ErrClusterDown
			}
			return do(x)
		})
	}
	const read = command.Admin | command.Stale | command.NoScript
	const change = read | command.NoAsyncLoading | command.NoMulti
	return []command.Spec{
		{Name: "forgetshard", Arity: -3, Since: "7.2.0", Do: clustered(sh.forget),
			Flags:      change,
			Syntax:     "number [FORCE]",
			Summary:    "Removes a shard without slots for good. An extension.",
			Complexity: "O(1)"},
		{Name: "inspect", Arity: -2, Since: "7.2.0", Do: clustered(sh.inspect),
			Flags:      read | command.NoMulti,
			Syntax:     "[CATALOG]",
			Summary:    "Returns this shard's state as JSON, for evald cluster recover. An extension.",
			Complexity: "O(N) where N is the number of slots, plus the size of the catalog",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "assign", Arity: 3, Since: "7.2.0", Do: sharded(mv.assign),
			Flags:      change,
			Syntax:     "assignment",
			Summary:    "Sets this shard's slots, as planned by evald cluster recover. An extension.",
			Complexity: "O(N) where N is the number of slots"},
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
			Flags:      read,
			Summary:    "Lists the active and recent slot moves of this shard.",
			Complexity: "O(N) where N is the number of moves",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "slot-stats", Arity: -4, Since: "7.2.0", Do: sharded(slotStats),
			Flags:      command.Stale,
			Syntax:     "<SLOTSRANGE start-slot end-slot | ORDERBY metric [LIMIT limit] [ASC | DESC] | RULES cursor>",
			Summary:    "Returns the number of keys and bytes in each slot of this shard. RULES finds compaction rules across slots.",
			Complexity: "O(N) where N is the number of slots",
			Tips:       []string{"nondeterministic_output", "request_policy:all_shards"}},
	}
}

func (mv *slotMoves) migrate(x *command.Ctx) error {
	switch {
	case mv.machine == nil:
		return errMoveFollower
	case mv.Linked() || mv.sh.host.Group.FailingOver():
		return errMoveLinked
	}
	return mv.machine.Migrate(x, mv.sh.network.Topology())
}

func (mv *slotMoves) cancel(x *command.Ctx) error {
	switch {
	case mv.machine == nil:
		return errMoveFollower
	case mv.machine.Cancel() == 0:
		return errNoMoves
	}
	mv.sh.host.Clients.Unpark()
	x.Reply.Status("OK")
	return nil
}

func (mv *slotMoves) list(x *command.Ctx) error {
	if mv.machine == nil {
		x.Reply.Array(0)
		return nil
	}
	mv.machine.List(x.Reply, mv.sh.network.Topology())
	return nil
}

func (sh *Shard) forget(x *command.Ctx) error {
	number, err := x.Int(2)
	force := len(x.Args) == 4 && x.Is(3, "force")
	switch {
	case err != nil:
		return err
	case len(x.Args) > 3 && !force:
		return command.ErrSyntax
	case number == 0:
		return command.Error("ERR shard 0 holds the catalog and cannot be removed")
	case !sh.Enabled() || number < 0 || number >= int64(len(sh.network.Topology().Shards)):
		return command.Error("ERR Unknown shard " + string(x.Args[2]))
	case sh.network.Topology().Shards[number].Removed:
		x.Reply.Status("OK")
		return nil
	}
	return sh.host.Clients.Later(x, func() ([]byte, error) { return []byte("+OK\r\n"), sh.host.Mesh.Remove(int(number), force) })
}

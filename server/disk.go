package server

// What a nearly full disk means for commands. The store says how many bytes of rows it takes (persistence/disk.go).

import (
	"fmt"
	"math"
	"sync"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/replication"
)

// A measuredStore is a Store that knows how many bytes of rows it can take: of writes that add data, and of those that only remove some.
type measuredStore interface {
	Room() (growth, removals int64)
}

// diskRoom refuses the writes that the disk cannot take. It has the store's answer from the start of the turn, or from its last commit.
type diskRoom struct {
	config  *config.Table
	ks      *engine.Keyspace
	env     *command.Env
	paused  *pauser
	pushes  *outbox
	repl    *replication.Replicator
	running *running
	specs   *special
	store   *Store
	reject  func(c *conn, spec *command.Spec, text string)

	measured         measuredStore // nil: there is no limit, or only WriteError
	err              error         // why the store takes no writes, or nil
	growth, removals int64
}

// reserveBudget returns the Env.UseReserve for one period in which the disk is full. From its first call on, the data may grow by as much
// as the room that is left for removals. A script that only adds is therefore stopped while deletions still fit.
func (d *diskRoom) reserveBudget(ks *engine.Keyspace) func() bool {
	start := sync.OnceValue(ks.UsedMemory)
	return func() bool { return ks.UsedMemory()-start() < d.removals }
}

// applyWriteRefusal sets the error that refuses writes, or nil. Writes are refused when the store cannot
// take them, and when there are fewer replicas than min-replicas-to-write asks for.
func (d *diskRoom) applyWriteRefusal() error {
	d.err, d.growth, d.removals = nil, math.MaxInt64, math.MaxInt64
	if *d.store != nil {
		d.err = (*d.store).WriteError()
	}
	if d.measured != nil {
		d.growth, d.removals = d.measured.Room()
	} else if d.err != nil {
		d.removals = 0
	}
	err, allowed := d.err, command.NoRemovals
	switch {
	case d.config.MinReplicas > 0 && d.config.MinReplicasLag > 0 && d.repl.GoodReplicas() < d.config.MinReplicas:
		if err == nil {
			err = command.ErrNoReplicas
		}
	case d.measured != nil && d.removals == 0:
		allowed = command.OnlyFlushes
	case d.measured != nil:
		allowed = command.AllRemovals
	}
	d.env.RefuseWrites, d.env.Removals = err, allowed
	if d.err == nil {
		d.env.UseReserve = nil
	} else if d.env.UseReserve == nil {
		d.env.UseReserve = d.reserveBudget(d.ks)
	}
	d.ks.ExpirePaused = d.paused.until != 0 || d.removals == 0
	return nil
}

// admit rolls a client's unit back if the disk has no room for its rows. An acknowledged write must fit into the tables, or the
// WAL could never be released. spec is the unit's command, which began in db.
func (d *diskRoom) admit(c *conn, spec *command.Spec, db *engine.DB) {
	room := d.growth
	if d.err != nil || spec.Flags&command.Grows == command.Write { // only removals are admitted, or this is one
		room = d.removals
	}
	room = max(room-int64(d.ks.TurnBytes()), 0)
	if int64(d.ks.UnitBytes()) <= room || spec == d.specs.flushall || spec == d.specs.flushdb {
		return
	}
	// Other commands write only what expires while they read, or have effects that a rollback would not undo.
	writes := spec.Flags&command.Write != 0 || spec.Group == command.GroupScripting && len(spec.Keys) > 0 || spec == d.specs.exec
	if !writes || !d.ks.UnitExceeds(int(room)) {
		return
	}
	const mb = 1 << 20
	text := fmt.Sprintf("MISCONF Errors writing to the AOF file: No space left on device: this write of %d MB needs "+
		"%d MB more free space", (d.ks.UnitBytes()+mb-1)/mb, 2*(int64(d.ks.UnitBytes())-room)/mb+1)
	d.undoUnit(c, db)
	d.replyRefusal(c, spec, text)
}

// undoUnit rolls back the running unit of a client, which began in db, and drops its reply.
func (d *diskRoom) undoUnit(c *conn, db *engine.DB) {
	d.ks.RollbackTo(d.ks.UnitStart())
	d.pushes.drop(0)
	c.DB = db
	c.out.TakeBack(d.running.replyAt)
}

// replyRefusal replies an error to the command of a unit that was undone.
func (d *diskRoom) replyRefusal(c *conn, spec *command.Spec, text string) {
	spec.Usage().Failed++
	from := c.out.Mark()
	d.reject(c, spec, text)
	c.unmarkError(from) // a trigger may have worded it
}

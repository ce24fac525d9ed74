package server

// What a nearly full disk means for commands. The store says how many bytes of rows it takes (persistence/disk.go).

import (
	"fmt"
	"math"
	"sync"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
)

// A measuredStore is a Store that knows how many bytes of rows it can take: of writes that add data, and of those that only remove some.
type measuredStore interface {
	Room() (growth, removals int64)
}

// diskRoom is the store's answer at the start of the turn, or after its last commit.
type diskRoom struct {
	store            measuredStore // nil: there is no limit, or only WriteError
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
func (s *Server) applyWriteRefusal() error {
	d := &s.disk
	s.diskError, d.growth, d.removals = nil, math.MaxInt64, math.MaxInt64
	if s.store != nil {
		s.diskError = s.store.WriteError()
	}
	if d.store != nil {
		d.growth, d.removals = d.store.Room()
	} else if s.diskError != nil {
		d.removals = 0
	}
	err, allowed := s.diskError, command.NoRemovals
	switch {
	case s.config.MinReplicas > 0 && s.config.MinReplicasLag > 0 && s.repl.GoodReplicas() < s.config.MinReplicas:
		if err == nil {
			err = command.ErrNoReplicas
		}
	case d.store != nil && d.removals == 0:
		allowed = command.OnlyFlushes
	case d.store != nil:
		allowed = command.AllRemovals
	}
	s.env.RefuseWrites, s.env.Removals = err, allowed
	if s.diskError == nil {
		s.env.UseReserve = nil
	} else if s.env.UseReserve == nil {
		s.env.UseReserve = d.reserveBudget(s.ks)
	}
	s.ks.ExpirePaused = s.paused.until != 0 || d.removals == 0
	return nil
}

// admitToDisk rolls a client's unit back if the disk has no room for its rows. An acknowledged write must fit into the tables, or the
// WAL could never be released. spec is the unit's command, which began in db.
func (s *Server) admitToDisk(c *conn, spec *command.Spec, db *engine.DB) {
	room := s.disk.growth
	if s.diskError != nil || spec.Flags&command.Grows == command.Write { // only removals are admitted, or this is one
		room = s.disk.removals
	}
	room = max(room-int64(s.ks.TurnBytes()), 0)
	if int64(s.ks.UnitBytes()) <= room || spec == s.specs.flushall || spec == s.specs.flushdb {
		return
	}
	// Other commands write only what expires while they read, or have effects that a rollback would not undo.
	writes := spec.Flags&command.Write != 0 || spec.Group == command.GroupScripting && len(spec.Keys) > 0 || spec == s.specs.exec
	if !writes || !s.ks.UnitExceeds(int(room)) {
		return
	}
	const mb = 1 << 20
	s.refuseUnit(c, spec, db, fmt.Sprintf("MISCONF Errors writing to the AOF file: No space left on device: this write of %d MB needs "+
		"%d MB more free space", (s.ks.UnitBytes()+mb-1)/mb, 2*(int64(s.ks.UnitBytes())-room)/mb+1))
}

// refuseUnit rolls back the running unit of a client, which began in db, and replaces its reply by an error.
func (s *Server) refuseUnit(c *conn, spec *command.Spec, db *engine.DB, text string) {
	s.ks.RollbackTo(s.ks.UnitStart())
	s.pushes.drop(0)
	c.db = db
	c.takeBack(max(s.running.replyAt, c.sent))
	spec.Usage().Failed++
	s.reject(c, spec, text)
}

package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/raftlog"
)

// beginTap starts tap before the position of the tables, with the entries of the log that they already have. A crash may have
// kept those from the archive, and the other nodes will not write them if this one is elected.
func beginTap(tap persistence.Tap, t *persistence.Tables, log *raftlog.Log) error {
	var tables tapStart
	if err := t.BeginTap(&tables); err != nil {
		return err
	}
	return rewindTap(tap, tables, log)
}

// tapStart is a tap that records only where it would begin.
type tapStart struct {
	at     persistence.Position
	origin uint64
}

func (s *tapStart) Begin(at persistence.Position, origin uint64) { s.at, s.origin = at, origin }
func (s *tapStart) Add(uint64, []byte)                           {}
func (s *tapStart) Needed() uint64                               { return 0 }

func rewindTap(tap persistence.Tap, tables tapStart, log *raftlog.Log) error {
	first, err := log.FirstIndex()
	if err != nil {
		return err
	}
	whole, begun := false, false
	err = eachBatch(log, first, tables.at.Number, func(e *raftpb.Entry, rows []byte) {
		switch {
		case begun:
			tap.Add(e.GetIndex(), rows)
		case !whole: // the first rows may be the end of a batch whose other parts were not read
			whole = rows != nil
		case persistence.CommitTime(rows) != 0:
			tap.Begin(persistence.Position{Number: e.GetIndex(), Time: persistence.CommitTime(rows)}, tables.origin)
			begun = true
		}
	})
	if err == nil && !begun {
		tap.Begin(tables.at, tables.origin)
	}
	return err
}

// eachBatch calls visit for the entries from first to last, with the rows that each completes. It leaves out the parts before those.
func eachBatch(log *raftlog.Log, first, last uint64, visit func(e *raftpb.Entry, rows []byte)) error {
	var batches reader
	for next := first; next <= last; {
		entries, err := log.Entries(next, last+1, scanBytes)
		if err != nil {
			return fmt.Errorf("read Raft log entry %d: %w", next, err)
		}
		for _, e := range entries {
			rows, part, err := batches.next(e)
			if err != nil {
				return err
			}
			if !part {
				visit(e, rows)
			}
		}
		next += uint64(len(entries))
	}
	return nil
}

// scanBytes is several of the log's reads from a file, because Entries discards the rest of its last one.
const scanBytes = 4 << 20
